//! Withdraws the nodes' permission to read all pods, which release 0.1.1 granted for NetworkPolicy.

use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use apiserver::server::{Gvr, Server};
use kube::Client;
use reconcile::{FailureLog, call};
use serde_json::Value;

use super::{GROUP, NODE_ADDONS};
use crate::running::rbac;

const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Completes when the role no longer has the permission.
pub(crate) async fn withdraw_pod_access(server: Arc<Server>) {
    let admin = rbac::client(&server, "system:apiserver", &["system:masters"]);
    let failures = FailureLog::default();
    while let Err(error) = try_withdraw(&server, &admin).await {
        failures.transient("update the ClusterRole", NODE_ADDONS, error);
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

async fn try_withdraw(server: &Server, admin: &Client) -> anyhow::Result<()> {
    let role = call::find(
        admin,
        &format!("/apis/{GROUP}/v1/clusterroles"),
        NODE_ADDONS,
    )
    .await?;
    let Some(role) = role.and_then(without_pods) else {
        return Ok(());
    };
    // It conflicts if the role was edited meanwhile.
    let replaced = server
        .replace_own(Gvr::new(GROUP, "v1", "clusterroles"), role)
        .await;
    replaced.map_err(|status| anyhow!("{status}"))?;
    tracing::info!("nodes may no longer read all pods");
    Ok(())
}

/// `None` unless the role has the rule exactly as that release wrote it.
fn without_pods(mut role: Value) -> Option<Value> {
    let rule = |resources| rbac::rule("", resources, &["list", "watch"]);
    let released = rule(&["persistentvolumes", "pods"]);
    let found = role["rules"]
        .as_array_mut()?
        .iter_mut()
        .find(|it| **it == released)?;
    *found = rule(&["persistentvolumes"]);
    Some(role)
}
