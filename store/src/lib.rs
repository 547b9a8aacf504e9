//! The etcd-compatible store: one member of a Raft cluster that serves the etcd 3.7 API.
//!
//! A write passes through the modules in this order: `rpc` validates it, `propose` admits it, `raft` orders it, `wal`
//! makes it durable, `apply` applies it to `mvcc`, `lease` and the other tables, and `watch` notifies watchers. This is
//! the flow of data, not of imports: `raft` and `apply` import each other's handles and task types.
//!
//! A *checkpoint* is a durable copy of the state machine in `backend`, after which the WAL can be truncated; etcd calls
//! this a backend commit or snapshot. A *lease checkpoint* is, as in etcd, a lease's remaining TTL. `snapshot` makes
//! and restores backups, and `snapshot_transfer` sends Raft snapshots to followers.

pub mod clock;
pub mod config;
pub mod datadir;
pub mod discovery;
pub mod etcd;
pub mod gateway;
pub mod http;
mod idle_timeout;
pub mod inline_executor;
pub mod logging;
pub mod metrics;
mod poll_gate;
pub mod serve;
pub mod spans;
pub mod threads;
pub mod v2;
pub mod version;

pub mod alarm;
pub mod combining_queue;
pub mod command;
pub mod peer;
pub mod propose;
pub mod quota;
pub mod raft;
pub mod read;
pub mod responder;
pub mod rpc;

pub mod member;

pub mod disk;
pub mod wal;

pub mod apply;
pub mod archive;
pub mod auth;
pub mod backend;
pub mod cluster;
pub mod corrupt;
pub mod lease;
pub mod mvcc;
pub mod snapshot_transfer;
mod throttle;
pub mod watch;

pub mod bolt;
pub mod snapshot;

mod deprecated;
#[allow(deprecated, reason = "alias of a released name")]
pub use crate::deprecated::in_root::*;
