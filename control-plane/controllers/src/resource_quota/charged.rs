//! Reduces an object to the fields that [`api::quota`] reads. Replicas are then equal, and share one copy.

use api::quota::Evaluator;
use kube::api::DynamicObject;
use serde_json::{Value, json};

const POD_SPEC: &[&str] = &[
    "activeDeadlineSeconds",
    "affinity",
    "containers",
    "initContainers",
    "overhead",
    "priorityClassName",
    "resources",
];
const POD_STATUS: &[&str] = &[
    "allocatedResources",
    "conditions",
    "containerStatuses",
    "initContainerStatuses",
    "phase",
    "qosClass",
    "resources",
];
/// Of a container, or of its status.
const CONTAINER: &[&str] = &["allocatedResources", "name", "resources", "restartPolicy"];

pub(super) fn fields(evaluator: &Evaluator, mut object: DynamicObject) -> Value {
    let mut take = |name| {
        object
            .data
            .get_mut(name)
            .map(Value::take)
            .unwrap_or_default()
    };
    let (mut spec, mut status) = (take("spec"), take("status"));
    let mut metadata = object.metadata;
    if *evaluator == Evaluator::Pods {
        metadata.annotations = None;
        reduce_pod(&mut spec, &mut status);
    }
    let owners = metadata
        .owner_references
        .filter(|_| *evaluator == Evaluator::DeviceClaims);
    json!({
        "metadata": {
            "annotations": metadata.annotations,
            "ownerReferences": owners,
            "deletionTimestamp": metadata.deletion_timestamp,
            "deletionGracePeriodSeconds": metadata.deletion_grace_period_seconds,
        },
        "spec": spec,
        "status": status,
    })
}

fn reduce_pod(spec: &mut Value, status: &mut Value) {
    keep(spec, POD_SPEC);
    keep(status, POD_STATUS);
    if let Some(affinity) = spec.get_mut("affinity") {
        keep(affinity, &["podAffinity", "podAntiAffinity"]);
    }
    if let Some(Value::Array(conditions)) = status.get_mut("conditions") {
        conditions.retain(|it| it["type"] == "PodResizePending");
    }
    for (parent, lists) in [
        (spec, ["containers", "initContainers"]),
        (status, ["containerStatuses", "initContainerStatuses"]),
    ] {
        for list in lists {
            let containers = parent.get_mut(list).and_then(Value::as_array_mut);
            for container in containers.into_iter().flatten() {
                keep(container, CONTAINER);
            }
        }
    }
}

fn keep(object: &mut Value, fields: &[&str]) {
    if let Value::Object(members) = object {
        members.retain(|name, _| fields.contains(&name.as_str()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod(name: &str) -> Value {
        let requests = |cpu| json!({"requests": {"cpu": cpu}});
        json!({
            "metadata": {"name": name, "annotations": {"a": name}},
            "spec": {
                "nodeName": name, "activeDeadlineSeconds": 1, "priorityClassName": "p", "overhead": {"cpu": "1"},
                "affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"namespaces": ["n"]}]}},
                "initContainers": [{"name": "s", "restartPolicy": "Always", "resources": requests("2")}],
                "containers": [{"name": "c", "args": [name], "resources": requests("16")}],
            },
            "status": {
                "podIP": name, "qosClass": "Burstable",
                "conditions": [{"type": "Ready", "message": name}, {"type": "PodResizePending", "reason": "Infeasible"}],
                "containerStatuses": [{"name": "c", "containerID": name, "resources": requests("4")}],
                "initContainerStatuses": [{"name": "s", "resources": requests("2")}],
            },
        })
    }

    #[test]
    fn reduced_replicas_are_equal_and_charged_like_whole_pods() {
        let reduced = |name| fields(&Evaluator::Pods, serde_json::from_value(pod(name)).unwrap());
        assert_eq!(reduced("a"), reduced("b"));
        let scopes = [
            "Terminating",
            "NotBestEffort",
            "PriorityClass",
            "CrossNamespacePodAffinity",
        ];
        let quota = json!({"spec": {"hard": {"cpu": "100"}, "scopes": scopes}});
        for pod in [pod("a"), reduced("a")] {
            let status =
                api::quota::status(&quota, |_| Some(vec![&pod]), jiff::Timestamp::UNIX_EPOCH);
            assert_eq!(status["used"]["cpu"], "7");
        }
    }
}
