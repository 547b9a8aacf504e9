//! HorizontalPodAutoscaler (HPA) validation.

use std::borrow::Cow;

use serde_json::Value;

use super::amounts::{self, amount};
use super::meta::{invalid_each, not_negative};
use super::name;
use crate::status::field::{Error, Path};
use crate::unstructured::{int, is_set, items, text};
use crate::versions;

const SPEC: Path<'static> = Path::new("spec");
/// The maximum policy period and stabilization window, in seconds.
const SECONDS_MAX: (i64, i64) = (1800, 3600);
/// Kinds of metrics and the fields that they are described in, in Kubernetes' order.
const SOURCES: [(&str, &str); 5] = [
    ("Object", "object"),
    ("External", "external"),
    ("Pods", "pods"),
    ("Resource", "resource"),
    ("ContainerResource", "containerResource"),
];

/// Validates a HorizontalPodAutoscaler as `autoscaling/v2`; `old` is null on create.
///
/// Either object may be `autoscaling/v1`.
pub(super) fn check(object: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let (object, old) = (&newest(object), &newest(old));
    let (spec, before) = (&object["spec"], &old["spec"]);
    let (min, max) = (&spec["minReplicas"], int(&spec["maxReplicas"]));
    let at = SPEC.child("maxReplicas");
    if is_set(min) && max < int(min) {
        let detail = "must be greater than or equal to `minReplicas`";
        errors.push(Error::invalid(&at, max, detail));
    }
    let (target, was) = (&spec["scaleTargetRef"], &before["scaleTargetRef"]);
    let is_same = is_set(was)
        && ["apiVersion", "kind"]
            .iter()
            .all(|field| text(&target[*field]) == text(&was[*field]));
    let rule = if is_same {
        Version::Any
    } else if target["kind"] == "ReplicationController" {
        Version::AnyGroup
    } else {
        Version::Group
    };
    reference(target, rule, &SPEC.child("scaleTargetRef"), &mut errors);
    metrics(spec, before, &mut errors);
    let path = SPEC.child("behavior");
    for field in ["scaleUp", "scaleDown"] {
        rules(&spec["behavior"][field], &path.child(field), &mut errors);
    }
    let detail = "must be greater than or equal to";
    if int(min) < 0 {
        errors.push(Error::invalid(
            &SPEC.child("minReplicas"),
            int(min),
            format!("{detail} 0"),
        ));
    }
    match max {
        // Kubernetes has a different message on create.
        0 if int(&before["maxReplicas"]) == 0 && is_set(before) => {
            errors.push(Error::required(&at, "must be set and greater than 0"));
        }
        0 => errors.push(Error::required(&at, "")),
        1.. => {}
        _ => errors.push(Error::invalid(&at, max, format!("{detail} 1"))),
    }
    errors
}

fn newest(object: &Value) -> Cow<'_, Value> {
    let mut newer = Cow::Borrowed(object);
    if object["apiVersion"] == "autoscaling/v1" {
        // Decoding has already rejected mistyped values.
        let _ = versions::convert(newer.to_mut(), "autoscaling/v2");
    }
    newer
}

pub(super) fn status(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let (status, path) = (&object["status"], Path::new("status"));
    let at = path.child("conditions");
    for (index, condition) in items(&status["conditions"]).iter().enumerate() {
        let at = at.index(index);
        not_negative(
            &condition["observedGeneration"],
            &at.child("observedGeneration"),
            &mut errors,
        );
    }
    for field in ["currentReplicas", "desiredReplicas"] {
        not_negative(&status[field], &path.child(field), &mut errors);
    }
    errors
}

/// The constraint on the `apiVersion` of an object reference.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Version {
    /// `apiVersion` is not checked.
    Any,
    /// `apiVersion` must be well formed.
    AnyGroup,
    /// `apiVersion` must also name a group.
    Group,
}

impl Version {
    fn violation(self, version: &str) -> Option<String> {
        let parts = version.split('/').count();
        match self {
            Self::Any => None,
            _ if parts > 2 => Some(format!("unexpected GroupVersion string: {version}")),
            Self::Group if parts < 2 || version.starts_with('/') => {
                Some("apiVersion must specify API group".to_owned())
            }
            _ => None,
        }
    }
}

fn reference(of: &Value, rule: Version, path: &Path<'_>, errors: &mut Vec<Error>) {
    for field in ["kind", "name"] {
        let (value, at) = (text(&of[field]), path.child(field));
        if value.is_empty() {
            errors.push(Error::required(&at, ""));
        } else {
            errors.extend(invalid_each(name::path_segment(value, false), &at, value));
        }
    }
    let version = text(&of["apiVersion"]);
    let violation = rule.violation(version);
    errors
        .extend(violation.map(|detail| Error::invalid(&path.child("apiVersion"), version, detail)));
}

fn metrics(spec: &Value, before: &Value, errors: &mut Vec<Error>) {
    let path = SPEC.child("metrics");
    let had_invalid = items(&before["metrics"]).iter().any(|metric| {
        let version = text(&metric["object"]["describedObject"]["apiVersion"]);
        metric["type"] == "Object" && Version::AnyGroup.violation(version).is_some()
    });
    let rule = if had_invalid {
        Version::Any
    } else {
        Version::AnyGroup
    };
    let all = items(&spec["metrics"]);
    for (at, metric) in all.iter().enumerate() {
        one(metric, rule, &path.index(at), errors);
    }
    let from_outside = |metric: &Value| matches!(text(&metric["type"]), "Object" | "External");
    if spec["minReplicas"] == 0 && !all.iter().any(from_outside) {
        let detail = "must specify at least one Object or External metric to support scaling to zero replicas";
        errors.push(Error::forbidden(&path, detail));
    }
}

fn one(metric: &Value, rule: Version, path: &Path<'_>, errors: &mut Vec<Error>) {
    let known = [
        "ContainerResource",
        "External",
        "Object",
        "Pods",
        "Resource",
    ];
    let (kind, at) = (text(&metric["type"]), path.child("type"));
    if kind.is_empty() {
        errors.push(Error::required(&at, "must specify a metric source type"));
    }
    if !known.contains(&kind) {
        errors.push(Error::not_supported(&at, kind, known));
    }
    let given: Vec<&str> = SOURCES
        .iter()
        .map(|(_, field)| *field)
        .filter(|field| is_set(&metric[*field]))
        .collect();
    if let [first, ..] = given.as_slice() {
        source(&metric[*first], first, rule, &path.child(first), errors);
    }
    let expected = SOURCES
        .iter()
        .find(|(own, _)| *own == kind)
        .map(|(_, field)| *field);
    match expected {
        Some(field) if !given.contains(&field) => {
            let detail = "must populate information for the given metric source";
            errors.push(Error::required(&path.child(field), detail));
        }
        Some(_) => {}
        None => errors.push(Error::not_supported(&at, kind, known)),
    }
    if given.len() != 1 {
        let others = given.iter().filter(|field| Some(**field) != expected);
        let detail = "must populate the given metric source only";
        errors.extend(others.map(|field| Error::forbidden(&path.child(field), detail)));
    }
}

fn source(source: &Value, kind: &str, rule: Version, path: &Path<'_>, errors: &mut Vec<Error>) {
    if kind == "object" {
        reference(
            &source["describedObject"],
            rule,
            &path.child("describedObject"),
            errors,
        );
    }
    let has = |field: &str| is_set(&source["target"][field]);
    let (name, at) = (text(&source["name"]), path.child("name"));
    match kind {
        "resource" | "containerResource" if name.is_empty() => {
            errors.push(Error::required(&at, "must specify a resource name"));
        }
        "containerResource" => errors.extend(amounts::of_container(name, &at)),
        "resource" => {}
        _ => {
            let (metric, at) = (text(&source["metric"]["name"]), path.child("metric.name"));
            if metric.is_empty() {
                errors.push(Error::required(&at, "must specify a metric name"));
            } else {
                errors.extend(invalid_each(name::path_segment(metric, false), &at, metric));
            }
        }
    }
    if kind == "containerResource" {
        let (container, at) = (text(&source["container"]), path.child("container"));
        if container.is_empty() {
            errors.push(Error::required(&at, "must specify a container"));
        } else {
            errors.extend(invalid_each(name::label(container), &at, container));
        }
    }
    let path = path.child("target");
    target(&source["target"], &path, errors);
    let missing = match kind {
        "object" if !has("value") && !has("averageValue") => Some((
            "averageValue",
            "must set either a target value or averageValue",
        )),
        "external" if !has("value") && !has("averageValue") => Some((
            "averageValue",
            "must set either a target value for metric or a per-pod target",
        )),
        "pods" if !has("averageValue") => Some((
            "averageValue",
            "must specify a positive target averageValue",
        )),
        "resource" | "containerResource" if !has("averageUtilization") && !has("averageValue") => {
            Some((
                "averageUtilization",
                "must set either a target raw value or a target utilization",
            ))
        }
        _ => None,
    };
    errors.extend(missing.map(|(field, detail)| Error::required(&path.child(field), detail)));
    let twice = match kind {
        "external" if has("value") && has("averageValue") => Some((
            "value",
            "may not set both a target value for metric and a per-pod target",
        )),
        "resource" | "containerResource" if has("averageUtilization") && has("averageValue") => {
            Some((
                "averageValue",
                "may not set both a target raw value and a target utilization",
            ))
        }
        _ => None,
    };
    errors.extend(twice.map(|(field, detail)| Error::forbidden(&path.child(field), detail)));
}

fn target(target: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (kind, at) = (text(&target["type"]), path.child("type"));
    if kind.is_empty() {
        errors.push(Error::required(&at, "must specify a metric target type"));
    }
    if !matches!(kind, "Utilization" | "Value" | "AverageValue") {
        let detail = "must be either Utilization, Value, or AverageValue";
        errors.push(Error::invalid(&at, kind, detail));
    }
    for field in ["value", "averageValue"] {
        let value = &target[field];
        if is_set(value) && !amount(value).sign().is_gt() {
            errors.push(Error::invalid(
                &path.child(field),
                text(value),
                "must be positive",
            ));
        }
    }
    let share = &target["averageUtilization"];
    if is_set(share) && int(share) < 1 {
        let at = path.child("averageUtilization");
        errors.push(Error::invalid(&at, int(share), "must be greater than 0"));
    }
}

fn rules(rules: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if !is_set(rules) {
        return;
    }
    let (window, at) = (
        int(&rules["stabilizationWindowSeconds"]),
        path.child("stabilizationWindowSeconds"),
    );
    if window < 0 {
        errors.push(Error::invalid(
            &at,
            window,
            "must be greater than or equal to zero",
        ));
    } else if window > SECONDS_MAX.1 {
        let detail = format!("must be less than or equal to {}", SECONDS_MAX.1);
        errors.push(Error::invalid(&at, window, detail));
    }
    let known = ["Disabled", "Max", "Min"];
    if is_set(&rules["selectPolicy"]) && !known.contains(&text(&rules["selectPolicy"])) {
        let at = path.child("selectPolicy");
        errors.push(Error::not_supported(
            &at,
            text(&rules["selectPolicy"]),
            known,
        ));
    }
    let (list, at) = (items(&rules["policies"]), path.child("policies"));
    if list.is_empty() {
        errors.push(Error::required(&at, "must specify at least one Policy"));
    }
    for (index, policy) in list.iter().enumerate() {
        let at = at.index(index);
        let (kind, known) = (text(&policy["type"]), ["Percent", "Pods"]);
        if !known.contains(&kind) {
            errors.push(Error::not_supported(&at.child("type"), kind, known));
        }
        for field in ["value", "periodSeconds"] {
            if int(&policy[field]) <= 0 {
                errors.push(Error::invalid(
                    &at.child(field),
                    int(&policy[field]),
                    "must be greater than zero",
                ));
            }
        }
        if int(&policy["periodSeconds"]) > SECONDS_MAX.0 {
            let detail = format!("must be less than or equal to {}", SECONDS_MAX.0);
            errors.push(Error::invalid(
                &at.child("periodSeconds"),
                int(&policy["periodSeconds"]),
                detail,
            ));
        }
    }
    let tolerance = &rules["tolerance"];
    if amount(tolerance).sign().is_lt() {
        let detail = "must be greater than or equal to 0";
        errors.push(Error::invalid(
            &path.child("tolerance"),
            text(tolerance),
            detail,
        ));
    }
}
