//! Checks that the comparison sees real differences, and only those.

use serde_json::json;

use super::*;
use crate::episode::Step;
use crate::generate::episode;

fn object(version: &str, uid: char, time: &str) -> Value {
    let uid = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx".replace('x', &uid.to_string());
    let metadata =
        json!({"name": "a", "resourceVersion": version, "uid": uid, "creationTimestamp": time});
    json!({"code": 200, "headers": {"date": [time]}, "body": {"metadata": metadata}})
}

fn signatures(real: Vec<Value>, ours: Vec<Value>) -> Vec<String> {
    let episode = episode("ConfigMap.v1:create:1:0").unwrap();
    let differences = compare(&episode, &canonical(real), &canonical(ours)).differences;
    differences
        .into_iter()
        .map(|difference| difference.signature)
        .collect()
}

#[test]
fn random_values_are_masked_but_their_equality_is_compared() {
    let (then, now) = ("2030-05-06T07:08:09Z", "2031-01-01T00:00:00Z");
    let real = || vec![object("5", 'a', then), object("5", 'a', then)];
    assert!(signatures(real(), vec![object("9", 'b', now), object("9", 'b', now)]).is_empty());
    for (second, field) in [
        (object("10", 'b', now), "resourceVersion"),
        (object("9", 'c', now), "uid"),
        (
            object("9", 'b', "2001-02-03T04:05:06Z"),
            "creationTimestamp",
        ),
    ] {
        let expected = format!("create: .body.metadata.{field} differs");
        assert_eq!(
            signatures(real(), vec![object("9", 'b', now), second]),
            [expected]
        );
    }
}

#[test]
fn codes_warnings_and_causes_are_compared() {
    let status = |code: u16, warnings: &[&str], fields: &[&str]| {
        let causes: Value = fields
            .iter()
            .map(|field| json!({"field": field, "message": "m"}))
            .collect();
        let message: Vec<String> = fields.iter().map(|field| format!("{field}: m")).collect();
        let body =
            json!({"kind": "Status", "message": message.join(", "), "details": {"causes": causes}});
        vec![json!({"code": code, "headers": {"warning": warnings}, "body": body})]
    };
    let real = || status(422, &["x", "y"], &["a", "b"]);
    assert!(signatures(real(), status(422, &["y", "x"], &["b", "a"])).is_empty());
    for ours in [
        status(400, &["x", "y"], &["a", "b"]),
        status(422, &["x"], &["a", "b"]),
        status(422, &["x", "y"], &["a", "c"]),
    ] {
        assert_eq!(signatures(real(), ours).len(), 1);
    }
}

#[test]
fn a_new_generation_is_deliberate_only_after_an_empty_optional_field() {
    let recognized = |spec: Value, other_change: u8| {
        let mut episode = episode("NetworkPolicy.v1.networking.k8s.io:write:1:0").unwrap();
        episode.steps = vec![Step::new("update", "PUT", "/a").json(json!({"spec": spec}))];
        let response = |generation: u8, other: u8| {
            [json!({"code": 200, "body": {"metadata": {"generation": generation}, "spec": other}})]
        };
        let comparison = compare(&episode, &response(2, 0), &response(1, other_change));
        (comparison.deliberate.len(), comparison.differences.len())
    };
    assert_eq!(recognized(json!({"ingress": []}), 0), (1, 0));
    assert_eq!(recognized(json!({"ingress": []}), 1), (0, 1));
    assert_eq!(recognized(json!({"podSelector": {}}), 0), (0, 1));
}
