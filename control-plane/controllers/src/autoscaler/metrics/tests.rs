use std::convert::Infallible;

use kube::client::Body;
use serde_json::json;

use super::*;

const CUSTOM_PATH: &str = "/apis/custom.metrics.k8s.io/v1beta2/namespaces/shop";

/// An API server with Services, and an adapter that has three metrics.
fn respond(uri: &str) -> Option<Value> {
    let items = |values: &[&str]| {
        let item =
            |(at, value)| json!({"describedObject": {"name": format!("p{at}")}, "value": value});
        Some(json!({"items": values.iter().enumerate().map(item).collect::<Value>()}))
    };
    match (uri, uri.strip_prefix(CUSTOM_PATH)) {
        ("/api", _) => Some(json!({"versions": ["v1"]})),
        ("/apis", _) => Some(json!({"groups": []})),
        ("/api/v1", _) => Some(json!({"groupVersion": "v1", "resources": [
            {"name": "services", "kind": "Service", "namespaced": true, "verbs": ["get"]}]})),
        ("/apis/custom.metrics.k8s.io", _) => {
            Some(json!({"preferredVersion": {"version": "v1beta2"}}))
        }
        (_, Some("/pods/*/rps?labelSelector=app%3Dweb&metricLabelSelector=")) => {
            items(&["10", "20"])
        }
        (
            _,
            Some(
                "/services/web/hits?labelSelector=&metricLabelSelector="
                | "/metrics/hits?labelSelector=&metricLabelSelector=",
            ),
        ) => items(&["300"]),
        (
            "/apis/external.metrics.k8s.io/v1beta1/namespaces/shop/depth?labelSelector=queue%3Da",
            _,
        ) => items(&["40", "2"]),
        _ => None,
    }
}

/// The recommendation for a workload of ready pods, and the metric's current value.
async fn recommend(replicas: i32, behavior: Value, metric: Value) -> Result<(i32, Value), Error> {
    let service = tower::service_fn(move |request: http::Request<Body>| {
        let uri = request.uri().to_string();
        let pod = |at| {
            let status =
                json!({"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]});
            json!({"metadata": {"name": format!("p{at}")}, "status": status})
        };
        let found = if uri.starts_with("/api/v1/namespaces/shop/pods?labelSelector=app%3Dweb&") {
            Some(json!({"metadata": {}, "items": (0..replicas).map(pod).collect::<Value>()}))
        } else {
            respond(&uri)
        };
        let response = http::Response::builder().status(if found.is_some() { 200 } else { 404 });
        let body = Body::from(found.unwrap_or_default().to_string().into_bytes());
        std::future::ready(Ok::<_, Infallible>(response.body(body).unwrap()))
    });
    let client = &Client::new(service, "default");
    let behavior: Option<HorizontalPodAutoscalerBehavior> =
        serde_json::from_value(behavior).unwrap();
    let workload = Workload {
        client,
        namespace: "shop",
        selector: "app=web",
        pods: list_pods(client, "shop", "app=web").await.unwrap(),
        spec_replicas: replicas,
        status_replicas: replicas,
        behavior: behavior.as_ref(),
        pod_metrics: OnceCell::new(),
    };
    let source = metric["type"].as_str().unwrap().to_lowercase();
    let found = workload
        .recommend(&serde_json::from_value(metric).unwrap())
        .await?;
    Ok((
        found.replicas,
        json!(found.status)[source]["current"].clone(),
    ))
}

fn external(name: &str, target: &Value) -> Value {
    let metric = json!({"name": name, "selector": {"matchLabels": {"queue": "a"}}});
    json!({"type": "External", "external": {"metric": metric, "target": target}})
}

#[tokio::test]
async fn pods_metrics_are_averaged() {
    let target = json!({"type": "AverageValue", "averageValue": "5"});
    let metric = json!({"type": "Pods", "pods": {"metric": {"name": "rps"}, "target": target}});
    let found = recommend(2, Value::Null, metric).await;
    assert_eq!(found.unwrap(), (6, json!({"averageValue": "15"})));
}

#[tokio::test]
async fn an_object_metric_is_read_from_the_object_or_the_namespace() {
    for (kind, name) in [("Service", "web"), ("Namespace", "another")] {
        let metric = json!({"type": "Object", "object": {
            "describedObject": {"apiVersion": "v1", "kind": kind, "name": name},
            "metric": {"name": "hits"},
            "target": {"type": "Value", "value": "200"},
        }});
        let found = recommend(2, Value::Null, metric).await;
        assert_eq!(found.unwrap(), (3, json!({"value": "300"})), "{kind}");
    }
}

#[tokio::test]
async fn external_metrics_are_summed_and_scale_from_zero() {
    let metric = external(
        "depth",
        &json!({"type": "AverageValue", "averageValue": "10"}),
    );
    for (replicas, expected, average) in [(2, 5, "21"), (4, 4, "10500m"), (0, 5, "42")] {
        let found = recommend(replicas, Value::Null, metric.clone()).await;
        assert_eq!(found.unwrap(), (expected, json!({"averageValue": average})));
    }
    let strict = json!({"scaleUp": {"tolerance": "0.01"}});
    assert_eq!(recommend(4, strict, metric).await.unwrap().0, 5);
}

#[tokio::test]
async fn a_missing_metric_is_an_error_and_not_zero() {
    let metric = external("other", &json!({"type": "Value", "value": "1"}));
    let error = recommend(2, Value::Null, metric)
        .await
        .unwrap_err()
        .to_string();
    assert!(
        error.starts_with("unable to get external metric shop/other/queue=a: "),
        "{error}"
    );
}
