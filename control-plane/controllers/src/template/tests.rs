use serde_json::json;

use super::*;

fn template(label: &str, image: &str) -> PodTemplateSpec {
    serde_json::from_value(json!({
        "metadata": {"labels": {"a": "b", HASH: label}},
        "spec": {"containers": [{"name": "c", "image": image}]},
    }))
    .unwrap()
}

#[test]
fn the_hash_label_is_ignored() {
    assert!(is_same(&template("1", "i"), &template("2", "i")));
    assert!(!is_same(&template("1", "i"), &template("1", "j")));
    let plain = json!({"metadata": {"labels": {"a": "b"}, "annotations": {}},
                           "spec": {"containers": [{"name": "c", "image": "i"}]}});
    assert!(is_same(
        &template("1", "i"),
        &serde_json::from_value(plain).unwrap()
    ));
}

#[test]
fn hashes_are_encoded_as_in_kubernetes() {
    assert_eq!(encode("2166136261"), "65bb57b6b5");
    assert_eq!(hash(&"a", None), hash(&"a", None));
    assert_ne!(hash(&"a", None), hash(&"a", Some(1)));
}
