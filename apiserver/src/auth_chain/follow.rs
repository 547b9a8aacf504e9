//! Feeds an authorizer with the objects of one resource from the watch cache.

use std::collections::HashSet;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};

use crate::cache::{Bucket, Cache, Entry, EventKind};

/// Events that are taken in at once.
const BATCH: usize = 256;

pub(super) fn whole(entry: &Entry) -> Option<Value> {
    entry.tree().ok()
}

/// What the Node authorizer reads of a pod, which is a quarter of it.
pub(super) fn pod_references(entry: &Entry) -> Option<Value> {
    #[derive(Deserialize)]
    struct Pod {
        metadata: Metadata,
        spec: Value,
        #[serde(default)]
        status: Status,
    }
    #[derive(Deserialize)]
    struct Metadata {
        #[serde(default)]
        annotations: Value,
    }
    #[derive(Default, Deserialize)]
    #[serde(default, rename_all = "camelCase")]
    struct Status {
        resource_claim_statuses: Value,
        extended_resource_claim_status: Value,
    }
    let Ok(Pod {
        metadata,
        spec,
        status,
    }) = serde_json::from_slice(entry.bare.as_ref().ok()?)
    else {
        return whole(entry);
    };
    let mut pod = json!({
        "metadata": {"annotations": metadata.annotations},
        "status": {
            "resourceClaimStatuses": status.resource_claim_statuses,
            "extendedResourceClaimStatus": status.extended_resource_claim_status,
        },
    });
    pod["spec"] = spec;
    Some(pod)
}

/// Calls `on_change` for each object of a resource: with its current state, and again when it changes or is deleted.
pub(super) async fn follow_kind(
    cache: Arc<Cache>,
    folder: String,
    decode: fn(&Entry) -> Option<Value>,
    on_change: impl Fn(&str, &str, Option<Value>),
) {
    let bucket: Arc<Bucket> = cache.bucket(&folder);
    // The keys reported so far, so that a deletion missed between two snapshots is reported too.
    let mut told: HashSet<Box<str>> = HashSet::new();
    loop {
        let snapshot = cache.snapshot(&folder);
        told.retain(|key| {
            let is_there = snapshot.get(key).is_some();
            if !is_there {
                let (namespace, name) = key.split_once('/').unwrap_or(("", key));
                on_change(namespace, name, None);
            }
            is_there
        });
        for entry in snapshot.from("", "") {
            told.insert(entry.key.clone());
            on_change(entry.namespace(), entry.name(), decode(entry));
        }
        let mut cursor = bucket.follow_on(&snapshot);
        // A cursor that was left behind begins anew.
        while let Ok(events) = cursor.take(BATCH) {
            if events.is_empty() {
                cursor.more().await;
                continue;
            }
            for event in events {
                let entry = &event.object;
                let object = match event.kind {
                    EventKind::Deleted => {
                        told.remove(&entry.key);
                        None
                    }
                    EventKind::Added | EventKind::Modified => {
                        told.insert(entry.key.clone());
                        decode(entry)
                    }
                };
                on_change(entry.namespace(), entry.name(), object);
            }
        }
    }
}
