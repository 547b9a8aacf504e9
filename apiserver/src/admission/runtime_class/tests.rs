use serde_json::json;

use super::*;
use crate::admission::fixture::{Cluster, creates_pod, rejection};

fn cluster() -> Cluster {
    let class = json!({
        "metadata": {"name": "r"},
        "overhead": {"podFixed": {"cpu": "100m"}},
        "scheduling": {
            "nodeSelector": {"runs": "r"},
            "tolerations": [{"key": "a", "operator": "Exists"}, {"key": "b", "operator": "Exists"}],
        },
    });
    let plain = json!({"metadata": {"name": "plain"}});
    Cluster::default()
        .with("node.k8s.io", "runtimeclasses", class)
        .with("node.k8s.io", "runtimeclasses", plain)
}

fn filled(spec: Value) -> Result<Value> {
    let pod = json!({"spec": spec});
    let mut admitted = creates_pod().admit(&RuntimeClass, pod, &cluster())?;
    Ok(admitted["spec"].take())
}

#[test]
fn applies_overhead_and_scheduling_of_the_class() {
    let own = json!([
        {"key": "a", "operator": "Equal", "value": "1", "effect": "NoSchedule"},
        {"key": "c", "operator": "Exists"},
    ]);
    let spec = json!({"runtimeClassName": "r", "nodeSelector": {"x": "y"}, "tolerations": own});
    let admitted = filled(spec).unwrap();
    assert_eq!(admitted["overhead"], json!({"cpu": "100m"}));
    assert_eq!(admitted["nodeSelector"], json!({"x": "y", "runs": "r"}));
    let expected = json!([
        {"key": "c", "operator": "Exists"},
        {"key": "a", "operator": "Exists"},
        {"key": "b", "operator": "Exists"},
    ]);
    assert_eq!(admitted["tolerations"], expected);
}

#[test]
fn rejects_pods_that_conflict_with_the_class() {
    let text = |spec| rejection(filled(spec)).1;
    assert_eq!(
        text(json!({"runtimeClassName": "gone"})),
        "pods \"x\" is forbidden: pod rejected: RuntimeClass \"gone\" not found"
    );
    assert_eq!(
        text(json!({"runtimeClassName": "r", "nodeSelector": {"runs": "s"}})),
        "pods \"x\" is forbidden: conflict: runtimeClass.scheduling.nodeSelector[runs] = r; \
         pod.spec.nodeSelector[runs] = s"
    );
    assert_eq!(
        text(json!({"runtimeClassName": "r", "overhead": {"cpu": "1"}})),
        "pods \"x\" is forbidden: pod rejected: Pod's Overhead doesn't match RuntimeClass's defined \
         Overhead"
    );
    let same = json!({"runtimeClassName": "r", "overhead": {"cpu": "0.1"}});
    assert!(filled(same).is_ok());
}

#[test]
fn overhead_requires_a_runtime_class() {
    let check = |spec: Value| {
        let pod = json!({"spec": spec});
        creates_pod().validate(&RuntimeClass, &pod, &cluster())
    };
    let text = "pods \"x\" is forbidden: pod rejected: Pod Overhead set without corresponding \
                RuntimeClass defined Overhead";
    assert_eq!(rejection(check(json!({"overhead": {"cpu": "1"}}))).1, text);
    let plain = json!({"runtimeClassName": "plain", "overhead": {"cpu": "1"}});
    assert_eq!(rejection(check(plain)).1, text);
    assert!(check(json!({"runtimeClassName": "r", "overhead": {"cpu": "100m"}})).is_ok());
    assert!(check(json!({"runtimeClassName": "r"})).is_err());
    assert!(check(json!({})).is_ok());
}
