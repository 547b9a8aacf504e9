//! Simulated kubelets, which only report status.
//!
//! A bound pod becomes Running, or takes the phase in its annotation `test/phase`. A terminating pod is deleted.

use std::time::{Duration, Instant};

use harness::DEADLINE;
use kube::Client;
use reconcile::{Error, call};
use serde_json::json;

/// The interval at which pods are polled.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The interval of node heartbeats.
const HEARTBEAT: Duration = Duration::from_secs(5);

/// Simulates these nodes until it is dropped.
pub(crate) async fn run(client: Client, nodes: &[&str]) {
    for node in nodes {
        let object = json!({"apiVersion": "v1", "kind": "Node", "metadata": {
            "name": node, "labels": {"kubernetes.io/os": "linux", "topology.kubernetes.io/zone": format!("z-{node}")}}});
        // `eventually_async` would borrow in a way that a spawned task must not.
        let registered = tokio::time::timeout(DEADLINE, async {
            while call::create(&client, "/api/v1/nodes", &object)
                .await
                .is_err()
            {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        });
        registered.await.unwrap();
        report_ready(&client, node).await.unwrap();
    }
    let (mut started, mut last_heartbeat) = (0, Instant::now());
    loop {
        if last_heartbeat.elapsed() > HEARTBEAT {
            last_heartbeat = Instant::now();
            for node in nodes {
                let _ = heartbeat(&client, node).await;
            }
        }
        // The next poll retries any failure.
        let _ = sync_pods(&client, &mut started).await;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Reports a node as ready.
pub(crate) async fn report_ready(client: &Client, node: &str) -> Result<(), Error> {
    let path = format!("/api/v1/nodes/{node}");
    call::edit_at(client, &path, &format!("{path}/status"), |node| {
        let now = now();
        let capacity = json!({"cpu": "64", "memory": "64Gi", "pods": "500"});
        node["status"]["allocatable"] = capacity.clone();
        node["status"]["capacity"] = capacity;
        node["status"]["conditions"] = json!([{"type": "Ready", "status": "True", "reason": "KubeletReady",
                                               "lastHeartbeatTime": now, "lastTransitionTime": now}]);
        Ok(true)
    })
    .await?;
    Ok(())
}

/// Renews a node's heartbeat without changing its status.
async fn heartbeat(client: &Client, node: &str) -> Result<(), Error> {
    let path = format!("/api/v1/nodes/{node}");
    call::edit_at(client, &path, &format!("{path}/status"), |node| {
        node["status"]["conditions"][0]["lastHeartbeatTime"] = now().into();
        Ok(true)
    })
    .await?;
    Ok(())
}

fn now() -> String {
    jiff::Timestamp::now()
        .strftime("%Y-%m-%dT%H:%M:%SZ")
        .to_string()
}

async fn sync_pods(client: &Client, started: &mut usize) -> Result<(), Error> {
    for pod in call::list(client, "/api/v1/pods").await? {
        let text = |pointer| call::text(&pod, pointer);
        let path = format!(
            "/api/v1/namespaces/{}/pods/{}",
            text("/metadata/namespace"),
            text("/metadata/name")
        );
        let is_deleted = call::is_deleting(&pod);
        let phase = text("/status/phase");
        if text("/spec/nodeName").is_empty() {
            continue;
        }
        if is_deleted {
            if !matches!(phase, "Succeeded" | "Failed") {
                set(client, &path, "Failed", *started).await?;
            }
            let options =
                json!({"apiVersion": "v1", "kind": "DeleteOptions", "gracePeriodSeconds": 0});
            let _ = call::delete(client, &path, &options).await;
        } else if phase == "Pending" {
            *started += 1;
            let phase = text("/metadata/annotations/test~1phase");
            let phase = if phase.is_empty() { "Running" } else { phase };
            set(client, &path, phase, *started).await?;
        }
    }
    Ok(())
}

async fn set(client: &Client, path: &str, phase: &str, number: usize) -> Result<(), Error> {
    call::edit_at(client, path, &format!("{path}/status"), |pod| {
        let now = now();
        let address = format!("10.244.{}.{}", number / 250, number % 250 + 1);
        let ready = if phase == "Running" { "True" } else { "False" };
        pod["status"]["phase"] = phase.into();
        pod["status"]["podIP"] = address.clone().into();
        pod["status"]["podIPs"] = json!([{"ip": address}]);
        pod["status"]["conditions"] =
            json!([{"type": "Ready", "status": ready, "lastTransitionTime": now}]);
        Ok(true)
    })
    .await?;
    Ok(())
}
