use serde_json::json;

use super::*;

fn texts(errors: &[Error]) -> Vec<String> {
    errors.iter().map(ToString::to_string).collect()
}

#[test]
fn new_metadata() {
    let path = Path::new("metadata");
    let meta =
        json!({"name": "a", "namespace": "b", "labels": {"a/b": "c"}, "annotations": {"X": "y"}});
    assert_eq!(create(&meta, true, name::is_subdomain_name, &path), []);
    let meta = json!({
        "name": "A", "namespace": "b", "labels": {"a b": "-"},
        "ownerReferences": [{"apiVersion": "a/b/c", "kind": "", "name": "n", "uid": "u", "controller": true},
            {"apiVersion": "v1", "kind": "K", "name": "m", "uid": "u", "controller": true}],
        "finalizers": ["orphan", "foregroundDeletion"],
    });
    let found = texts(&create(&meta, false, name::is_subdomain_name, &path));
    assert!(
        found[0].starts_with("metadata.name: Invalid value: \"A\": a lowercase RFC 1123 subdomain")
    );
    assert_eq!(
        found[1],
        "metadata.namespace: Forbidden: not allowed on this type"
    );
    assert!(
        found[2].starts_with("metadata.labels: Invalid value: \"a b\": name part must consist of")
    );
    assert!(found[3].starts_with("metadata.labels: Invalid value: \"-\": a valid label must be"));
    assert_eq!(
        found[4],
        "metadata.ownerReferences[0].apiVersion: Invalid value: \"a/b/c\": must be <group>/<version> or <version>"
    );
    assert_eq!(
        found[5],
        "metadata.ownerReferences[0].kind: Required value: must not be empty"
    );
    assert!(found[6].ends_with("in references for /n and K/m"));
    assert!(found[7].ends_with("finalizer orphan and foregroundDeletion cannot be both set"));
    assert_eq!(found.len(), 8);
    let meta = json!({"generateName": "a-"});
    assert_eq!(
        texts(&create(&meta, true, name::is_label_name, &path)),
        [
            "metadata.name: Required value: name or generateName is required",
            "metadata.namespace: Required value"
        ]
    );
}

#[test]
fn other_metadata() {
    let path = Path::new("metadata");
    let old = json!({"name": "a", "uid": "1", "generation": 2, "resourceVersion": "1",
        "deletionTimestamp": "t", "finalizers": ["a/b"]});
    let mut new = old.clone();
    assert_eq!(update(&new, &old, &path), []);
    new["uid"] = "2".into();
    new["generation"] = 1.into();
    new["finalizers"] = json!(["a/c", "a/b"]);
    assert_eq!(
        texts(&update(&new, &old, &path)),
        [
            "metadata.finalizers: Forbidden: no new finalizers can be added if the object is being deleted, found new finalizers []string{\"a/c\"}",
            "metadata.generation: Invalid value: 1: must not be decremented",
            "metadata.uid: Invalid value: \"2\": field is immutable",
        ]
    );
}

#[test]
fn annotations_are_bounded() {
    let path = Path::new("metadata.annotations");
    let long = "x".repeat(ANNOTATIONS);
    assert_eq!(annotations(&json!({"a": &long[1..]}), &path), []);
    assert_eq!(
        texts(&annotations(&json!({"a": long}), &path)),
        ["metadata.annotations: Too long: may not be more than 262144 bytes"]
    );
}
