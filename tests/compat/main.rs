//! The differential test: the same requests go to the server under test and to the real etcd, and the responses are
//! compared field by field.
//!
//! ```text
//!   generate ──> Step ──> Pair ──┬──> Side A: ours     ──> Outcome ──┐
//!   directed ──>                 └──> Side B: etcd 3.7 ──> Outcome ──┴──> equal, or a Difference
//! ```
//!
//! Steps run in lockstep: the next one is sent when both sides have responded. [`ids`] maps server-generated IDs to
//! placeholders, and [`canonical`] lists everything else that is not compared. A difference is reported with the
//! shortest sequence that reproduces it ([`shrink`]).
//!
//! `cargo xtask peers` builds the real etcd. `PINTLE_PEERS_DIR` overrides its directory, and `PINTLE_TEST_ETCD` the
//! server under test. [`random`] lists the variables for longer runs.

mod auth;
mod canonical;
mod certificates;
mod config_file;
mod difference;
mod directed;
mod gateway;
mod generate;
mod ids;
mod pair;
mod random;
mod raw;
mod reply;
mod send;
mod shrink;
mod side;
mod step;
mod v2;
mod visit;
mod watching;
mod websocket;

mod self_check;

use pair::Servers;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn random_requests_get_the_same_replies() {
    let servers = Servers::find().expect("both servers are built");
    let plan = random::Plan::from_env().expect("the variables are numbers");
    if let Err(differences) = random::run_seeds(&servers, &plan).await {
        panic!("{differences:#}");
    }
}

/// Runs a group of directed cases.
async fn check(group: directed::Group) {
    if let Err(report) = directed::check(group).await {
        panic!("{report:#}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn range_put_and_delete_cases() {
    check(directed::kv()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn txn_cases() {
    check(directed::txn()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn compaction_cases() {
    check(directed::compaction()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lease_cases() {
    check(directed::leases()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watch_cases() {
    check(directed::watch()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn maintenance_cases() {
    check(directed::maintenance()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lock_and_election_cases() {
    check(directed::locks()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transport_cases() {
    check(directed::wire()).await;
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn limit_cases() {
        check(directed::limits()).await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn oversized_cases() {
        check(directed::oversized()).await;
    }
}
