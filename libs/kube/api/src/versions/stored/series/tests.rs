use serde_json::json;

use super::*;
use crate::patch::merge;
use crate::versions::stored::{from_protobuf, from_tree};

/// A pod with all its defaults.
fn pod(patch: Value) -> Value {
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {
            "name": "a", "creationTimestamp": "2020-01-01T00:00:00Z", "labels": {"b": "1", "c": "2"},
            "finalizers": ["x", "y"], "managedFields": [{"fieldsV1": {"f:b": {}, "f:c": {}}}],
        },
        "spec": {
            "nodeName": "n", "serviceAccountName": "s", "volumes": [{"name": "v", "secret": {"secretName": "k"}}],
            "containers": [{"name": "c", "resources": {"limits": {"cpu": "10m"}}}],
        },
        "status": {"podIP": "10.0.0.1", "conditions": [{"type": "A"}, {"type": "B"}]},
    });
    from_tree(merge::apply(pod, patch).unwrap()).unwrap()
}

fn encode(pod: &Value) -> Vec<u8> {
    envelope::write(builtin(), Version::of("v1", "Pod").unwrap().id, pod).unwrap()
}

fn after(first: &Value, stored: &[u8]) -> Option<Value> {
    let first_stored = encode(first);
    let series = Series::start(&first_stored, first.clone()).unwrap();
    Some(series.advance(stored)?.object)
}

#[test]
fn any_pod_can_follow_any_other() {
    let patches = [
        json!({}),
        json!({"metadata": {"name": "b".repeat(200), "creationTimestamp": null, "generation": 3}}),
        json!({"metadata": {"labels": {"c": ""}, "finalizers": ["x", "z"]}}),
        json!({"metadata": {"labels": {"c": null, "a": "2"}, "managedFields": [{"fieldsV1": {}}]}}),
        json!({"spec": {"nodeName": null, "hostNetwork": true, "volumes": [{"name": "w"}]}}),
        json!({"spec": {"containers": [{"name": "c"}, {"name": "d"}]}, "status": null}),
        json!({"status": {"podIP": "10.0.0.22", "conditions": [{"type": "A"}, {"lastProbeTime": "2021-01-01T00:00:00Z"}]}}),
    ];
    let pods = patches.map(pod);
    for first in &pods {
        for second in &pods {
            assert_eq!(after(first, &encode(second)).as_ref(), Some(second));
        }
    }
}

#[test]
fn a_pod_that_lacks_a_default_is_in_no_series() {
    let complete = pod(json!({}));
    let mut lacking = complete.clone();
    lacking["spec"]["dnsPolicy"] = Value::Null;
    let stored = encode(&lacking);
    assert_eq!(after(&complete, &stored), None);
    assert!(Series::start(&stored, from_protobuf(&stored).unwrap()).is_err());
}

#[test]
fn a_damaged_pod_is_refused_or_decoded_as_by_itself() {
    let first = pod(json!({}));
    let intact = encode(&first);
    let mut accepted = 0;
    for position in 0..intact.len() {
        for bit in [0x01, 0x08, 0x80] {
            let mut stored = intact.clone();
            stored[position] ^= bit;
            if let Some(object) = after(&first, &stored) {
                assert_eq!(object, from_protobuf(&stored).unwrap(), "byte {position}");
                assert_eq!(encode(&object), stored, "byte {position}");
                accepted += 1;
            }
        }
    }
    assert!(accepted > 100, "{accepted}");
}
