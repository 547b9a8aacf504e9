//! What controllers want to know of nodes: their conditions and taints, and who bears which.

pub(crate) mod affinity;
#[cfg(test)]
mod tests;

use k8s_openapi::api::core::v1::{Node, NodeCondition, Taint, Toleration};
use kube::{Client, ResourceExt};
use reconcile::Error;
use serde_json::json;

use crate::feed::Feed;

/// What a node in trouble is tainted with, besides the name of the trouble.
pub(crate) const NO_EXECUTE: &str = "NoExecute";
pub(crate) const NO_SCHEDULE: &str = "NoSchedule";
/// How often a change is tried when others change the node as well.
const TRIES: usize = 5;

/// The condition of this type.
pub(crate) fn condition<'a>(node: &'a Node, kind: &str) -> Option<&'a NodeCondition> {
    let conditions = node.status.as_ref()?.conditions.as_ref()?;
    conditions.iter().find(|condition| condition.type_ == kind)
}

/// The status of the condition `Ready`; `None` if nobody has ever told.
pub(crate) fn ready(node: &Node) -> Option<&str> {
    condition(node, "Ready").map(|ready| ready.status.as_str())
}

/// The taints of a node.
pub(crate) fn taints(node: &Node) -> &[Taint] {
    let taints = node.spec.as_ref().and_then(|spec| spec.taints.as_deref());
    taints.unwrap_or_default()
}

/// Whether a pod with this toleration bears a taint.
pub(crate) fn tolerates(toleration: &Toleration, taint: &Taint) -> bool {
    let is_empty_or = |text: &Option<String>, value: &str| {
        text.as_deref()
            .is_none_or(|text| text.is_empty() || text == value)
    };
    let (key, value) = (
        &toleration.key,
        toleration.value.as_deref().unwrap_or_default(),
    );
    let given = taint.value.as_deref().unwrap_or_default();
    let number = |text: &str| text.parse::<i64>().ok();
    is_empty_or(&toleration.effect, &taint.effect)
        && is_empty_or(key, &taint.key)
        && match toleration.operator.as_deref().unwrap_or_default() {
            "Exists" => true,
            "" | "Equal" => value == given,
            "Lt" => number(given)
                .zip(number(value))
                .is_some_and(|(given, most)| given < most),
            "Gt" => number(given)
                .zip(number(value))
                .is_some_and(|(given, least)| given > least),
            _ => false,
        }
}

/// Gives a node the taints that `change` finds for it, if it finds any; again where others were quicker.
pub(crate) async fn change_taints(
    client: &Client,
    feed: &Feed<Node>,
    name: &str,
    change: impl Fn(&Node) -> Option<Vec<Taint>>,
) -> Result<(), Error> {
    let mut tries = 0;
    loop {
        let Some(node) = feed.find("", name) else {
            return Ok(());
        };
        let Some(taints) = change(&node) else {
            return Ok(());
        };
        let patch = json!({
            "metadata": {"resourceVersion": node.resource_version()},
            "spec": {"taints": taints},
        });
        match feed.patch(client, &*node, &patch).await {
            Ok(_) => return Ok(()),
            Err(error) if error.is_not_found() => return Ok(()),
            Err(error) if error.is_conflict() && tries < TRIES => {
                tries += 1;
                feed.refresh(client, &*node).await?;
            }
            Err(error) => return Err(error),
        }
    }
}
