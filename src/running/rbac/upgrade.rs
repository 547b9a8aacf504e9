//! Withdraws the nodes' permission to read all pods, which release 0.1.1 granted for NetworkPolicy.
//!
//! That happens once no node of that release is left, and is never undone: a node could otherwise regain the
//! permission by posing as an old one.

use std::sync::Arc;
use std::time::Duration;

use addons::informer::{Changes, in_process};
use anyhow::anyhow;
use apiserver::server::{Gvr, Server};
use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client, ResourceExt as _};
use reconcile::{FailureLog, call};
use serde_json::Value;

use super::{GROUP, NODE_ADDONS};
use crate::running::{rbac, role_label};

/// The annotation of a joined node that gets the peers of its NetworkPolicies from a server.
pub(crate) const ANNOTATION: &str = "pintle.io/policy-peers";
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
    let changes = Changes::default();
    let nodes = changes.watch(Api::all(admin.clone()), in_process(), is_upgraded);
    nodes.synced().await;
    while !nodes.all().iter().all(|it| *it.1) {
        changes.wait(None).await;
    }
    // It conflicts if the role was edited meanwhile.
    let replaced = server
        .replace_own(Gvr::new(GROUP, "v1", "clusterroles"), role)
        .await;
    replaced.map_err(|status| anyhow!("{status}"))?;
    tracing::info!("all nodes are upgraded, and may no longer read all pods");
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

/// A server's own node never used the role.
fn is_upgraded(node: Node) -> bool {
    node.annotations().contains_key(ANNOTATION) || node.labels().contains_key(role_label::LABEL)
}
