//! Table columns of HorizontalPodAutoscaler (HPA) and Scale.

use serde_json::Value;

use super::column::Cell::{Int, Text, With};
use super::column::{AGE, NAME, Spec, integer, text};
use super::get::Get as _;

#[rustfmt::skip]
pub(super) const AUTOSCALER: &[Spec] = &[
    NAME,
    text("Reference", With(|it| it.at("spec.scaleTargetRef").slashed("kind", "name")), "The scale target."),
    text("Targets", With(metrics), "The current and target values of the metrics."),
    text("MinPods", With(min_replicas), "The minimum number of replicas."),
    text("MaxPods", Int("spec.maxReplicas"), "The maximum number of replicas."),
    text("Replicas", Int("status.currentReplicas"), "The current number of replicas."),
    AGE,
];

#[rustfmt::skip]
pub(super) const SCALE: &[Spec] = &[
    text("Name", Text("metadata.name"), "The name of the object that is scaled."),
    integer("Desired", Int("spec.replicas"), "The desired number of replicas."),
    integer("Available", Int("status.replicas"), "The current number of replicas."),
    AGE,
];

const UNKNOWN: &str = "<unknown>";

fn min_replicas(autoscaler: &Value) -> String {
    let least = autoscaler.at("spec.minReplicas").as_i64();
    least.map_or_else(|| "<unset>".into(), |it| it.to_string())
}

fn metrics(object: &Value) -> String {
    // `autoscaling/v1` has only CPU utilization.
    if let Some(target) = object.at("spec.targetCPUUtilizationPercentage").as_i64() {
        let current = object.at("status.currentCPUUtilizationPercentage").as_i64();
        let current = current.map_or_else(|| UNKNOWN.into(), |it| format!("{it}%"));
        return format!("cpu: {current}/{target}%");
    }
    let specs = object.list("spec.metrics");
    if specs.is_empty() {
        return "<none>".into();
    }
    let current = object.list("status.currentMetrics");
    let shown: Vec<String> = specs
        .iter()
        .take(2)
        .enumerate()
        .map(|(at, spec)| metric(spec, current.get(at)))
        .collect();
    let shown = shown.join(", ");
    match specs.len() {
        all @ 3.. => format!("{shown} + {} more...", all - 2),
        _ => shown,
    }
}

fn metric(spec: &Value, current: Option<&Value>) -> String {
    let (source, resource) = match spec.text("type") {
        "External" => ("external", false),
        "Pods" => ("pods", false),
        "Object" => ("object", false),
        "Resource" => ("resource", true),
        "ContainerResource" => ("containerResource", true),
        _ => return "<unknown type>".into(),
    };
    let target = spec.at(source).at("target");
    let current = current.map(|it| it.at(source));
    let current = current
        .filter(|it| !it.is_null())
        .map(|it| it.at("current"));
    let average = current.filter(|it| it.has("averageValue"));
    let quantity = |of: Option<&Value>, path: &str| {
        of.map_or_else(|| UNKNOWN.to_owned(), |it| it.quantity(path))
    };
    if source == "pods" {
        let desired = target.quantity("averageValue");
        return format!("{}/{desired}", quantity(current, "averageValue"));
    }
    if resource {
        let name = spec.at(source).text("name");
        if target.has("averageValue") {
            let desired = target.quantity("averageValue");
            return format!("{name}: {}/{desired}", quantity(current, "averageValue"));
        }
        let percent = |of: &Value| {
            of.at("averageUtilization")
                .as_i64()
                .map(|it| format!("{it}%"))
        };
        let desired = percent(target).unwrap_or_else(|| "<auto>".into());
        let current = current.and_then(percent).unwrap_or_else(|| UNKNOWN.into());
        return format!("{name}: {current}/{desired}");
    }
    if target.has("averageValue") {
        let desired = target.quantity("averageValue");
        return format!("{}/{desired} (avg)", quantity(average, "averageValue"));
    }
    let desired = target.quantity("value");
    format!("{}/{desired}", quantity(current, "value"))
}
