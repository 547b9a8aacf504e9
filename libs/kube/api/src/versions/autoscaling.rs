//! HorizontalPodAutoscaler (HPA) conversion between v1 and v2. Fields that v1 lacks are kept in annotations.

use serde_json::{Map, Value, json};

use super::{behavior, metric};

/// The annotations that hold the rest of a version 2 object.
const METRICS: &str = "autoscaling.alpha.kubernetes.io/metrics";
const CURRENT: &str = "autoscaling.alpha.kubernetes.io/current-metrics";
const BEHAVIOR: &str = "autoscaling.alpha.kubernetes.io/behavior";
const CONDITIONS: &str = "autoscaling.alpha.kubernetes.io/conditions";

/// The default target CPU utilization, in percent.
const DEFAULT_CPU: u32 = 80;

/// Converts to `autoscaling/v1`.
pub(super) fn to_v1(object: &mut Value) {
    drop_annotations(object);
    let spec = take(object, "spec");
    let status = take(object, "status");
    let metrics = list(&spec, "metrics");
    let conditions = list(&status, "conditions");
    let current = list(&status, "currentMetrics");
    let others: Vec<Value> = metrics
        .iter()
        .filter(|metric| cpu(metric, "target").is_none())
        .map(|metric| metric::to_v1(metric, "target"))
        .collect();
    if !others.is_empty() {
        annotate(object, METRICS, &others.into());
    }
    if !current.is_empty() {
        let kept: Vec<Value> = current
            .iter()
            .map(|metric| metric::to_v1(metric, "current"))
            .collect();
        annotate(object, CURRENT, &kept.into());
    }
    if spec["behavior"].is_object() {
        annotate(object, BEHAVIOR, &behavior::to_go(&spec["behavior"]));
    }
    if !conditions.is_empty() {
        annotate(object, CONDITIONS, &conditions.into());
    }
    let mut result = only(&spec, &["scaleTargetRef", "minReplicas", "maxReplicas"]);
    // Kubernetes uses only the first CPU metric.
    if let Some(first) = metrics.iter().find(|metric| is_cpu(metric))
        && let Some(percent) = cpu(first, "target")
    {
        result.insert("targetCPUUtilizationPercentage".to_owned(), percent.clone());
    }
    object["spec"] = result.into();
    let fields = [
        "observedGeneration",
        "lastScaleTime",
        "currentReplicas",
        "desiredReplicas",
    ];
    let mut result = only(&status, &fields);
    if let Some(percent) = current
        .iter()
        .filter_map(|it| cpu(it, "current"))
        .next_back()
    {
        result.insert(
            "currentCPUUtilizationPercentage".to_owned(),
            percent.clone(),
        );
    }
    object["status"] = result.into();
}

/// Converts to `autoscaling/v2`.
pub(super) fn to_v2(object: &mut Value) {
    let spec = take(object, "spec");
    let status = take(object, "status");
    let read = |key: &str| -> Option<Value> {
        let text = object["metadata"]["annotations"][key].as_str()?;
        // A malformed annotation is ignored.
        serde_json::from_str(text).ok()
    };
    let each = |found: Option<Value>, of: &str| -> Option<Vec<Value>> {
        let Some(Value::Array(items)) = found else {
            return None;
        };
        Some(items.iter().map(|it| metric::to_v2(it, of)).collect())
    };
    let mut metrics = each(read(METRICS), "target").unwrap_or_default();
    if let Some(percent) = spec
        .get("targetCPUUtilizationPercentage")
        .filter(|it| !it.is_null())
    {
        metrics.push(cpu_metric(percent));
    }
    if metrics.is_empty() {
        metrics.push(cpu_metric(&DEFAULT_CPU.into()));
    }
    let current = each(read(CURRENT), "current").or_else(|| {
        let percent = status.get("currentCPUUtilizationPercentage")?;
        let current = json!({"averageUtilization": percent, "averageValue": "0"});
        let resource = json!({"name": "cpu", "current": current});
        (!percent.is_null()).then(|| vec![json!({"type": "Resource", "resource": resource})])
    });
    let behavior = read(BEHAVIOR).filter(Value::is_object);
    let conditions = read(CONDITIONS).filter(Value::is_array);
    drop_annotations(object);
    let mut result = only(&spec, &["scaleTargetRef", "minReplicas", "maxReplicas"]);
    result.insert("metrics".to_owned(), metrics.into());
    if let Some(behavior) = behavior {
        result.insert("behavior".to_owned(), behavior::of_go(&behavior));
    }
    object["spec"] = result.into();
    let fields = [
        "observedGeneration",
        "lastScaleTime",
        "currentReplicas",
        "desiredReplicas",
    ];
    let mut result = only(&status, &fields);
    if let Some(current) = current {
        result.insert("currentMetrics".to_owned(), current.into());
    }
    if let Some(conditions) = conditions {
        result.insert("conditions".to_owned(), conditions);
    }
    object["status"] = result.into();
}

/// Whether a v2 metric is the CPU resource metric.
fn is_cpu(metric: &Value) -> bool {
    metric["type"] == "Resource" && metric["resource"]["name"] == "cpu"
}

/// The utilization of a CPU metric, if it has one.
fn cpu<'v>(metric: &'v Value, part: &str) -> Option<&'v Value> {
    let percent = metric["resource"][part].get("averageUtilization")?;
    (is_cpu(metric) && !percent.is_null()).then_some(percent)
}

fn cpu_metric(percent: &Value) -> Value {
    let target = json!({"type": "Utilization", "averageUtilization": percent});
    json!({"type": "Resource", "resource": {"name": "cpu", "target": target}})
}

fn take(object: &mut Value, field: &str) -> Value {
    object.get_mut(field).map(Value::take).unwrap_or_default()
}

fn list(value: &Value, field: &str) -> Vec<Value> {
    value[field].as_array().cloned().unwrap_or_default()
}

fn only(value: &Value, fields: &[&str]) -> Map<String, Value> {
    let pairs = fields
        .iter()
        .filter_map(|field| Some(((*field).to_owned(), value.get(field)?.clone())));
    pairs.collect()
}

fn annotate(object: &mut Value, key: &str, value: &Value) {
    object["metadata"]["annotations"][key] = value.to_string().into();
}

/// Drops the round-trip annotations.
fn drop_annotations(object: &mut Value) {
    let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) else {
        return;
    };
    let Some(annotations) = metadata
        .get_mut("annotations")
        .and_then(Value::as_object_mut)
    else {
        return;
    };
    for key in [METRICS, CURRENT, BEHAVIOR, CONDITIONS] {
        annotations.remove(key);
    }
    if annotations.is_empty() {
        metadata.remove("annotations");
    }
}
