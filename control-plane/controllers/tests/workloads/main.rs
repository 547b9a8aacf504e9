//! The controllers as `pintle up` runs them: each as its own ServiceAccount, with the bootstrap roles. A task of the
//! test simulates the kubelets.
//!
//! Needs the binary: `cargo build -p pintle`, and kubectl on the path. `roles` needs root.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

mod budgets;
mod churn;
mod claims;
mod cluster;
mod devices;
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

async fn scenarios(cluster: &Cluster) {
    sets::replicas(cluster).await;
    sets::daemon_sets(cluster).await;
    sets::stateful_sets(cluster).await;
    rollout::by_kubectl(cluster).await;
    jobs::complete_or_fail(cluster).await;
    jobs::cron_schedules(cluster).await;
    services::get_endpoints(cluster).await;
    budgets::block_evictions(cluster).await;
    volumes::bind_to_claims(cluster).await;
    volumes::are_provisioned_and_attached(cluster).await;
    claims::follow_the_retention_policy(cluster).await;
    claims::regain_their_volumes(cluster).await;
    devices::are_claimed_and_released(cluster).await;
    nodes::certificates(cluster).await;
    nodes::get_pod_cidrs(cluster).await;
    nodes::are_tainted_while_not_ready(cluster).await;
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn workloads_are_reconciled() {
        let cluster = Cluster::start().await;
        extremes::far_dates(&cluster).await;
        extremes::long_deadlines(&cluster).await;
        extremes::too_many_claim_templates(&cluster).await;
        tokens::follow_their_accounts(&cluster).await;
        churn::converges(&cluster).await;
        scenarios(&cluster).await;
        // A controller that panics is restarted, so only the log shows it.
        assert!(!cluster.plane.as_ref().unwrap().log().contains("panicked"));
    }
}
