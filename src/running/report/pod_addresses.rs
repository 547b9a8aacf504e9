//! Addresses that several pods have, for `pintle status`. A Service's requests may then reach another's pod.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use kube::Client;
use reconcile::Error;
use reconcile::call::{self, array, text};
use serde_json::Value;

use super::nodes::NodeState;

const PODS: &str = "/api/v1/pods";
/// The most addresses and pods that are named. One cause gives many.
const MAX_NAMED: usize = 5;

/// The pods of each address.
#[derive(Default)]
struct Users(BTreeMap<String, Vec<User>>);

struct User {
    pod: String,
    node: String,
    is_ready: bool,
}

/// In a cluster with more pods than can be listed within `limit`, it compares those that it has got.
pub(super) async fn problems(
    client: &Client,
    nodes: &[NodeState],
    limit: Duration,
) -> Result<Vec<String>, Error> {
    let mut users = Users::default();
    let listing = call::for_each_page(client, PODS, |pods| users.add(&pods));
    tokio::time::timeout(limit, listing)
        .await
        .unwrap_or(Ok(()))?;
    Ok(users.problems(|name| nodes.iter().any(|it| it.name == name)))
}

impl Users {
    fn add(&mut self, pods: &[Value]) {
        for pod in pods {
            let has_ended = matches!(text(pod, "/status/phase"), "Succeeded" | "Failed");
            if has_ended || call::is_deleting(pod) || pod["spec"]["hostNetwork"] == true {
                continue;
            }
            let conditions = array(pod, "/status/conditions");
            let is_ready = |it: &Value| it["type"] == "Ready" && it["status"] == "True";
            for address in array(pod, "/status/podIPs") {
                let users = self.0.entry(text(address, "/ip").to_owned()).or_default();
                users.push(User {
                    pod: format!(
                        "{}/{}",
                        text(pod, "/metadata/namespace"),
                        text(pod, "/metadata/name")
                    ),
                    node: text(pod, "/spec/nodeName").to_owned(),
                    is_ready: conditions.iter().any(is_ready),
                });
            }
        }
    }

    fn problems(self, is_node: impl Fn(&str) -> bool) -> Vec<String> {
        let problem = |(address, mut users): (String, Vec<User>)| {
            users.get(1)?;
            // A status keeps its address for a while after the node was removed, or has rebooted.
            users.retain(|it| is_node(&it.node));
            let is_shared = users.iter().any(|it| it.node != users[0].node)
                || users.iter().filter(|it| it.is_ready).count() > 1;
            let named = users.iter().take(MAX_NAMED);
            let named = Vec::from_iter(named.map(|it| format!("{} on {}", it.pod, it.node)));
            is_shared.then(|| {
                format!(
                    "the pods {} have the same address {address}: give each node's CNI network a range of its own, or \
                     use the built-in bridge, and delete these pods",
                    named.join(" and ")
                )
            })
        };
        self.0
            .into_iter()
            .filter_map(problem)
            .take(MAX_NAMED)
            .collect()
    }
}
