use serde_json::json;

use super::*;

#[test]
fn events_and_unwatchable_resources_are_not_monitored() {
    let with = |group: &str, plural: &str, verbs: &[&str]| Resource {
        group: group.to_owned(),
        verbs: verbs.iter().map(|verb| (*verb).to_owned()).collect(),
        ..Resource::core(plural, "Kind", true)
    };
    let all = ["delete", "get", "list", "watch"];
    let mut catalog = Catalog::default();
    catalog.preferred = vec![
        with("", "events", &all),
        with("events.k8s.io", "events", &all),
        with("example.org", "events", &all),
        with("", "pods", &all),
        with("", "bindings", &["create"]),
    ];
    let found: Vec<String> = wanted(&catalog)
        .map(|resource| format!("{}/{}", resource.group, resource.plural))
        .collect();
    assert_eq!(found, ["example.org/events", "/pods"]);
}

#[test]
fn only_reported_changes_of_ownership_reach_the_graph() {
    let pod = |metadata| PodSummary::from_json(&json!({"metadata": metadata}));
    let old = pod(json!({}));
    let affects = |new: &PodSummary| affects_graph(reported_metadata(&old), reported_metadata(new));
    assert!(affects(&pod(json!({"finalizers": ["orphan"]}))));
    assert!(affects(&pod(json!({"ownerReferences": [{"uid": "o"}]}))));
    assert!(affects(&pod(
        json!({"deletionTimestamp": "2026-01-01T00:00:00Z"})
    )));
    let mut other = pod(json!({"resourceVersion": "2", "labels": {"a": "b"}}));
    other.assume_deleting(jiff::Timestamp::UNIX_EPOCH);
    assert!(!affects(&other));
}
