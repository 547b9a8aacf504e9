//! The etcd-compatible store: one member of a Raft cluster that serves the etcd 3.7 API.
//!
//! A write passes through the modules in this order: `rpc` validates it, `propose` admits it, `raft` orders it, `wal`
//! makes it durable, `apply` applies it to `mvcc`, `lease` and the other tables, and `watch` notifies watchers.
//!
//! The modules are listed by layer, lowest first. None imports from a higher layer, and there is no cycle.
//!
//! A *checkpoint* is a durable copy of the state machine in `backend`, after which the WAL can be truncated; etcd calls
//! this a backend commit or snapshot. A *lease checkpoint* is, as in etcd, a lease's remaining TTL. `snapshot` makes
//! and restores backups, and `snapshot_transfer` sends Raft snapshots to followers.

// Utilities.
mod clock;
mod combining_queue;
mod damage;
mod disk_space;
mod idle_timeout;
mod inline_executor;
mod poll_gate;
mod receive_budget;
pub mod threads;
mod throttle;
pub mod version;

// Configuration and telemetry.
mod audit;
pub mod config;
pub mod logging;
pub mod metrics;
mod slow;
mod spans;

// Storage.
pub mod backend;
pub mod bolt;
pub mod disk;
pub mod mvcc;
pub mod wal;

// The replicated state, its commands and their results.
pub mod auth;
pub mod cluster;
pub mod command;
mod corrupt;
mod outcome;
pub mod quota;
mod state;
pub mod v2;

// Consensus.
mod propose;
pub mod raft;
pub mod read;
mod responder;

// The apply loop and the components that it drives.
mod alarm;
pub mod apply;
pub mod archive;
pub mod lease;
pub mod watch;

// Snapshots and the data directory.
pub mod datadir;
pub mod salvage;
pub mod snapshot;
pub mod snapshot_transfer;

// Networking and APIs.
mod discovery;
pub mod gateway;
pub mod http;
pub mod peer;
pub mod rpc;
pub mod serve;
pub mod switchover;

// The process.
pub mod etcd;
pub mod member;
