//! The kubelet of simulated nodes: heartbeats, and pod statuses according to the annotation `simulate`.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use reqwest::Method;
use serde_json::{Value, json};

use crate::cache::Cache;
use crate::client::{Client, items, name, text};

const HEARTBEAT: Duration = Duration::from_secs(10);

/// Never returns. A failed request, such as a conflict, is retried in the next round.
pub(crate) async fn run(client: &Client, cache: &Cache) {
    tokio::join!(run_nodes(client, cache), run_pods(client, cache));
}

async fn run_nodes(client: &Client, cache: &Cache) {
    let mut heartbeats = BTreeMap::<String, Instant>::new();
    loop {
        let mut nodes = cache.all("Node");
        nodes.retain(|node| mode(node) != "down");
        let syncs = nodes.iter().map(async |node| {
            let is_due = heartbeats
                .get(name(node))
                .is_none_or(|it| it.elapsed() > HEARTBEAT);
            let is_renewed = sync_node(client, node, is_due).await.is_ok() && is_due;
            is_renewed.then(|| (name(node).to_owned(), Instant::now()))
        });
        let renewed = futures::future::join_all(syncs).await;
        heartbeats.extend(renewed.into_iter().flatten());
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
}

async fn run_pods(client: &Client, cache: &Cache) {
    loop {
        let mut pods = cache.all("Pod");
        pods.retain(|pod| {
            cache
                .get("", "Node", text(&pod["spec"]["nodeName"]))
                .is_some_and(|node| mode(&node) != "down")
        });
        futures::future::join_all(pods.iter().map(|pod| sync_pod(client, pod))).await;
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
}

async fn sync_node(client: &Client, node: &Value, renew_lease: bool) -> anyhow::Result<()> {
    let (name, ready) = (name(node), mode(node) != "unready");
    if is_outdated(node, "Ready", ready) {
        let conditions = ["Ready", "MemoryPressure", "DiskPressure", "PIDPressure"].map(|kind| {
            let mut condition = condition(kind, ready && kind == "Ready");
            condition["lastHeartbeatTime"] = now().into();
            condition
        });
        let patch = json!({"status": {"conditions": conditions}});
        client
            .call(
                Method::PATCH,
                &format!("/api/v1/nodes/{name}/status"),
                &patch,
            )
            .await?;
    }
    if renew_lease {
        let leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
        let time = format!("{:.6}", jiff::Timestamp::now());
        let lease = json!({"metadata": {"name": name}, "spec": {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": time}});
        if client
            .call(Method::PATCH, &format!("{leases}/{name}"), &lease)
            .await
            .is_err()
        {
            client.call(Method::POST, leases, &lease).await?;
        }
    }
    Ok(())
}

async fn sync_pod(client: &Client, pod: &Value) -> anyhow::Result<()> {
    let (metadata, phase) = (&pod["metadata"], text(&pod["status"]["phase"]));
    let path = format!(
        "/api/v1/namespaces/{}/pods/{}",
        text(&metadata["namespace"]),
        name(pod)
    );
    let is_stopping = metadata.get("deletionTimestamp").is_some() && mode(pod) != "stuck";
    if matches!(phase, "Succeeded" | "Failed") {
        if is_stopping && metadata["deletionGracePeriodSeconds"] != 0 {
            let options =
                json!({"gracePeriodSeconds": 0, "preconditions": {"uid": metadata["uid"]}});
            client.call(Method::DELETE, &path, &options).await?;
        }
        return Ok(());
    }
    let exit_code = match mode(pod) {
        _ if is_stopping => Some(137),
        "pending" | "manual" => return Ok(()),
        mode => mode.strip_prefix("exit-").and_then(|it| it.parse().ok()),
    };
    let ready = exit_code.is_none() && mode(pod) != "unready";
    if exit_code.is_some() || is_outdated(pod, "Ready", ready) {
        let patch = json!({"metadata": {"resourceVersion": metadata["resourceVersion"]}, "status": pod_status(pod, ready, exit_code)});
        client
            .call(Method::PATCH, &format!("{path}/status"), &patch)
            .await?;
    }
    Ok(())
}

fn pod_status(pod: &Value, ready: bool, exit_code: Option<u8>) -> Value {
    let start = pod["status"]["startTime"]
        .as_str()
        .map_or_else(now, str::to_owned);
    let terminated = json!({"terminated": {"exitCode": exit_code, "finishedAt": now()}});
    let (phase, state) = match exit_code {
        None => ("Running", json!({"running": {"startedAt": start}})),
        Some(0) => ("Succeeded", terminated),
        Some(_) => ("Failed", terminated),
    };
    let status = |it: &Value| json!({"name": it["name"], "image": it["image"], "ready": ready, "state": state});
    let containers: Vec<_> = items(&pod["spec"]["containers"])
        .iter()
        .map(status)
        .collect();
    let uid = text(&pod["metadata"]["uid"]);
    let octet = |range| {
        uid.get(range)
            .and_then(|it| u8::from_str_radix(it, 16).ok())
            .unwrap_or(1)
    };
    json!({
        "phase": phase,
        "startTime": start,
        "podIP": format!("10.244.{}.{}", octet(0..2), octet(2..4)),
        "conditions": [condition("Ready", ready)],
        "containerStatuses": containers,
    })
}

fn mode(object: &Value) -> &str {
    text(&object["metadata"]["annotations"]["simulate"])
}

fn is_outdated(object: &Value, kind: &str, holds: bool) -> bool {
    let mut conditions = items(&object["status"]["conditions"]).iter();
    !conditions.any(|it| it["type"] == kind && it["status"] == status(holds))
}

fn condition(kind: &str, holds: bool) -> Value {
    json!({"type": kind, "status": status(holds), "reason": "", "message": "", "lastTransitionTime": now()})
}

fn status(holds: bool) -> &'static str {
    if holds { "True" } else { "False" }
}

fn now() -> String {
    format!("{:.0}", jiff::Timestamp::now())
}
