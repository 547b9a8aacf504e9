//! The controllers as `pintle up` runs them: each as its own ServiceAccount, with the bootstrap roles. A task of the
//! test simulates the kubelets.
//!
//! Needs the binary: `cargo build -p pintle`, and kubectl on the path. `roles` needs root.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]
#![allow(
    clippy::print_stdout,
    reason = "the log of a server is for people to read"
)]

mod budgets;
mod claims;
mod cluster;
mod extremes;
mod jobs;
mod machines;
mod nodes;
mod roles;
mod rollout;
mod services;
mod sets;
mod stale;
mod tokens;
mod volumes;

use cluster::Cluster;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn workloads_are_reconciled() {
    let cluster = Cluster::start().await;
    extremes::far_dates(&cluster).await;
    extremes::long_deadlines(&cluster).await;
    extremes::too_many_claim_templates(&cluster).await;
    tokens::follow_their_accounts(&cluster).await;
    scenarios(&cluster).await;
    // A controller that panics is restarted, so only the log shows it.
    assert!(!cluster.processes.log("up").contains("panicked"));
}

async fn scenarios(cluster: &Cluster) {
    sets::replicas(cluster).await;
    sets::one_on_each_node(cluster).await;
    sets::one_after_the_other(cluster).await;
    rollout::by_kubectl(cluster).await;
    jobs::run_to_their_end(cluster).await;
    jobs::come_at_their_times(cluster).await;
    services::lead_to_pods(cluster).await;
    budgets::keep_pods(cluster).await;
    volumes::serve_claims(cluster).await;
    volumes::are_provisioned_and_attached(cluster).await;
    claims::follow_the_retention_policy(cluster).await;
    claims::regain_their_volumes(cluster).await;
    nodes::certificates(cluster).await;
    nodes::have_ranges(cluster).await;
    nodes::are_told_to_be_lost(cluster).await;
}
