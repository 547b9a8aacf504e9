//! Pod Security labels on namespaces: rejects malformed labels, and warns of existing pods that violate a stricter
//! level.

use std::collections::{BTreeMap, HashSet};

use api::status::text::quote;
use serde_json::Value;

use super::PREFIX;
use super::checks::{reasons, violations};
use super::config::{Configured, MODES};
use super::policy::{Level, Policy, Rules};
use super::violation::Pod;
use crate::admission::plugin::Lookup;
use crate::admission::request::{Operation, Request};
use crate::admission::unstructured;
use crate::fault::{Result, Status};
use crate::object;

/// The maximum number of existing pods to evaluate. Kubernetes also stops after one second.
const MAX_PODS_CHECKED: usize = 3000;

pub(super) fn validate(
    config: &Configured,
    request: &Request<'_>,
    namespace: &Value,
    lookup: &dyn Lookup,
) -> Result<()> {
    let (new, errors) = config
        .defaults
        .with_labels(&namespace["metadata"]["labels"]);
    let (old, old_faults) = config
        .defaults
        .with_labels(&request.previous()["metadata"]["labels"]);
    let is_update = request.operation == Operation::Update;
    let is_unchanged = is_update && errors == old_faults;
    if !errors.is_empty() && !is_unchanged {
        let (group, kind, name) = (request.group, request.kind, request.name);
        return Err(Status::invalid(group, kind, name, &errors));
    }
    if is_update && !new.is_stricter(&old) {
        return Ok(());
    }
    let name = object::name(namespace);
    if config.exempts_namespace(name) {
        if !new.is_privileged() && new != config.defaults {
            request.warn(ignored_warning(namespace, new));
        }
    } else if is_update {
        let mut pods = lookup.list("", "pods", name);
        pods.retain(|pod| !config.exempts_runtime_class(pod));
        for warning in warnings(name, new.enforce, pods) {
            request.warn(warning);
        }
    }
    Ok(())
}

/// The warning that the labels of an exempt namespace have no effect.
fn ignored_warning(namespace: &Value, policy: Policy) -> String {
    let has_label =
        |name: &str| unstructured::label(namespace, &format!("{PREFIX}{name}")).is_some();
    let modes = MODES
        .into_iter()
        .zip([policy.enforce, policy.audit, policy.warn]);
    let labelled = modes.filter(|(mode, rules)| {
        rules.level != Level::Privileged
            && (has_label(mode) || has_label(&format!("{mode}-version")))
    });
    let labelled: Vec<String> = labelled
        .map(|(mode, rules)| format!("{mode}={rules}"))
        .collect();
    format!(
        "namespace {} is exempt from Pod Security, and the policy ({}) will be ignored",
        quote(object::name(namespace)),
        labelled.join(", ")
    )
}

/// Returns warnings for the namespace's pods that would violate the policy, grouping identical violations.
fn warnings(namespace: &str, rules: Rules, pods: Vec<Value>) -> Vec<String> {
    let total = pods.len();
    let mut pods = prioritized(pods);
    pods.truncate(MAX_PODS_CHECKED);
    let mut by_violation: BTreeMap<String, (String, usize)> = BTreeMap::new();
    for pod in &pods {
        let broken = violations(rules, Pod::of(pod));
        if broken.is_empty() {
            continue;
        }
        let name = object::name(pod);
        let (first, count) = by_violation.entry(reasons(&broken)).or_default();
        if *count == 0 || name < first.as_str() {
            name.clone_into(first);
        }
        *count += 1;
    }
    let mut warnings = Vec::new();
    if pods.len() < total {
        warnings.push(format!(
            "new PodSecurity enforce level only checked against the first {} of {total} existing pods",
            pods.len()
        ));
    }
    if !by_violation.is_empty() {
        warnings.push(format!(
            "existing pods in namespace {} violate the new PodSecurity enforce level {}",
            quote(namespace),
            quote(&rules.to_string())
        ));
    }
    let lines = by_violation
        .into_iter()
        .map(|(settings, (name, count))| match count {
            1 => format!("{name}: {settings}"),
            2 => format!("{name} (and 1 other pod): {settings}"),
            _ => format!("{name} (and {} other pods): {settings}", count - 1),
        });
    let mut lines: Vec<String> = lines.collect();
    lines.sort();
    warnings.extend(lines);
    warnings
}

/// One pod of each controller first, then the others.
fn prioritized(pods: Vec<Value>) -> Vec<Value> {
    let mut seen = HashSet::new();
    let is_first = |pod: &Value| {
        let mut owners = unstructured::items(&pod["metadata"]["ownerReferences"]).iter();
        let owner = owners.find(|owner| owner["controller"] == true);
        owner.is_none_or(|owner| seen.insert(unstructured::text(&owner["uid"]).to_owned()))
    };
    let (mut first, others): (Vec<Value>, Vec<Value>) = pods.into_iter().partition(is_first);
    first.extend(others);
    first
}
