//! Warnings about an Ingress that the built-in gateway refuses to serve, because it asks for a protection.

use api::ingress::{CONTROLLER, Protection, protections};
use serde_json::Value;

use crate::admission::Lookup;

/// Each is a response header.
const WARNINGS_MAX: usize = 10;

/// One warning for each annotation that asks for a protection, if the Ingress is the built-in gateway's.
pub(super) fn warnings(ingress: &Value, lookup: &dyn Lookup) -> Vec<String> {
    let annotations = ingress["metadata"]["annotations"].as_object();
    let annotations = annotations.into_iter().flatten();
    let asked =
        protections(annotations.filter_map(|(key, value)| Some((key.as_str(), value.as_str()?))));
    if asked.is_empty() || !is_for_gateway(ingress, lookup) {
        return Vec::new();
    }
    let consequence = match asked.iter().all(|it| it.1 == Protection::HttpsOnly) {
        true => {
            "is not served over HTTP (403, no redirect), and over HTTPS only if spec.tls has a certificate"
        }
        false => "is not served",
    };
    let warning = |(key, protection): &(&str, Protection)| {
        format!(
            "annotation {key} is not enforced by Pintle: it asks for {protection}, so this Ingress {consequence}"
        )
    };
    asked.iter().take(WARNINGS_MAX).map(warning).collect()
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
