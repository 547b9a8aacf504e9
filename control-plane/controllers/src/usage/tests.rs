//! Tests of the usage calculation, and of the API against a mock API server.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use http::{Request, Response};
use kube::client::Body;
use serde_json::json;

use super::*;
use crate::usage::sample::{Point, Sample, read};
use crate::usage::storage::Used;

/// An excerpt of a kubelet's resource metrics.
const METRICS: &str = r#"# HELP container_cpu_usage_seconds_total [STABLE] Cumulative cpu time
# TYPE container_cpu_usage_seconds_total counter
container_cpu_usage_seconds_total{container="a",namespace="n",pod="p"} 4.5 1700000001000
container_cpu_usage_seconds_total{container="b",namespace="n",pod="p"} 1e-05 1700000001500
container_cpu_usage_seconds_total{container="a",namespace="n",pod="half"} 1 1700000001000
container_memory_working_set_bytes{container="a",namespace="n",pod="p"} 1.048576e+06 1700000001000
container_memory_working_set_bytes{container="b",namespace="n",pod="p"} 4096 1700000001500
container_start_time_seconds{container="a",namespace="n",pod="p"} 1.699999999e+09
node_cpu_usage_seconds_total 100.25 1700000002000
node_memory_working_set_bytes 2.5e+09
pod_cpu_usage_seconds_total{namespace="n",pod="p"} 4.50001 1700000001000
nonsense
scrape_error 0
"#;

fn pod(name: &str) -> (String, String) {
    ("n".to_owned(), name.to_owned())
}

#[test]
fn kubelet_metrics_are_parsed() {
    let Sample { node, pods } = read(METRICS, 7);
    let point = |at, since, cpu, memory| Point {
        at,
        since,
        cpu,
        memory,
    };
    assert_eq!(
        node,
        Some(point(1_700_000_002_000, 0, 100_250_000_000, 2_500_000_000))
    );
    // The other pod's metrics are incomplete.
    assert_eq!(pods.keys().collect::<Vec<_>>(), [&pod("p")]);
    let containers = &pods[&pod("p")];
    let since = 1_699_999_999_000;
    assert_eq!(
        containers["a"],
        point(1_700_000_001_000, since, 4_500_000_000, 1 << 20)
    );
    assert_eq!(containers["b"], point(1_700_000_001_500, 0, 10_000, 4096));
    assert_eq!(read("", 7), Sample::default());
}

/// A container that started at `since` seconds, and had used `cpu` milliseconds of CPU time at `at`.
fn sample(at: i64, since: i64, cpu: u64) -> Vec<(String, Sample)> {
    let point = Point {
        at: at * 1000,
        since: since * 1000,
        cpu: cpu * 1_000_000,
        memory: 4096,
    };
    let pods = [(pod("p"), [("c".to_owned(), point)].into())].into();
    vec![("one".to_owned(), Sample { node: None, pods })]
}

#[test]
fn usage_is_the_rate_between_two_points() {
    let cpu = |metrics: &Storage| {
        let used = metrics.pod("n", "p")?;
        let [("c", Used { window, cpu, .. })] = used[..] else {
            panic!("{used:?}");
        };
        Some((window, cpu))
    };
    let none = Storage::default();
    let first = none.next(sample(100, 10, 5000));
    assert_eq!(cpu(&first), None);
    let second = first.next(sample(115, 10, 8000));
    assert_eq!(cpu(&second), Some((15_000, 200_000_000)));
    // A repeated sample changes nothing.
    assert_eq!(second.next(sample(115, 10, 8000)), second);
    // A restarted container counts from zero at its start, once it has run long enough.
    assert_eq!(cpu(&second.next(sample(130, 125, 1000))), None);
    let restarted = second.next(sample(130, 120, 1000));
    assert_eq!(cpu(&restarted), Some((10_000, 100_000_000)));
    // A start long ago cannot open the window.
    assert_eq!(cpu(&none.next(sample(130, 70, 1000))), None);
    // Entries without a sample are dropped.
    assert_eq!(second.next(Vec::new()), none);
}

/// An API server with a node and two pods, of which the kubelet reports one. Each scrape is a second after the previous
/// one, and adds half a second of CPU time.
fn server() -> (Client, Arc<AtomicU64>) {
    let scrapes = Arc::new(AtomicU64::new(0));
    let counted = scrapes.clone();
    let respond = move |request: Request<Body>| {
        let named = |name: &str, namespace: &str| json!({"metadata": {"name": name, "namespace": namespace, "labels": {"a": "b"}}});
        let path = request.uri().path();
        let (code, body) = match path {
            "/api/v1/nodes" => (200, json!({"items": [named("one", "")]}).to_string()),
            "/api/v1/nodes/one" => (200, named("one", "").to_string()),
            "/api/v1/nodes/one/proxy/metrics/resource" => {
                let scrape = counted.fetch_add(1, Ordering::Relaxed);
                let (at, cpu) = (1_700_000_000 + scrape, scrape + 1);
                let text = format!(
                    "node_cpu_usage_seconds_total {cpu}.5 {at}000\nnode_memory_working_set_bytes 1048576 {at}000\n\
                     container_cpu_usage_seconds_total{{container=\"c\",namespace=\"n\",pod=\"p\"}} {} {at}000\n\
                     container_memory_working_set_bytes{{container=\"c\",namespace=\"n\",pod=\"p\"}} 4096 {at}000\n",
                    cpu as f64 / 2.0
                );
                (200, text)
            }
            "/api/v1/namespaces/n/pods" => {
                assert_eq!(
                    request.uri().query(),
                    Some("labelSelector=a%3Db&fieldSelector=&limit=500")
                );
                let items = json!([named("p", "n"), named("new", "n")]);
                (200, json!({"items": items}).to_string())
            }
            "/api/v1/namespaces/n/pods/new" => (200, named("new", "n").to_string()),
            _ => {
                let status = Status::not_found("", "pods", path.rsplit('/').next().unwrap());
                (404, status.to_value().to_string())
            }
        };
        let response = Response::builder().status(code);
        let response = response.body(Body::from(body.into_bytes())).unwrap();
        std::future::ready(Ok::<_, Infallible>(response))
    };
    (Client::new(tower::service_fn(respond), "default"), scrapes)
}

#[tokio::test(start_paused = true)]
async fn kubelets_are_scraped_on_demand() {
    let (client, scrapes) = server();
    let usage = Usage::new(client);
    let scrapes = || scrapes.load(Ordering::Relaxed);
    let nodes = usage.serve(&Query::default()).await.unwrap();
    let node = &nodes["items"][0];
    assert_eq!(
        (&nodes["kind"], &nodes["apiVersion"]),
        (&json!("NodeMetricsList"), &json!("metrics.k8s.io/v1beta1"))
    );
    assert_eq!(node["usage"], json!({"cpu": "1", "memory": "1Mi"}));
    assert_eq!(
        (&node["window"], &node["timestamp"]),
        (&json!("1s"), &json!("2023-11-14T22:13:21Z"))
    );
    assert_eq!(scrapes(), 2);

    // The scrape is cached for other requests.
    let pods = Query {
        is_pods: true,
        namespace: "n".to_owned(),
        labels: "a=b".to_owned(),
        ..Query::default()
    };
    let list = usage.serve(&pods).await.unwrap();
    let items = list["items"].as_array().unwrap();
    assert_eq!(items.len(), 1);
    assert_eq!(items[0]["metadata"]["labels"], json!({"a": "b"}));
    assert_eq!(
        items[0]["containers"],
        json!([{"name": "c", "usage": {"cpu": "500m", "memory": "4Ki"}}])
    );
    assert_eq!(scrapes(), 2);

    let one = |name: &str| Query {
        name: name.to_owned(),
        labels: String::new(),
        ..pods.clone()
    };
    let error_of = async |name: &str| usage.serve(&one(name)).await.unwrap_err();
    let gone = error_of("gone").await;
    assert_eq!(
        (gone.code, &*gone.message),
        (404, "pods \"gone\" not found")
    );
    assert_eq!(
        error_of("new").await.message,
        "podmetrics.metrics.k8s.io \"n/new\" not found"
    );

    // One more scrape suffices while the last one can open the window.
    tokio::time::advance(MAX_AGE).await;
    let node = Query {
        name: "one".to_owned(),
        ..Query::default()
    };
    assert_eq!(usage.serve(&node).await.unwrap()["kind"], "NodeMetrics");
    assert_eq!(scrapes(), 3);
    tokio::time::advance(MAX_WINDOW + FIRST_WINDOW).await;
    usage.serve(&node).await.unwrap();
    assert_eq!(scrapes(), 5);
}
