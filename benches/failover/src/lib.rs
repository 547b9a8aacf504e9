//! Pintle beside etcd under faults; README.md describes the method.
//!
//! - [`bench`](mod@bench): how long writes fail after the loss of the leader, and throughput between distant members.
//! - [`migration`]: what a live migration costs the clients of a busy etcd.
//! - [`table`]: what real clients see during each of many faults.

pub mod bench;
pub mod migration;
mod network;
pub mod table;

pub use network::Network;

/// Reports progress on stderr.
fn progress(line: std::fmt::Arguments<'_>) {
    use std::io::Write as _;
    // A measurement is worth finishing even if its output is closed.
    let _ = writeln!(std::io::stderr(), "{line}");
}
