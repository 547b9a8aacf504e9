//! Warnings about the annotations of an Ingress that the built-in gateway does not apply.

use api::ingress::CONTROLLER;
use nginxcompat::Options;
use serde_json::Value;

use crate::admission::Lookup;

/// Each is a response header.
const WARNINGS_MAX: usize = 20;

/// One warning for each annotation that is not applied, if the Ingress is the built-in gateway's.
pub(super) fn warnings(ingress: &Value, namespace: &str, lookup: &dyn Lookup) -> Vec<String> {
    let annotations = ingress["metadata"]["annotations"].as_object();
    let Some(annotations) = annotations.filter(|_| is_for_gateway(ingress, lookup)) else {
        return Vec::new();
    };
    let pairs = annotations
        .iter()
        .filter_map(|(key, value)| Some((key.as_str(), value.as_str()?)));
    let (_, findings) = Options::parse(namespace, pairs);
    findings
        .iter()
        .take(WARNINGS_MAX)
        .map(ToString::to_string)
        .collect()
}

/// Whether its class, or the default class if it names none, has the built-in gateway as its controller.
fn is_for_gateway(ingress: &Value, lookup: &dyn Lookup) -> bool {
    let annotated = ingress["metadata"]["annotations"]["kubernetes.io/ingress.class"].as_str();
    let named = ingress["spec"]["ingressClassName"].as_str().or(annotated);
    let is_selected = |metadata: &Value| match named {
        Some(name) => metadata["name"] == name,
        None => metadata["annotations"]["ingressclass.kubernetes.io/is-default-class"] == "true",
    };
    let classes = lookup.list("networking.k8s.io", "ingressclasses", "");
    classes
        .iter()
        .any(|class| class["spec"]["controller"] == CONTROLLER && is_selected(&class["metadata"]))
}
