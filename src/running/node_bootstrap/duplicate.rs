//! Refuses a second machine with a worker's identity, as a cloned disk gives it.
//!
//! A worker's clients are held back until its Node is known not to be another machine's. Only a Node with another
//! address costs time: its Lease is watched for one renewal. The result lasts until the machine reboots, so a restart
//! for a new address does not wait.
//!
//! Two machines that have started while apart both pass. They then take turns writing the Node's address, which is
//! reported. Neither is stopped, since either may have the newer data.

use std::net::IpAddr;
use std::time::Duration;

use http::Request;
use k8s_openapi::api::core::v1::Node;
use kube::api::{Patch, PatchParams};
use kube::client::Body;
use kube::{Api, Client, ResourceExt as _};
use reconcile::FailureLog;
use reconcile::call::{self, array, text};
use reconcile::heartbeat::LEASE_DURATION;
use reconcile::informer::wait_for;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::running::local_node::node_config::NodeConfig;
use crate::running::local_node::offline;
use crate::state::data_dir::copied::{self, Copied};

/// The annotation of a Node with the addresses of two machines that both run it.
pub(crate) const ANNOTATION: &str = "pintle.io/duplicate-machines";
/// A kubelet corrects its Node's address every 10 s, so the other machine is gone after this time.
const QUIET_TIME: Duration = Duration::from_secs(30);
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
/// In the node's state directory, once the check has passed.
const MARKER: &str = "identity-checked";
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How late a renewal of the Lease may be.
const SLACK: Duration = Duration::from_secs(3);

/// A client whose requests wait until `admitted` is cancelled.
pub(crate) fn held_back(client: Client, admitted: CancellationToken) -> Client {
    let service = tower::service_fn(move |request: Request<Body>| {
        let client = client.clone();
        let admitted = admitted.clone();
        async move {
            admitted.cancelled().await;
            client.send(request).await
        }
    });
    Client::new(service, "default")
}

/// Checks that no other machine runs as this node, as soon as a server responds.
pub(crate) async fn check(client: &Client, node: &NodeConfig) -> Result<(), Copied> {
    let marker = node.id.state_dir().join(MARKER);
    if offline::is_borrowed() && !marker.exists() {
        // A copy has borrowed the original's address. The process restarts when the network returns.
        return std::future::pending().await;
    }
    let failures = FailureLog::default();
    while !marker.exists() {
        match other_machine(client, node).await {
            Ok(None) => break,
            Ok(Some(address)) => {
                let original = format!("the node {}", node.name);
                return Err(copied::mark(&node.data_dir, &original, address));
            }
            Err(error) => failures.warn("check the identity of Node", &node.name, error),
        }
        sleep(POLL_INTERVAL).await;
    }
    // Without it, the next start checks again.
    let _ = std::fs::write(marker, "");
    Ok(())
}

/// Annotates the Node for as long as another machine keeps giving it its own address. `watcher` shares a watch of Nodes.
pub(crate) async fn report(watcher: Client, writer: Client, node: NodeConfig) {
    let own: Vec<IpAddr> = node.addresses().values().collect();
    let watched = Api::<Node>::all(watcher);
    let written = Api::<Node>::all(writer);
    let failures = FailureLog::default();
    let foreign = |found: &Node| foreign_address(&json!(found), &own);
    let mut is_contested = false;
    loop {
        if !is_contested {
            // Once proves nothing: a restore of the cluster brings back a former address, or the annotation.
            let suspected = wait_for(watched.clone(), &node.name, |found| {
                let is_annotated = found?.annotations().contains_key(ANNOTATION);
                (is_annotated || foreign(found?).is_some()).then_some(())
            });
            suspected.await;
        }
        let corrected = wait_for(watched.clone(), &node.name, |found| {
            foreign(found?).is_none().then_some(())
        });
        corrected.await;
        let overwritten = wait_for(watched.clone(), &node.name, |found| foreign(found?));
        let other = timeout(QUIET_TIME, overwritten).await.ok();
        is_contested = other.is_some();
        let here = node.addresses().primary;
        let both = other.map(|it| format!("{} and {}", it.min(here), it.max(here)));
        let patch = Patch::Merge(json!({"metadata": {"annotations": {ANNOTATION: both}}}));
        let patched = written
            .patch(&node.name, &PatchParams::default(), &patch)
            .await;
        failures.track("annotate the Node", &node.name, &patched);
    }
}

/// The address of the machine that keeps the Node alive, if that is not this one.
async fn other_machine(
    client: &Client,
    node: &NodeConfig,
) -> Result<Option<IpAddr>, reconcile::Error> {
    // A node may get its Lease, but not list it.
    let find = async |collection: &str| {
        let path = format!("{collection}/{}", node.name);
        match call::within(REQUEST_TIMEOUT, call::get(client, &path)).await {
            Err(error) if error.is_not_found() => Ok(None),
            found => found.map(Some),
        }
    };
    let own: Vec<IpAddr> = node.addresses().values().collect();
    let found = find("/api/v1/nodes").await?;
    let Some(address) = found.and_then(|it| foreign_address(&it, &own)) else {
        return Ok(None);
    };
    let Some(first) = find(LEASES).await? else {
        return Ok(None);
    };
    let seconds = first["spec"]["leaseDurationSeconds"].as_u64();
    let patience = seconds.map_or(LEASE_DURATION, Duration::from_secs) / 4 + SLACK;
    tracing::warn!(%address, ?patience, "the Node has another address, checking that no machine runs it there");
    let deadline = Instant::now() + patience;
    let renewed = |lease: &Value| text(lease, "/spec/renewTime").to_owned();
    while Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        let lease = find(LEASES).await?;
        if lease.is_some_and(|it| renewed(&it) != renewed(&first)) {
            return Ok(Some(address));
        }
    }
    Ok(None)
}

/// The address of a Node whose kubelet may be alive, unless it has one of `own`.
fn foreign_address(node: &Value, own: &[IpAddr]) -> Option<IpAddr> {
    let mut conditions = array(node, "/status/conditions").iter();
    let is_silent = conditions.any(|it| it["type"] == "Ready" && it["status"] == "Unknown");
    let addresses = array(node, "/status/addresses").iter();
    let internal = addresses.filter(|it| it["type"] == "InternalIP");
    let internal: Vec<IpAddr> = internal
        .filter_map(|it| text(it, "/address").parse().ok())
        .collect();
    let is_own = internal.iter().any(|it| own.contains(it));
    internal.first().copied().filter(|_| !is_silent && !is_own)
}

#[test]
fn only_a_live_node_with_none_of_the_own_addresses_is_foreign() {
    let own = ["192.0.2.1".parse().unwrap()];
    for (ready, addresses, expected) in [
        ("True", &["192.0.2.2"][..], Some("192.0.2.2")),
        ("False", &["192.0.2.2"], Some("192.0.2.2")),
        ("Unknown", &["192.0.2.2"], None),
        ("True", &["2001:db8::1", "192.0.2.1"], None),
        ("True", &[], None),
    ] {
        let internal = |it| serde_json::json!({"type": "InternalIP", "address": it});
        let node = serde_json::json!({"status": {
            "conditions": [{"type": "Ready", "status": ready}],
            "addresses": Vec::from_iter(addresses.iter().map(internal)),
        }});
        let found = foreign_address(&node, &own).map(|it| it.to_string());
        assert_eq!(found.as_deref(), expected, "{node}");
    }
}
