//! Reports the nodes of release 0.1.1 that cannot enforce NetworkPolicies, because they may not read all pods.
//!
//! Only an administrator grants that permission: any node can pose as an old one.

use std::time::Duration;

use addons::informer::{Changes, in_process};
use addons::{local_volume, switches};
use k8s_openapi::api::core::v1::{Node, ObjectReference};
use kube::{Api, Client, ResourceExt as _};
use reconcile::events::{Event, EventType, Recorder};
use reconcile::{Error, FailureLog, call};
use serde_json::{Value, json};

use super::REVIEWS;
use super::upgrade::ANNOTATION;
use crate::running::role_label;

const POLICIES: &str = "/apis/networking.k8s.io/v1/networkpolicies?limit=1";
const CONFIG_MAPS: &str = "/api/v1/namespaces/kube-system/configmaps";
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The problems of these Nodes, for `pintle status`.
pub(crate) async fn problems(client: &Client, nodes: &[Value]) -> Result<Vec<String>, Error> {
    let nodes = nodes.iter().cloned().map(serde_json::from_value::<Node>);
    let old = nodes.flatten().filter(is_old);
    let problems: Vec<String> = old.map(|node| problem(&node.name_any())).collect();
    if problems.is_empty() || !are_blocked(client).await? {
        return Ok(Vec::new());
    }
    Ok(problems)
}

/// Records a Warning Event on each such Node, for as long as it is polled.
pub(crate) async fn warn(client: Client) {
    let (changes, failures) = (Changes::default(), FailureLog::default());
    let nodes = changes.watch(Api::all(client.clone()), in_process(), |it| is_old(&it));
    let events = Recorder::new(&client, "pintle");
    loop {
        changes.wait(None).await;
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let old = nodes.all().into_iter().filter(|(_, is_old)| **is_old);
            let old: Vec<String> = old.map(|(key, _)| key.name).collect();
            if old.is_empty() {
                break;
            }
            let blocked = are_blocked(&client).await;
            failures.track("check the permissions of old nodes", &old[0], &blocked);
            if blocked.is_ok_and(|it| it) {
                old.iter().for_each(|name| events.publish(event(name)));
            }
        }
    }
}

/// Other kubelets lack [`ANNOTATION`] too, but have no report of local volumes.
fn is_old(node: &Node) -> bool {
    let annotations = node.annotations();
    local_volume::has_legacy_report(|key| annotations.get(key).cloned())
        && !annotations.contains_key(ANNOTATION)
        && !node.labels().contains_key(role_label::LABEL)
}

/// Whether a policy is to be enforced, and nodes may not read all pods.
async fn are_blocked(client: &Client) -> Result<bool, Error> {
    if call::array(&call::get(client, POLICIES).await?, "/items").is_empty() {
        return Ok(false);
    }
    let switches = call::find(client, CONFIG_MAPS, switches::NAME).await?;
    if switches.is_some_and(|it| it["data"]["network-policy"] == "disabled") {
        return Ok(false);
    }
    let attributes = json!({"resource": "pods", "verb": "watch"});
    let review = json!({"spec": {"user": "system:kube-proxy", "resourceAttributes": attributes}});
    Ok(call::create(client, REVIEWS, &review).await?["status"]["allowed"] != true)
}

fn problem(node: &str) -> String {
    format!(
        "node {node} runs release 0.1.1, and starts no pods while a NetworkPolicy exists: upgrade it, or let all nodes \
         read all pods with `kubectl create clusterrole old-nodes --verb=list,watch --resource=pods && \
         kubectl create clusterrolebinding old-nodes --clusterrole=old-nodes --user=system:kube-proxy`"
    )
}

fn event(node: &str) -> Event {
    let regarding = ObjectReference {
        kind: Some("Node".to_owned()),
        name: Some(node.to_owned()),
        uid: Some(node.to_owned()),
        ..ObjectReference::default()
    };
    Event::new(regarding, EventType::Warning, "NodeTooOld", problem(node))
}
