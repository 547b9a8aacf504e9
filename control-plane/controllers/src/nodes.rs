//! Node helpers for controllers: reading conditions, and reading and updating taints.

use k8s_openapi::api::core::v1::{Node, NodeCondition, Taint};
use kube::{Client, ResourceExt};
use reconcile::Error;
use serde_json::json;

use crate::shared_informer::SharedInformer;

/// The effects of taints.
pub(crate) const NO_EXECUTE: &str = "NoExecute";
pub(crate) const NO_SCHEDULE: &str = "NoSchedule";
/// The retries after conflicts.
const TRIES: usize = 5;

/// The condition of this type.
pub(crate) fn condition<'a>(node: &'a Node, kind: &str) -> Option<&'a NodeCondition> {
    let conditions = node.status.as_ref()?.conditions.as_ref()?;
    conditions.iter().find(|condition| condition.type_ == kind)
}

/// The status of the condition `Ready`; `None` if it was never reported.
pub(crate) fn ready(node: &Node) -> Option<&str> {
    condition(node, "Ready").map(|ready| ready.status.as_str())
}

/// The taints of a node.
pub(crate) fn taints(node: &Node) -> &[Taint] {
    let taints = node.spec.as_ref().and_then(|spec| spec.taints.as_deref());
    taints.unwrap_or_default()
}

/// Patches a node's taints to what `change` returns, unless that is `None`. Retries on conflict.
pub(crate) async fn change_taints(
    client: &Client,
    informer: &SharedInformer<Node>,
    name: &str,
    change: impl Fn(&Node) -> Option<Vec<Taint>>,
) -> Result<(), Error> {
    let mut tries = 0;
    loop {
        let Some(node) = informer.find("", name) else {
            return Ok(());
        };
        let Some(taints) = change(&node) else {
            return Ok(());
        };
        let patch = json!({
            "metadata": {"resourceVersion": node.resource_version()},
            "spec": {"taints": taints},
        });
        match informer.patch(client, &*node, &patch).await {
            Ok(_) => return Ok(()),
            Err(error) if error.is_not_found() => return Ok(()),
            Err(error) if error.is_conflict() && tries < TRIES => {
                tries += 1;
                informer.refresh(client, &*node).await?;
            }
            Err(error) => return Err(error),
        }
    }
}
