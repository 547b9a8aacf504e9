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
mod dns;
mod environment;
mod helper;
mod host;
pub(crate) mod images;
pub(crate) mod init;
mod join;
pub(crate) mod lifecycle;
mod links;
pub(crate) mod list;
pub(crate) mod machine;
mod mounts;
mod network;
pub(crate) mod nodes;
mod process;
mod ranges;
mod rekey;
pub(crate) mod relay;
pub(crate) mod shell;
pub(crate) mod state;
mod tcp;
pub(crate) mod wait;

use std::io::Write as _;

/// Prints a remark beside a command's result.
fn note(text: &str) {
    // A failed write to stderr cannot be reported anywhere.
    let _ = writeln!(std::io::stderr(), "{text}");
}
