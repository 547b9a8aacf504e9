//! Strategies of Pod and PodTemplate.

#[cfg(test)]
mod tests;

use api::unstructured::{items, text};
use api::validate::pod::{prepare, qos_class};
use serde_json::{Value, json};

use super::deletion::Deletion;
use super::strategy::{SPEC, Strategy, Subresource, items_mut, restore, restore_if_unset};
use crate::object;
use crate::request_context::RequestContext;

/// What `resize` and `ephemeralcontainers` cannot change, besides most of the spec.
const STATUS_AND_METADATA: &[&str] = &[
    "/status",
    "/metadata/annotations",
    "/metadata/deletionTimestamp",
    "/metadata/finalizers",
    "/metadata/labels",
    "/metadata/ownerReferences",
];

pub(super) const POD: Strategy = Strategy {
    generation: SPEC,
    has_independent_spec: true,
    disabled: &[
        &["/status/nodeAllocatableResourceClaimStatuses"],
        &["/status/volumeHealth"],
    ],
    prepare_create,
    prepare_update: |_, new, old| prepare::update(new, old),
    subresources: &[
        Subresource {
            name: "status",
            preserved: &[
                "/spec",
                "/metadata/deletionTimestamp",
                "/metadata/ownerReferences",
            ],
            reset_fields: &[
                "spec",
                "metadata.deletionTimestamp",
                "metadata.ownerReferences",
            ],
            prepare: |_, new, old| keep_omitted_status(new, old),
        },
        Subresource {
            name: "ephemeralcontainers",
            preserved: STATUS_AND_METADATA,
            reset_fields: &[],
            prepare: |_, new, old| keep_only_ephemeral_containers(new, old),
        },
        Subresource {
            name: "resize",
            preserved: STATUS_AND_METADATA,
            reset_fields: &[],
            prepare: |_, new, old| prepare::resize(new, old),
        },
    ],
    deletion: Deletion {
        grace_period: Some(grace_period),
        ..Deletion::RETURNS_OBJECT
    },
    ..Strategy::DEFAULT
};

pub(super) const POD_TEMPLATE: Strategy = Strategy {
    generation: Some(&["/template"]),
    pod_template: Some("/template"),
    deletion: Deletion::RETURNS_OBJECT,
    ..Strategy::DEFAULT
};

/// Prepares a new pod for storage.
pub(crate) fn prepare_create(ctx: &RequestContext, pod: &mut Value) {
    for warning in prepare::create(pod) {
        ctx.warn(warning);
    }
    pod["status"] = first_status(pod, &object::time(ctx.now));
}

/// Returns the path of a kind's pod template.
pub(crate) fn template(group: &str, kind: &str) -> Option<&'static str> {
    super::builtin(group, kind)?.pod_template
}

/// Whether all containers of a pod have terminated for good.
pub(crate) fn is_terminal(pod: &Value) -> bool {
    matches!(text(&pod["status"]["phase"]), "Failed" | "Succeeded")
}

/// The status of a new pod.
fn first_status(pod: &Value, now: &str) -> Value {
    let mut status = json!({"phase": "Pending", "qosClass": qos_class(&pod["spec"])});
    if !items(&pod["spec"]["schedulingGates"]).is_empty() {
        status["conditions"] = json!([{
            "type": "PodScheduled", "status": "False", "reason": "SchedulingGated",
            "message": "Scheduling is blocked due to non-empty scheduling gates",
            "lastProbeTime": null, "lastTransitionTime": now,
        }]);
    }
    status
}

/// Keeps the status fields that older kubelets do not know and leave out.
fn keep_omitted_status(new: &mut Value, old: &Value) {
    for path in [
        "/status/extendedResourceClaimStatus",
        "/status/observedGeneration",
        "/status/qosClass",
        "/status/resourceClaimStatuses",
    ] {
        restore_if_unset(new, old, path);
    }
    // A type may occur more than once; conditions of one type are paired in order.
    let mut stored: Vec<&Value> = items(&old["status"]["conditions"]).iter().collect();
    for condition in items_mut(new, "/status/conditions") {
        if let Some(at) = stored.iter().position(|it| it["type"] == condition["type"]) {
            restore_if_unset(condition, stored.remove(at), "/observedGeneration");
        }
    }
}

fn keep_only_ephemeral_containers(new: &mut Value, old: &Value) {
    let sent = std::mem::replace(&mut new["spec"], old["spec"].clone());
    restore(&mut new["spec"], &sent, "/ephemeralContainers");
    prepare::drop_disabled_fields(new, old);
}

/// A pod that runs nowhere has nothing to wait for.
fn grace_period(pod: &Value, requested: Option<i64>) -> i64 {
    if text(&pod["spec"]["nodeName"]).is_empty() || is_terminal(pod) {
        return 0;
    }
    let period = requested.or(pod["spec"]["terminationGracePeriodSeconds"].as_i64());
    match period.unwrap_or(0) {
        ..0 => 1,
        period => period,
    }
}
