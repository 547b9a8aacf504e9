use serde_json::{Value, json};

use super::*;
use crate::status::field::Path;
use crate::validate::{Subject, create, meta, update, warning};

const POD: Subject<'_> = Subject {
    group: "",
    kind: "Pod",
    namespaced: true,
    part: "",
};

fn pod(spec: Value) -> Value {
    json!({"metadata": {"name": "a", "namespace": "b", "resourceVersion": "1"}, "spec": spec})
}

fn malformed_keys(count: usize) -> Value {
    Value::Object((0..count).map(|n| (format!("{n}!"), "".into())).collect())
}

#[test]
fn only_the_first_errors_are_reported() {
    let errors = create(POD, &pod(json!({"containers": vec![json!({}); 5000]})));
    assert_eq!(errors.len(), MAX_ERRORS);
    assert!(errors.iter().any(|it| it.path == "spec.containers[0].name"));

    let long = |n: usize| Error::invalid(&Path::new("a").index(n), "x".repeat(MAX_BYTES / 2), "");
    assert_eq!(reported((0..10).map(long).collect()).len(), 2);
}

#[test]
fn checks_stop_at_the_bound() {
    let (keys, path) = (malformed_keys(5000), Path::new("a"));
    assert_eq!(meta::labels(&keys, &path).len(), MAX_ERRORS);
    assert_eq!(meta::annotations(&keys, &path).len(), MAX_ERRORS);
}

#[test]
fn a_long_value_is_not_repeated_for_each_of_its_parts() {
    assert_eq!(meta::manager(&"\n".repeat(5000), &Path::new("a")).len(), 1);

    let owner =
        json!({"apiVersion": "v1", "kind": "A", "name": "a", "uid": "u", "controller": true});
    let metadata = json!({"name": "a", "ownerReferences": vec![owner; 500]});
    let errors = meta::create(&metadata, false, |_, _| Vec::new(), &Path::new("metadata"));
    assert_eq!(errors.len(), 10);
}

#[test]
fn stored_errors_do_not_hide_a_new_one_beyond_the_bound() {
    let of = Subject {
        kind: "ConfigMap",
        ..POD
    };
    let mut old = pod(Value::Null);
    old["data"] = malformed_keys(2 * MAX_ERRORS);
    let mut new = old.clone();
    new["data"]["z!"] = "".into();
    assert!(!update(of, &new, &old).is_empty());
}

#[test]
fn warnings_about_pairs_are_bounded() {
    let ports = vec![json!({"containerPort": 80, "protocol": "TCP"}); 500];
    let files = vec![json!({"key": "a", "path": "a"}); 500];
    for spec in [
        json!({"containers": [{"ports": ports}]}),
        json!({"volumes": [{"name": "a", "configMap": {"name": "a", "items": files}}]}),
    ] {
        let count = warning::warnings(POD, &pod(spec), &Value::Null).len();
        assert!((100..200).contains(&count), "{count}");
    }
}
