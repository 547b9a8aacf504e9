//! Objects in both of their versions.

use serde_json::{Value, json};

use super::{convert, storage_version, to_storage_version};

fn read(object: &Value) -> Value {
    let (version, kind) = (
        object["apiVersion"].as_str().unwrap(),
        object["kind"].as_str().unwrap(),
    );
    let id = super::type_of(version, kind).unwrap();
    let mut result = object.clone();
    crate::wire::normalize(super::builtin(), id, &mut result).unwrap();
    result["apiVersion"] = version.into();
    result["kind"] = kind.into();
    result
}

fn converted(object: &Value, to: &str) -> Value {
    let mut result = read(object);
    convert(&mut result, to).unwrap();
    result
}

#[test]
fn storage_versions() {
    assert_eq!(storage_version("events.k8s.io/v1", "Event"), Some("v1"));
    assert_eq!(storage_version("v1", "Event"), None);
    let v1 = storage_version("autoscaling/v1", "HorizontalPodAutoscaler");
    assert_eq!(v1, Some("autoscaling/v2"));
    assert_eq!(storage_version("autoscaling/v1", "Scale"), None);
}

#[test]
fn events_round_trip() {
    let event = json!({
        "apiVersion": "events.k8s.io/v1", "kind": "Event",
        "metadata": {"name": "it", "namespace": "default"},
        "eventTime": "2026-01-02T03:04:05.000006Z",
        "reportingController": "example.com/loop", "reportingInstance": "loop-1",
        "action": "Run", "reason": "Ran", "note": "it ran", "type": "Normal",
        "regarding": {"kind": "Pod", "name": "p", "namespace": "default"},
        "related": {"kind": "Node", "name": "n"},
        "series": {"count": 2, "lastObservedTime": "2026-01-02T03:04:06.000006Z"},
        "deprecatedSource": {"component": "c"}, "deprecatedCount": 3,
        "deprecatedFirstTimestamp": "2026-01-02T03:04:05Z",
        "deprecatedLastTimestamp": "2026-01-02T03:04:06Z",
    });
    let core = converted(&event, "v1");
    assert_eq!(core["apiVersion"], "v1");
    assert_eq!(core["involvedObject"]["name"], "p");
    assert_eq!(core["message"], "it ran");
    assert_eq!(core["reportingComponent"], "example.com/loop");
    assert_eq!(core["source"]["component"], "c");
    assert_eq!(core["count"], 3);
    assert_eq!(core["lastTimestamp"], "2026-01-02T03:04:06Z");
    assert_eq!(core.get("note"), None);
    assert_eq!(converted(&core, "events.k8s.io/v1"), read(&event));
}

#[test]
fn a_plain_v1_hpa_has_a_cpu_metric() {
    let mut object = read(&json!({
        "apiVersion": "autoscaling/v1", "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "it"},
        "spec": {"maxReplicas": 5, "targetCPUUtilizationPercentage": 60,
                 "scaleTargetRef": {"kind": "Deployment", "name": "d", "apiVersion": "apps/v1"}},
        "status": {"currentReplicas": 1, "desiredReplicas": 2},
    }));
    to_storage_version(&mut object).unwrap();
    assert_eq!(object["apiVersion"], "autoscaling/v2");
    let resource =
        json!({"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 60}});
    assert_eq!(
        object["spec"]["metrics"],
        json!([{"type": "Resource", "resource": resource}])
    );
    assert_eq!(object["status"]["desiredReplicas"], 2);
    let back = converted(&object, "autoscaling/v1");
    assert_eq!(back["spec"]["targetCPUUtilizationPercentage"], 60);
    assert_eq!(back["metadata"].get("annotations"), None);
}

#[test]
fn fields_absent_in_v1_are_filled_in() {
    let object = json!({
        "apiVersion": "autoscaling/v1", "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "it", "annotations": {"autoscaling.alpha.kubernetes.io/metrics": "{"}},
        "spec": {"maxReplicas": 5, "scaleTargetRef": {"kind": "Deployment", "name": "d"}},
    });
    let result = converted(&object, "autoscaling/v2");
    assert_eq!(
        result["spec"]["metrics"][0]["resource"]["target"]["averageUtilization"],
        80
    );
    assert_eq!(result["metadata"].get("annotations"), None);
}

#[test]
fn everything_of_version_2_survives_version_1() {
    let selector = json!({"matchLabels": {"a": "b"}});
    let metrics = json!([
        {"type": "Pods", "pods": {"metric": {"name": "m", "selector": selector},
                                  "target": {"type": "AverageValue", "averageValue": "1k"}}},
        {"type": "Object", "object": {"metric": {"name": "m"},
            "describedObject": {"kind": "Ingress", "name": "i", "apiVersion": "networking.k8s.io/v1"},
            "target": {"type": "Value", "value": "2k"}}},
        {"type": "External", "external": {"metric": {"name": "e", "selector": selector},
                                          "target": {"type": "AverageValue", "averageValue": "30"}}},
        {"type": "ContainerResource", "containerResource": {"name": "memory", "container": "c",
            "target": {"type": "Utilization", "averageUtilization": 70}}},
        {"type": "Resource", "resource": {"name": "memory",
            "target": {"type": "AverageValue", "averageValue": "1Gi"}}},
        {"type": "Resource", "resource": {"name": "cpu",
            "target": {"type": "Utilization", "averageUtilization": 55}}},
    ]);
    let policies = json!([{"type": "Pods", "value": 4, "periodSeconds": 15}]);
    let rules =
        json!({"selectPolicy": "Min", "stabilizationWindowSeconds": 3, "policies": policies});
    let object = json!({
        "apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "it", "annotations": {"mine": "yes"}},
        "spec": {"minReplicas": 2, "maxReplicas": 5, "metrics": metrics,
                 "behavior": {"scaleUp": rules, "scaleDown": rules},
                 "scaleTargetRef": {"kind": "Deployment", "name": "d"}},
        "status": {"currentReplicas": 1, "desiredReplicas": 2,
            "currentMetrics": [{"type": "Resource", "resource": {"name": "cpu",
                "current": {"averageValue": "3m", "averageUtilization": 9}}}],
            "conditions": [{"type": "AbleToScale", "status": "True", "reason": "r",
                "lastTransitionTime": "2026-01-02T03:04:05Z"}]},
    });
    let first = converted(&object, "autoscaling/v1");
    assert_eq!(first["spec"]["targetCPUUtilizationPercentage"], 55);
    assert_eq!(first["status"]["currentCPUUtilizationPercentage"], 9);
    let annotations = &first["metadata"]["annotations"];
    let text = |key: &str| annotations[format!("autoscaling.alpha.kubernetes.io/{key}")].as_str();
    let kept: Value = serde_json::from_str(text("metrics").unwrap()).unwrap();
    assert_eq!(kept.as_array().unwrap().len(), 5);
    let pods = json!({"metricName": "m", "selector": selector, "targetAverageValue": "1k"});
    assert_eq!(kept[0], json!({"type": "Pods", "pods": pods}));
    assert_eq!(kept[1]["object"]["targetValue"], "2k");
    assert_eq!(kept[2]["external"]["metricSelector"], selector);
    assert_eq!(kept[3]["containerResource"]["targetAverageUtilization"], 70);
    let kept: Value = serde_json::from_str(text("behavior").unwrap()).unwrap();
    assert_eq!(kept["ScaleUp"]["Policies"][0]["PeriodSeconds"], 15);
    assert!(text("conditions").is_some() && text("current-metrics").is_some());
    assert_eq!(converted(&first, "autoscaling/v2"), read(&object));
}
