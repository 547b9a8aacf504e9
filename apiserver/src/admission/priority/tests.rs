use serde_json::json;

use super::*;
use crate::admission::fixture::{Cluster, creates_pod, rejection, request_for};

fn class(name: &str, value: i64, is_default: bool, policy: &str) -> Value {
    json!({
        "metadata": {"name": name},
        "value": value,
        "globalDefault": is_default,
        "preemptionPolicy": policy,
    })
}

fn cluster(classes: &[Value]) -> Cluster {
    let add = |cluster: Cluster, class: &Value| cluster.with(GROUP, CLASSES, class.clone());
    classes.iter().fold(Cluster::default(), add)
}

fn filled(spec: Value, classes: &[Value]) -> Result<Value> {
    let pod = json!({"spec": spec});
    let mut admitted = creates_pod().admit(&Priority, pod, &cluster(classes))?;
    Ok(admitted["spec"].take())
}

#[test]
fn a_pod_has_the_priority_of_its_class() {
    let system = class(
        "system-node-critical",
        2_000_001_000,
        false,
        "PreemptLowerPriority",
    );
    let spec = json!({"priorityClassName": "system-node-critical"});
    let admitted = filled(spec, &[system]).unwrap();
    assert_eq!(admitted["priority"], 2_000_001_000);
    assert_eq!(admitted["preemptionPolicy"], "PreemptLowerPriority");
}

#[test]
fn of_several_defaults_the_lowest_is_taken() {
    let classes = [
        class("high", 9, true, "PreemptLowerPriority"),
        class("low", 5, true, "Never"),
        class("other", 1, false, "Never"),
    ];
    let admitted = filled(json!({}), &classes).unwrap();
    let expected = json!({"priorityClassName": "low", "priority": 5, "preemptionPolicy": "Never"});
    assert_eq!(admitted, expected);
    let admitted = filled(json!({}), &[]).unwrap();
    let expected = json!({"priority": 0, "preemptionPolicy": "PreemptLowerPriority"});
    assert_eq!(admitted, expected);
}

#[test]
fn rejects_pods_that_contradict_their_class() {
    let classes = [class("c", 5, false, "Never")];
    let text = |spec| rejection(filled(spec, &classes)).1;
    assert_eq!(
        text(json!({"priorityClassName": "x"})),
        "pods \"x\" is forbidden: no PriorityClass with name x was found"
    );
    assert_eq!(
        text(json!({"priorityClassName": "c", "priority": 7})),
        "pods \"x\" is forbidden: the integer value of priority (7) must not be provided in pod spec; \
         priority admission controller computed 5 from the given PriorityClass name"
    );
    assert_eq!(
        text(json!({"priorityClassName": "c", "preemptionPolicy": "PreemptLowerPriority"})),
        "pods \"x\" is forbidden: the string value of PreemptionPolicy (PreemptLowerPriority) must not be \
         provided in pod spec; priority admission controller computed Never from the given PriorityClass \
         name"
    );
}

#[test]
fn update_preserves_omitted_fields() {
    let old = json!({"spec": {"priority": 3, "preemptionPolicy": "Never"}});
    let request = request_for(Operation::Update, "", "pods", "Pod").over(old.clone());
    let admitted = request.admit(&Priority, json!({"spec": {}}), &cluster(&[]));
    assert_eq!(admitted.unwrap(), old);
}

#[test]
fn allows_only_one_global_default() {
    let existing = class("a", 5, true, "Never");
    let check = |operation, name| {
        let request = request_for(operation, GROUP, CLASSES, "PriorityClass").named(name);
        let new = class(name, 7, true, "Never");
        request.validate(&Priority, &new, &cluster(std::slice::from_ref(&existing)))
    };
    let expected = "priorityclasses.scheduling.k8s.io \"b\" is forbidden: PriorityClass a is already \
                    marked as default. Only one default can exist";
    assert_eq!(rejection(check(Operation::Create, "b")).1, expected);
    assert_eq!(rejection(check(Operation::Update, "b")).1, expected);
    assert!(check(Operation::Update, "a").is_ok());
}
