//! In-place resizes that do not fit on the node, or below a container's memory usage.

use serde_json::{Value, json};

use crate::cluster::{Cluster, POD};

fn spec(name: &str, millicores: usize, memory: &str) -> Value {
    let resources = json!({"requests": {"cpu": format!("{millicores}m"), "memory": "1Mi"}, "limits": {"memory": memory}});
    json!({"containers": [{"name": name, "image": "nginx:1", "resources": resources}]})
}

/// The type and reason of each resize condition.
fn conditions(pod: &Value) -> Vec<String> {
    let all = pod["status"]["conditions"].as_array().unwrap().iter();
    let all = all.map(|it| format!("{} {}", it["type"], it["reason"]).replace('"', ""));
    all.filter(|it| it.starts_with("PodResize")).collect()
}

fn actuated(pod: &Value) -> &Value {
    &pod["status"]["containerStatuses"][0]["resources"]
}

async fn resize(cluster: &Cluster, millicores: usize, memory: &str) {
    let mut pod = cluster.until(POD, |_| true).await;
    pod["metadata"]["resourceVersion"].take();
    let resources = spec("a", millicores, memory)["containers"][0]["resources"].take();
    pod["spec"]["containers"][0]["resources"] = resources;
    cluster.put(&format!("{POD}/resize"), &pod).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resize_waits_for_capacity_and_spares_memory_in_use() {
    let mut cluster = Cluster::start().await;
    cluster.until("/api/v1/nodes/n1", |_| true).await;
    let all = std::thread::available_parallelism().unwrap().get() * 1000;
    let mut other = json!({"metadata": {"name": "other"}, "spec": spec("b", all - 100, "20Mi")});
    other["spec"]["nodeName"] = "n1".into();
    let pods = "/api/v1/namespaces/default/pods";
    cluster.post(pods, &other).await;
    cluster.create(&spec("a", 100, "20Mi")).await;
    cluster.until_phase("Running").await;

    resize(&cluster, 500, "20Mi").await;
    let is_deferred = |pod: &Value| conditions(pod) == ["PodResizePending Deferred"];
    let pod = cluster.until(POD, is_deferred).await;
    assert_eq!(actuated(&pod)["requests"]["cpu"], "100m");
    cluster
        .until_event("ResizeDeferred", "requested: 500")
        .await;

    // A restarted kubelet still knows the allocation.
    cluster.restart().await;
    cluster.runtime.exit("a", 1);
    let restarted = |pod: &Value| pod["status"]["containerStatuses"][0]["restartCount"] == 1;
    let pod = cluster.until(POD, restarted).await;
    assert!(is_deferred(&pod));
    let resources = |cluster: &Cluster| {
        cluster
            .runtime
            .config("a")
            .linux
            .unwrap()
            .resources
            .unwrap()
    };
    assert_eq!(resources(&cluster).cpu_shares, 102);

    let failed = json!({"status": {"phase": "Failed"}});
    cluster
        .patch(&format!("{pods}/other/status"), &failed)
        .await;
    let pod = cluster.until(POD, |pod| conditions(pod).is_empty()).await;
    assert_eq!(actuated(&pod)["requests"]["cpu"], "500m");
    assert_eq!(resources(&cluster).cpu_shares, 512);

    resize(&cluster, 500, "5Mi").await;
    let has_failed = |pod: &Value| conditions(pod) == ["PodResizeInProgress Error"];
    let pod = cluster.until(POD, has_failed).await;
    assert_eq!(actuated(&pod)["limits"]["memory"], "20Mi");
    cluster
        .until_event("ResizeError", "below current usage")
        .await;
    assert_eq!(resources(&cluster).memory_limit_in_bytes, 20 << 20);
}
