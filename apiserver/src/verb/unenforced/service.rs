//! Warnings about a Service's annotations and labels that are addressed to other load balancers and ingress controllers.
//!
//! Each speaks of the built-in part, so that it stays true in a cluster that has replaced that part.

use api::balancer;
use api::ingress::{CONTROLLER, is_controller_annotation, service_protection};
use serde_json::Value;

use super::{NETWORKING, strings};
use crate::admission::Lookup;

const TOLERATE_UNREADY: &str = "service.alpha.kubernetes.io/tolerate-unready-endpoints";
/// Google's ingress controller takes a Service's login and firewall from the object that this names.
const BACKEND_CONFIG: &str = "cloud.google.com/backend-config";
/// Users set the first, and the gateway the others.
const OWN: [&str; 3] = [
    "pintle.io/load-balancer-ips",
    "pintle.io/entry-point",
    nginxcompat::permissions::PORT_OWNERS,
];

const CLOSED: &str = "it keeps clients out, so the built-in load balancer gives this Service no address; replace it with spec.loadBalancerSourceRanges";
const NOT_READ: &str = "the built-in load balancer does not read it";
const NOT_PROXIED: &str =
    "the built-in gateway does not read it on a Service; annotate the Ingress";
const UNPUBLISHED: &str = "it restricts access, so the built-in gateway sends this Service no requests; protect the Ingress instead, and remove it";
const UNKNOWN: &str = "Pintle has no such annotation for a Service";
const ONLY_FLOATING: &str = "the source ranges cover only this Service's floating addresses; the gateway also answers at the servers' own, so limit those in their firewall, or use the annotation nginx.ingress.kubernetes.io/whitelist-source-range on each Ingress";
const OBSOLETE: &str = "it is obsolete; set spec.publishNotReadyAddresses";

pub(super) fn warnings(service: &Value, lookup: &dyn Lookup) -> Vec<String> {
    let (metadata, spec) = (&service["metadata"], &service["spec"]);
    let is_balanced = spec["type"] == "LoadBalancer";
    let has_only_own_classes = || {
        let classes = lookup.list(NETWORKING, "ingressclasses", "");
        classes
            .iter()
            .all(|it| it["spec"]["controller"] == CONTROLLER)
    };
    let protection = service_protection(strings(&metadata["annotations"]));
    let annotations = strings(&metadata["annotations"]).filter_map(|(key, value)| {
        let consequence = if is_balanced && balancer::closes_service(key, value) {
            CLOSED
        } else if protection == Some(key) && has_only_own_classes() {
            UNPUBLISHED
        } else if (is_controller_annotation(key) || key.ends_with(BACKEND_CONFIG))
            && has_only_own_classes()
        {
            NOT_PROXIED
        } else if is_balanced && balancer::is_unsupported(key, value) {
            NOT_READ
        } else if key == TOLERATE_UNREADY
            && value == "true"
            && spec["publishNotReadyAddresses"] != true
        {
            OBSOLETE
        } else if key.starts_with("pintle.io/") && !OWN.contains(&key) {
            UNKNOWN
        } else {
            return None;
        };
        Some(format!(
            "annotation {key} is not enforced by Pintle: {consequence}"
        ))
    });
    // k3s chooses a Service's nodes by a label.
    let labels = strings(&metadata["labels"])
        .filter(|(key, value)| is_balanced && balancer::is_unsupported(key, value))
        .map(|(key, _)| format!("label {key} is not enforced by Pintle: {NOT_READ}"));
    let is_of_servers =
        metadata["namespace"] == "kube-system" && metadata["name"] == super::gateway::NAME;
    let has_ranges = spec["loadBalancerSourceRanges"][0].is_string()
        || metadata["annotations"][balancer::SOURCE_RANGES].is_string();
    let ranges = (is_of_servers && has_ranges).then(|| ONLY_FLOATING.to_owned());
    annotations.chain(labels).chain(ranges).collect()
}
