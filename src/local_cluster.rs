//! Local clusters: named clusters on this machine, whose nodes are namespaces that run `pintle up` and `pintle join`.
//!
//! ```text
//! localhost:PORT ─▶ relay ─┐                     ┌─ server-1: init ─▶ pintle up ─▶ pods
//!                          ├─ bridge ── switch ──┤
//! outside ◀─ masquerade ───┘  (host)  (cluster)  └─ node-1:   init ─▶ pintle join ─▶ pods
//! ```
//!
//! The [`state`] directory is the only thing that lasts: a start builds the links, rules, cgroups and mounts from it. A
//! node has a PID namespace, so the end of its [`init`] takes its pods, mounts and network with it.

mod addresses;
mod allocation;
pub(crate) mod api;
mod boot_unit;
mod cgroup;
pub(crate) mod clone;
mod copy;
pub(crate) mod create;
pub(crate) mod current;
mod dns;
pub(crate) mod edit;
pub(crate) mod environment;
mod file;
mod helper;
mod host;
mod host_access;
mod hosts_file;
pub(crate) mod images;
pub(crate) mod init;
mod join;
mod kind_classes;
pub(crate) mod layer_cache;
pub(crate) mod lifecycle;
mod links;
pub(crate) mod list;
pub(crate) mod logins;
pub(crate) mod logs;
pub(crate) mod machine;
mod mount_sources;
mod mounts;
mod network;
mod node_files;
mod node_flags;
pub(crate) mod node_links;
pub(crate) mod nodes;
mod owner;
mod plan;
pub(crate) mod private_files;
mod process;
mod program;
mod ranges;
mod registry;
mod rekey;
pub(crate) mod relay;
mod routing;
mod service;
pub(crate) mod shell;
mod space;
pub(crate) mod state;
mod store_snapshot;
mod summary;
mod supervisor;
pub(crate) mod systemctl;
mod tcp;
mod udp;
pub(crate) mod visit;
pub(crate) mod wait;

use std::io::Write as _;

/// Prints a remark beside a command's result.
fn note(text: &str) {
    // A failed write to stderr cannot be reported anywhere.
    let _ = writeln!(std::io::stderr(), "{}", telemetry::text::escaped(text));
}
