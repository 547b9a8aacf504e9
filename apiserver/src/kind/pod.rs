//! The Pod strategy: prepares new pods and their initial status, and handles the pod templates of workloads.

#[cfg(test)]
mod tests;

use api::validate::pod::{prepare, qos_class};
use serde_json::{Value, json};

use crate::registry::ServedResource;
use crate::request_context::RequestContext;
use crate::verb::deletion::time;

/// Prepares a new pod for storage.
pub fn prepare_create(ctx: &RequestContext, pod: &mut Value) {
    pod["status"] = first_status(pod, &time(ctx.now));
    prepare::create(pod)
        .into_iter()
        .for_each(|warning| ctx.warn(warning));
}

/// The status of a pod that has just been made.
fn first_status(pod: &Value, now: &str) -> Value {
    let mut status = json!({"phase": "Pending", "qosClass": qos_class(&pod["spec"])});
    let gates = pod["spec"]["schedulingGates"].as_array();
    if gates.is_some_and(|gates| !gates.is_empty()) {
        status["conditions"] = json!([{
            "type": "PodScheduled", "status": "False", "reason": "SchedulingGated",
            "message": "Scheduling is blocked due to non-empty scheduling gates",
            "lastProbeTime": null, "lastTransitionTime": now,
        }]);
    }
    status
}

/// Where the template of a kind lies.
pub(crate) fn template(group: &str, kind: &str) -> Option<&'static str> {
    match (group, kind) {
        ("", "PodTemplate") => Some("/template"),
        ("", "ReplicationController")
        | ("apps", "DaemonSet" | "Deployment" | "ReplicaSet" | "StatefulSet")
        | ("batch", "Job") => Some("/spec/template"),
        ("batch", "CronJob") => Some("/spec/jobTemplate/spec/template"),
        _ => None,
    }
}

/// Drops disabled fields from a pod template, unless the old object already used them.
pub fn close_template(endpoint: &ServedResource, object: &mut Value, old: &Value) {
    let Some(at) = template(&endpoint.group, &endpoint.kind) else {
        return;
    };
    if let Some(template) = object.pointer_mut(at) {
        prepare::close(template, old.pointer(at).unwrap_or(&Value::Null));
    }
}
