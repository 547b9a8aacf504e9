//! `PodSecurity` admission plugin: enforces the Pod Security Standards that a namespace's labels select (Kubernetes'
//! `pod-security-admission`). Without a [`config`], nothing is exempt and an unlabelled namespace is `privileged`.

mod baseline;
pub(super) mod checks;
mod config;
mod namespace;
pub(super) mod policy;
mod restricted;
mod violation;

use api::status::text::quote;
use serde_json::Value;

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use super::unstructured;
use crate::fault::{Result, Status};

pub(crate) use checks::violations;
pub(super) use config::Configured;
pub(crate) use policy::{Level, Policy, Rules};
pub(crate) use violation::Pod;

/// The plugin's name.
pub(crate) const NAME: &str = "PodSecurity";

const PREFIX: &str = "pod-security.kubernetes.io/";

/// Pod subresources that cannot change security settings.
const IGNORED: [&str; 8] = [
    "exec",
    "attach",
    "binding",
    "eviction",
    "log",
    "portforward",
    "proxy",
    "status",
];

/// The `PodSecurity` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PodSecurity;

impl Plugin for PodSecurity {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        matches!(operation, Operation::Create | Operation::Update)
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        lookup: &dyn Lookup,
    ) -> Result<()> {
        Configured::DEFAULT.validate(request, object, lookup)
    }
}

impl Plugin for Configured {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        PodSecurity.handles(operation)
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        lookup: &dyn Lookup,
    ) -> Result<()> {
        let Some(object) = object else {
            return Ok(());
        };
        if request.is_main_resource("", "namespaces") {
            return namespace::validate(self, request, object, lookup);
        }
        if request.is_of("", "pods") {
            return validate_pod(self, request, object, lookup);
        }
        if request.subresource.is_empty()
            && let Some(template) = template(request, object)
        {
            warn_of(self, request, template, lookup);
        }
        Ok(())
    }
}

/// Returns the pod template of a workload.
fn template<'a>(request: &Request<'_>, object: &'a Value) -> Option<&'a Value> {
    let template = match (request.group, request.resource) {
        ("", "podtemplates") => &object["template"],
        ("", "replicationcontrollers")
        | ("apps", "replicasets" | "deployments" | "statefulsets" | "daemonsets")
        | ("batch", "jobs") => &object["spec"]["template"],
        ("batch", "cronjobs") => &object["spec"]["jobTemplate"]["spec"]["template"],
        _ => return None,
    };
    Some(template).filter(|template| template.is_object())
}

fn annotate(request: &Request<'_>, key: &str, text: String) {
    let mut audit = request.notes.audit.lock();
    audit.insert(format!("{PREFIX}{key}"), text);
}

/// Returns whether a pod or pod template is exempt, and notes why for the audit log.
fn is_exempt(config: &Configured, request: &Request<'_>, pod: &Value) -> bool {
    let exemption = config.exemption(request, pod);
    exemption
        .inspect(|reason| annotate(request, "exempt", (*reason).to_owned()))
        .is_some()
}

fn validate_pod(
    config: &Configured,
    request: &Request<'_>,
    object: &Value,
    lookup: &dyn Lookup,
) -> Result<()> {
    if IGNORED.contains(&request.subresource) || is_exempt(config, request, object) {
        return Ok(());
    }
    let Some(namespace) = lookup.get_shared("", "namespaces", "", request.namespace) else {
        let name = quote(request.namespace);
        return Err(Status::internal(format!(
            "failed to lookup namespace {name}"
        )));
    };
    let (policy, errors) = config
        .defaults
        .with_labels(&namespace["metadata"]["labels"]);
    if errors.is_empty() && policy.is_privileged() {
        annotate(request, "enforce-policy", Rules::PRIVILEGED.to_string());
        return Ok(());
    }
    let is_update = request.operation == Operation::Update;
    if is_update && !is_significant(object, request.previous()) {
        return Ok(());
    }
    let pod = Pod::of(object);
    annotate_errors(request, &errors);
    annotate(request, "enforce-policy", policy.enforce.to_string());
    let broken = violations(policy.enforce, pod);
    if !broken.is_empty() {
        annotate_violations(request, policy.audit, pod);
        let why = format!(
            "violates PodSecurity {}: {}",
            quote(&policy.enforce.to_string()),
            checks::details(&broken)
        );
        let (group, resource) = (request.group, request.resource);
        return Err(Status::forbidden(group, resource, request.name, why));
    }
    annotate_violations(request, policy.audit, pod);
    warn(request, policy.warn, pod);
    Ok(())
}

/// Warns the client that a workload's pods would violate the policy. The workload itself is not rejected.
fn warn_of(config: &Configured, request: &Request<'_>, template: &Value, lookup: &dyn Lookup) {
    if is_exempt(config, request, template) {
        return;
    }
    let Some(namespace) = lookup.get_shared("", "namespaces", "", request.namespace) else {
        let name = request.namespace;
        let missing = Status::not_found("", "namespaces", name);
        let text = format!("failed to lookup namespace {}: {missing}", quote(name));
        return annotate(request, "error", text);
    };
    let (policy, errors) = config
        .defaults
        .with_labels(&namespace["metadata"]["labels"]);
    let is_silent =
        policy.warn.level == Level::Privileged && policy.audit.level == Level::Privileged;
    if errors.is_empty() && is_silent {
        return;
    }
    let pod = Pod::of(template);
    annotate_errors(request, &errors);
    annotate_violations(request, policy.audit, pod);
    warn(request, policy.warn, pod);
}

fn annotate_errors(request: &Request<'_>, errors: &[api::status::field::Error]) {
    if let Some(messages) = api::status::field::aggregate(errors) {
        annotate(
            request,
            "error",
            format!("Failed to parse policy: {messages}"),
        );
    }
}

fn violation_message(rules: Rules, pod: Pod<'_>) -> Option<String> {
    let broken = violations(rules, pod);
    (!broken.is_empty()).then(|| {
        let rules = quote(&rules.to_string());
        format!(
            "would violate PodSecurity {rules}: {}",
            checks::details(&broken)
        )
    })
}

fn annotate_violations(request: &Request<'_>, rules: Rules, pod: Pod<'_>) {
    if let Some(text) = violation_message(rules, pod) {
        annotate(request, "audit-violations", text);
    }
}

fn warn(request: &Request<'_>, rules: Rules, pod: Pod<'_>) {
    if let Some(text) = violation_message(rules, pod) {
        request.warn(text);
    }
}

/// Whether a pod update changes containers or images, and so must be evaluated again.
fn is_significant(new: &Value, old: &Value) -> bool {
    let images = |pod: &Value, field: &str| -> Vec<String> {
        let all = unstructured::items(&pod["spec"][field]).iter();
        all.map(|it| unstructured::text(&it["image"]).to_owned())
            .collect()
    };
    let differs = |field: &str| images(new, field) != images(old, field);
    let is_known = |container: &Value| {
        let mut all = unstructured::items(&old["spec"]["ephemeralContainers"]).iter();
        let found = all.find(|it| it["name"] == container["name"]);
        found.is_some_and(|it| {
            unstructured::text(&it["image"]) == unstructured::text(&container["image"])
        })
    };
    differs("containers")
        || differs("initContainers")
        || !unstructured::items(&new["spec"]["ephemeralContainers"])
            .iter()
            .all(is_known)
}

#[cfg(test)]
mod tests;
