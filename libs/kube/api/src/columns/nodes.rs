//! Table columns of Node, ComponentStatus, RuntimeClass, Lease and PriorityClass.

use std::collections::BTreeSet;

use serde_json::Value;

use super::column::Cell::{Int, Is, Text, TextOr, With};
use super::column::{AGE, NAME, Spec, boolean, integer, text};
use super::get::{Get as _, condition};

#[rustfmt::skip]
pub(super) const NODE: &[Spec] = &[
    NAME,
    text("Status", With(status), "Whether the node is ready and schedulable."),
    text("Roles", With(roles), "The roles of the node."),
    AGE,
    text("Version", Text("status.nodeInfo.kubeletVersion"), "The version of the node's kubelet."),
    text("Internal-IP", With(|it| address(it, "InternalIP")), "The node's address within the cluster.").wide(),
    text("External-IP", With(|it| address(it, "ExternalIP")), "The node's address from outside.").wide(),
    text("OS-Image", TextOr("status.nodeInfo.osImage", "<unknown>"), "The node's operating system.").wide(),
    text("Kernel-Version", With(kernel), "The version of the node's kernel.").wide(),
    text("Container-Runtime", TextOr("status.nodeInfo.containerRuntimeVersion", "<unknown>"), "The node's container runtime and its version.").wide(),
];

#[rustfmt::skip]
pub(super) const COMPONENT_STATUS: &[Spec] = &[
    NAME,
    text("Status", With(health), "Whether the component is healthy."),
    text("Message", With(|it| of_health_check(it, "message")), "The response to the health check."),
    text("Error", With(|it| of_health_check(it, "error")), "The error of the health check."),
];

#[rustfmt::skip]
pub(super) const RUNTIME_CLASS: &[Spec] = &[
    NAME,
    text("Handler", Text("handler"), "The name of the runtime handler."),
    AGE,
];

#[rustfmt::skip]
pub(super) const LEASE: &[Spec] = &[
    NAME,
    text("Holder", Text("spec.holderIdentity"), "The identity of the lease holder."),
    AGE,
];

#[rustfmt::skip]
pub(super) const PRIORITY_CLASS: &[Spec] = &[
    NAME,
    integer("Value", Int("value"), "The priority of pods of the class."),
    boolean("Global-Default", Is("globalDefault"), "Whether pods without a class are of this one."),
    AGE,
    text("PreemptionPolicy", Text("preemptionPolicy"), "Whether its pods may preempt others."),
];

fn status(node: &Value) -> String {
    // Of two conditions of one type the last one counts.
    let conditions = node.list("status.conditions");
    let ready = conditions.iter().rfind(|it| it.text("type") == "Ready");
    let status = match ready.map(|it| it.text("status")) {
        Some("True") => "Ready",
        Some(_) => "NotReady",
        None => "Unknown",
    };
    if node.is("spec.unschedulable") {
        format!("{status},SchedulingDisabled")
    } else {
        status.into()
    }
}

fn roles(node: &Value) -> String {
    let labels = node.at("metadata.labels").as_object().into_iter().flatten();
    let roles =
        labels.filter_map(
            |(key, value)| match key.strip_prefix("node-role.kubernetes.io/") {
                Some(role) => Some(role),
                None if key == "kubernetes.io/role" => value.as_str(),
                None => None,
            },
        );
    let roles: BTreeSet<&str> = roles.filter(|role| !role.is_empty()).collect();
    if roles.is_empty() {
        return "<none>".into();
    }
    roles.into_iter().collect::<Vec<_>>().join(",")
}

fn address(node: &Value, kind: &str) -> String {
    let found = condition(node.list("status.addresses"), kind);
    found.map_or("<none>", |it| it.text("address")).into()
}

fn kernel(node: &Value) -> String {
    let kernel = node.text_or("status.nodeInfo.kernelVersion", "<unknown>");
    match node.text("status.nodeInfo.architecture") {
        "" => kernel.into(),
        architecture => format!("{kernel} ({architecture})"),
    }
}

fn health(component: &Value) -> String {
    match condition(component.list("conditions"), "Healthy").map(|it| it.text("status")) {
        Some("True") => "Healthy".into(),
        Some(_) => "Unhealthy".into(),
        None => "Unknown".into(),
    }
}

fn of_health_check(component: &Value, field: &str) -> String {
    let healthy = condition(component.list("conditions"), "Healthy");
    healthy.map_or("", |it| it.text(field)).into()
}
