//! Table columns of Ingress, IngressClass, NetworkPolicy, ServiceCIDR and IPAddress.

use serde_json::Value;

use super::column::Cell::{GivenOr, Joined, Several, Text, With};
use super::column::{AGE, NAME, Spec, text};
use super::get::Get as _;
use super::{RowContext, labels, services};
use crate::status::full;

#[rustfmt::skip]
pub(super) const INGRESS: &[Spec] = &[
    NAME,
    text("Class", GivenOr("spec.ingressClassName", "<none>"), "The class whose controller serves the ingress."),
    text("Hosts", With(|it| hosts(it.list("spec.rules"))), "The host names that requests are for."),
    text("Address", With(services::balancer), "The addresses of the load balancer."),
    text("Ports", With(ports), "The ports that are open."),
    AGE,
];

#[rustfmt::skip]
pub(super) const INGRESS_CLASS: &[Spec] = &[
    NAME.showing(With(class_name)),
    text("Controller", Text("spec.controller"), "The controller that serves ingresses of the class."),
    text("Parameters", With(parameters), "The object that holds the controller's parameters."),
    AGE,
];

#[rustfmt::skip]
pub(super) const POLICY: &[Spec] = &[
    NAME,
    text("Pod-Selector", With(pod_selector), "The labels of pods that the policy is for."),
    AGE,
];

#[rustfmt::skip]
pub(super) const SERVICE_CIDR: &[Spec] = &[
    NAME,
    text("CIDRs", Joined("spec.cidrs"), "The CIDRs that cluster IPs are allocated from."),
    AGE,
];

#[rustfmt::skip]
pub(super) const IP_ADDRESS: &[Spec] = &[
    NAME,
    text("ParentRef", Several(parent_and_age), "The object that has the address."),
];

fn hosts(rules: &[Value]) -> String {
    let mut hosts = Vec::new();
    let mut more = false;
    for rule in rules {
        more |= hosts.len() == 3;
        let host = rule.text("host");
        if !more && !host.is_empty() {
            hosts.push(host);
        }
    }
    match (hosts.join(","), more) {
        (hosts, _) if hosts.is_empty() => "*".into(),
        (hosts, false) => hosts,
        // Kubernetes counts all rules here, those without a host, too.
        (hosts, true) => format!("{hosts} + {} more...", rules.len() - 3),
    }
}

fn ports(ingress: &Value) -> String {
    match ingress.list("spec.tls") {
        [] => "80".into(),
        _ => "80, 443".into(),
    }
}

fn class_name(class: &Value) -> String {
    let mut name = class.text("metadata.name").to_owned();
    if class.at("metadata.annotations")["ingressclass.kubernetes.io/is-default-class"] == "true" {
        name.push_str(" (default)");
    }
    name
}

fn parameters(class: &Value) -> String {
    let parameters = class.at("spec.parameters");
    let (kind, name) = (parameters.text("kind"), parameters.text("name"));
    match parameters.given("apiGroup") {
        _ if parameters.is_null() => "<none>".into(),
        Some(group) => format!("{kind}.{group}/{name}"),
        None => format!("{kind}/{name}"),
    }
}

fn pod_selector(policy: &Value) -> String {
    match policy.at("spec.podSelector") {
        Value::Null => "<none>".into(),
        selector => labels::selector(selector),
    }
}

/// Kubernetes gives an IPAddress' row an age, but describes no column for it.
fn parent_and_age(address: &Value, context: &RowContext<'_>, cells: &mut Vec<Value>) {
    let parent = address.at("spec.parentRef");
    let resource = full(parent.text("group"), parent.text("resource")).to_lowercase();
    let shown = match (parent.text("namespace"), parent.text("name")) {
        _ if parent.is_null() => "<none>".to_owned(),
        ("", name) => format!("{resource}/{name}"),
        (namespace, name) => format!("{resource}/{namespace}/{name}"),
    };
    cells.push(shown.into());
    AGE.push_cell(address, context, cells);
}
