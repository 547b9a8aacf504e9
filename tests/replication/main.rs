//! End-to-end tests of multi-process clusters under faults, with etcd's official client.
//!
//! - [`chaos`]: members are killed, paused, partitioned and replaced under load; `chaos/` holds the program that
//!   generates the load and checks the history, with porcupine among others.
//! - [`rolling`]: members are restarted one after the other, and no request may fail.
//! - [`rejoin`]: a member that was down for long catches up by a Raft snapshot.
//! - [`regress`]: regression tests for etcd's bugs.
//! - [`corrupt`]: a member's data differs from its peers'.
//! - [`damage`]: a member's files are damaged, and it repairs itself.
//! - [`membership`]: membership changes with the real `etcdctl`.
//! - [`kubeadm`]: its manifest starts our server.
//! - [`mixin`]: rules and dashboards find their metrics.
//! - [`secure`]: client and peer TLS.
//! - [`discovery`]: bootstrapping through a discovery service.
//! - [`point_in_time`]: point-in-time restore.
//! - [`restore`]: restoring a cluster from a backup.
//! - [`migration`]: live migration from and to the real etcd.
//! - [`proxy`]: `etcd gateway` and `etcd grpc-proxy`.
//!
//! The server is ours, or any binary that takes etcd's flags, named by `PINTLE_TEST_ETCD`: all of
//! this passes against the real etcd.
#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

mod audit;
mod auth;
mod authorities;
mod chaos;
mod client;
mod command;
mod corrupt;
mod damage;
mod degraded;
mod discovery;
mod dns;
mod faults;
mod http;
mod kubeadm;
mod load;
mod member;
mod membership;
mod methods;
mod migration;
mod mixin;
mod p521;
mod point_in_time;
mod program;
mod proxy;
mod regress;
mod rejoin;
mod restore;
mod rolling;
mod schedule;
mod secure;
mod service;
mod slow;
mod spans;
mod stores;
mod v2;

use tokio::sync::Mutex;

/// Serializes the tests, because elections are sensitive to CPU contention. It works within one process; under
/// nextest, a test group does the same.
static SERIAL: Mutex<()> = Mutex::const_new(());

/// Parses a numeric environment variable.
fn from_env(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    let number = text.parse();
    Some(number.unwrap_or_else(|_| panic!("{name} is not a number: {text}")))
}
