use std::time::Duration;

use k8s_openapi::api::apps::v1::ReplicaSet;
use k8s_openapi::api::core::v1::Endpoints;
use reconcile::Controller as _;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::*;
use crate::garbage::GarbageCollector;
use crate::intern::Interner;
use crate::mock;
use crate::packed::Packed;
use crate::pod_summary::PodSummary;
use crate::shared_informers::SharedInformers;
use crate::workload::Workload;

fn check<K: Object>() {
    let object = |metadata| {
        let json = json!({"metadata": metadata, "spec": {}}).to_string();
        K::decode(&json, &Interner::default()).unwrap()
    };
    let old = object(json!({}));
    let affects = |new: &K| affects_graph(reported_metadata(&old), reported_metadata(new));
    assert!(affects(&object(json!({"finalizers": ["orphan"]}))));
    assert!(affects(&object(json!({"ownerReferences": [{"uid": "o"}]}))));
    assert!(affects(&object(
        json!({"deletionTimestamp": "2026-01-01T00:00:00Z"})
    )));
    let mut other = object(json!({"resourceVersion": "2", "labels": {"a": "b"}}));
    other.assume_deleting(jiff::Timestamp::UNIX_EPOCH);
    assert!(!affects(&other));
}

#[test]
fn only_reported_changes_of_ownership_reach_the_graph() {
    check::<PodSummary>();
    check::<Workload<ReplicaSet>>();
    check::<Packed<Endpoints>>();
}

/// The collector's first write when a ConfigMap is deleted with `orphan`, and the list with its pod takes `delay`.
async fn first_write(pod_spec: Value, delay: Duration) -> String {
    let owner = json!({"metadata": {"namespace": "n", "name": "o", "uid": "o", "finalizers": ["orphan"],
        "deletionTimestamp": "2026-01-01T00:00:00Z"}});
    let pod = json!({"spec": pod_spec, "metadata": {"namespace": "n", "name": "p", "uid": "p",
        "ownerReferences": [{"apiVersion": "v1", "kind": "ConfigMap", "name": "o", "uid": "o"}]}});
    let resource = |name, kind| json!({"name": name, "kind": kind, "namespaced": true, "verbs": ["delete", "list", "watch"]});
    let responses = json!({
        "GET /api": {"versions": ["v1"]},
        "GET /apis": {"groups": []},
        "GET /api/v1": {"groupVersion": "v1", "resources": [resource("pods", "Pod"), resource("configmaps", "ConfigMap")]},
        "GET /api/v1/configmaps": mock::list(&owner),
        "GET /api/v1/pods": mock::list(&pod),
        "GET /api/v1/namespaces/n/configmaps/o": owner,
        "GET /api/v1/namespaces/n/pods/p": pod,
    });
    let (writes, mut written) = tokio::sync::mpsc::channel(1);
    let client = mock::client(move |request| {
        let response = responses.get(&request).cloned();
        let writes = writes.clone();
        async move {
            if request == "GET /api/v1/pods" {
                tokio::time::sleep(delay).await;
            } else if !request.starts_with("GET") {
                writes.send(request).await.unwrap();
            }
            response
        }
    });
    let collector = GarbageCollector::new(&SharedInformers::default());
    tokio::select! {
        ended = collector.run(client, CancellationToken::new()) => panic!("{ended:?}"),
        first = tokio::time::timeout(Duration::from_secs(200), written.recv()) => first.unwrap().unwrap(),
    }
}

#[tokio::test(start_paused = true)]
async fn orphaning_waits_for_a_slow_list_of_pods() {
    let first = first_write(json!({}), Duration::from_secs(45)).await;
    assert_eq!(first, "PATCH /api/v1/namespaces/n/pods/p");
}

#[tokio::test(start_paused = true)]
async fn an_undecodable_dependent_is_orphaned() {
    let first = first_write(json!({"containers": 1}), Duration::ZERO).await;
    assert_eq!(first, "PATCH /api/v1/namespaces/n/pods/p");
}
