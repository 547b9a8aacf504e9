//! Emits `OwnerRefInvalidNamespace` Events for ownerReferences whose owner is not in the dependent's namespace.

#[cfg(test)]
mod tests;

use std::collections::HashSet;

use kube::Client;
use serde_json::{Value, json};
use tokio::sync::mpsc::Receiver;

use super::identity::{Identity, Owner};
use crate::object::now;
use reconcile::discovery::Resource;
use reconcile::{FailureLog, call};

const SOURCE: &str = "garbage-collector-controller";
const REASON: &str = "OwnerRefInvalidNamespace";
/// The most references that are remembered as reported. After that, all may be reported again.
const MAX_REPORTED: usize = 4096;

/// An ownerReference to an object in another namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct InvalidNamespace {
    pub(super) dependent: Identity,
    pub(super) owner: Owner,
}

/// Writes one Event for each distinct reference.
pub(super) async fn run(client: &Client, mut received: Receiver<InvalidNamespace>) {
    let events = Resource::core("events", "Event", true);
    let (mut known, failures) = (HashSet::new(), FailureLog::default());
    while let Some(cross_namespace) = received.recv().await {
        let pair = (
            cross_namespace.dependent.uid.clone(),
            cross_namespace.owner.uid.clone(),
        );
        if known.len() >= MAX_REPORTED {
            known.clear();
        }
        if !known.insert(pair) {
            continue;
        }
        let suffix = format!("{:016x}", rand::random::<u64>());
        let event = event(&cross_namespace, &suffix, &now());
        let namespace = call::text(&event, "/metadata/namespace").to_owned();
        let written = call::create(client, &events.collection(&namespace), &event).await;
        failures.track("write events", SOURCE, &written);
    }
}

fn event(cross_namespace: &InvalidNamespace, suffix: &str, now: &str) -> Value {
    let InvalidNamespace { dependent, owner } = cross_namespace;
    let namespace = if dependent.namespace.is_empty() {
        "default"
    } else {
        &dependent.namespace
    };
    json!({
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": format!("{}.{suffix}", dependent.name), "namespace": namespace},
        "involvedObject": {
            "apiVersion": dependent.api_version,
            "kind": dependent.kind,
            "name": dependent.name,
            "namespace": dependent.namespace,
            "uid": &*dependent.uid,
        },
        "type": "Warning",
        "reason": REASON,
        "message": format!(
            "ownerRef {} does not exist in namespace {:?}",
            owner.within(&dependent.namespace),
            dependent.namespace
        ),
        "source": {"component": SOURCE},
        "reportingComponent": SOURCE,
        "firstTimestamp": now,
        "lastTimestamp": now,
        "count": 1,
    })
}
