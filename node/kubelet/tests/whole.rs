//! Tests the kubelet against Pintle's API server and a fake CRI runtime.
//!
//! Needs the binaries: `cargo build`.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

#[path = "whole/certificates.rs"]
mod certificates;
#[path = "whole/cluster.rs"]
mod cluster;
#[path = "whole/csi.rs"]
mod csi;
#[path = "whole/csi_driver.rs"]
mod csi_driver;
#[path = "whole/devices.rs"]
mod devices;
#[path = "whole/eviction.rs"]
mod eviction;
#[path = "whole/lifecycle.rs"]
mod lifecycle;
#[path = "whole/node.rs"]
mod node;
#[path = "whole/plugin.rs"]
mod plugin;
#[path = "whole/resize.rs"]
mod resize;
#[path = "whole/runtime.rs"]
mod runtime;
#[path = "whole/volumes.rs"]
mod volumes;

use cluster::Cluster;
use harness::{DEADLINE, wait_until};
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn a_node_registers_and_is_ready() {
    let cluster = Cluster::start().await;
    let ready = |node: &serde_json::Value| {
        let conditions = node["status"]["conditions"]
            .as_array()
            .cloned()
            .unwrap_or_default();
        conditions
            .iter()
            .any(|one| one["type"] == "Ready" && one["status"] == "True")
    };
    let node = cluster.until("/api/v1/nodes/n1", ready).await;
    assert_eq!(node["metadata"]["labels"]["kubernetes.io/hostname"], "n1");
    assert_eq!(
        node["status"]["nodeInfo"]["containerRuntimeVersion"],
        "fake://1"
    );
    let path = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/n1";
    let lease = cluster.until(path, |_| true).await;
    assert_eq!(lease["spec"]["holderIdentity"], "n1");
}

#[tokio::test(flavor = "multi_thread")]
async fn statuses_that_the_server_has_lost_are_written_again() {
    let cluster = Cluster::start().await;
    let spec = json!({ "containers": [{ "name": "a", "image": "nginx:1" }] });
    cluster.create(&spec).await;
    cluster.until_phase("Running").await;

    let old = json!({"podIP": "10.0.0.9", "podIPs": [{"ip": "10.0.0.9"}]});
    let path = format!("{}/status", cluster::POD);
    cluster.patch(&path, &json!({"status": old})).await;
    let unknown = json!({"conditions": [{"type": "Ready", "status": "Unknown"}]});
    let is_ready = |node: &serde_json::Value| {
        let mut conditions = node["status"]["conditions"]
            .as_array()
            .into_iter()
            .flatten();
        conditions.any(|it| it["type"] == "Ready" && it["status"] == "True")
    };
    let path = "/api/v1/nodes/n1/status";
    cluster.until(path, is_ready).await;
    cluster.patch(path, &json!({"status": unknown})).await;

    let is_current = |pod: &serde_json::Value| pod["status"]["podIP"] == "10.0.0.1";
    cluster.until(cluster::POD, is_current).await;
    cluster.until(path, is_ready).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_runs_restarts_and_is_deleted() {
    let cluster = Cluster::start().await;
    cluster
        .create(&json!({ "containers": [{ "name": "a", "image": "nginx:1" }] }))
        .await;
    let pod = cluster.until_phase("Running").await;
    assert_eq!(pod["status"]["podIP"], "10.0.0.1");
    let container = &pod["status"]["containerStatuses"][0];
    assert_eq!(
        (&container["ready"], &container["restartCount"]),
        (&json!(true), &json!(0))
    );

    cluster.runtime.exit("a", 3);
    let restarted = |pod: &serde_json::Value| {
        let container = &pod["status"]["containerStatuses"][0];
        container["restartCount"] == 1 && container["ready"] == true
    };
    let pod = cluster.until(cluster::POD, restarted).await;
    let last = &pod["status"]["containerStatuses"][0]["lastState"]["terminated"];
    assert_eq!(
        (&last["exitCode"], &last["reason"]),
        (&json!(3), &json!("Error"))
    );

    // The second failure is followed by a backoff.
    cluster.runtime.exit("a", 4);
    let waits = |pod: &serde_json::Value| {
        let state = &pod["status"]["containerStatuses"][0]["state"];
        state["waiting"]["reason"] == "CrashLoopBackOff"
    };
    cluster.until(cluster::POD, waits).await;

    cluster.delete(&json!({})).await;
    cluster.until_gone().await;
    // As in Kubernetes, the pod is deleted once its containers have stopped, and they are removed afterwards.
    assert!(cluster.runtime.is_stopped());
    let is_removed = harness::eventually(DEADLINE, || cluster.runtime.is_empty());
    assert!(is_removed);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_stays_ready_while_its_image_is_replaced() {
    let cluster = Cluster::start().await;
    let spec = json!({ "containers": [{ "name": "a", "image": "nginx:1" }] });
    cluster.create(&spec).await;
    let mut pod = cluster.until_phase("Running").await;
    let version = pod["metadata"]["resourceVersion"].take();
    pod["spec"]["containers"][0]["image"] = "nginx:2".into();
    cluster.put(cluster::POD, &pod).await;
    let restarted =
        |pod: &serde_json::Value| pod["status"]["containerStatuses"][0]["restartCount"] == 1;
    cluster.until(cluster::POD, restarted).await;
    // The watch may time out before it has sent every state.
    let mut states = Vec::new();
    let is_complete = harness::eventually_async(DEADLINE, async || {
        states = cluster.pods_since(version.as_str().unwrap()).await;
        states.iter().any(restarted)
    });
    assert!(is_complete.await);
    for pod in states {
        assert_eq!(
            pod["status"]["containerStatuses"][0]["ready"], true,
            "{pod}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_force_deleted_pod_is_still_stopped() {
    let cluster = Cluster::start().await;
    let spec = json!({ "containers": [{ "name": "a", "image": "nginx:1" }] });
    cluster.create(&spec).await;
    cluster.until_phase("Running").await;
    cluster.delete(&json!({ "gracePeriodSeconds": 0 })).await;
    cluster.until_gone().await;
    let ended = harness::eventually(DEADLINE, || cluster.runtime.is_empty());
    assert!(ended);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_pod_frees_its_resources_immediately() {
    let cluster = Cluster::start().await;
    let ports = json!([{ "containerPort": 80, "hostPort": 80 }]);
    let spec = json!({ "containers": [{ "name": "a", "image": "nginx:1", "ports": ports }] });
    // The runtime blocks on the first pod until the second is created.
    let held = cluster.runtime.block_calls().await;
    cluster.create(&spec).await;
    wait_until(|| cluster.runtime.sandbox_requests() == 1);
    cluster.delete(&json!({ "gracePeriodSeconds": 0 })).await;
    cluster.until_gone().await;
    cluster.create(&spec).await;
    let is_known = |pod: &serde_json::Value| !pod["status"]["conditions"].is_null();
    cluster.until(cluster::POD, is_known).await;
    drop(held);
    cluster.until_phase("Running").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_deleted_during_sandbox_creation_leaks_nothing() {
    let cluster = Cluster::start().await;
    let held = cluster.runtime.block_calls().await;
    let spec = json!({ "containers": [{ "name": "a", "image": "nginx:1" }] });
    cluster.create(&spec).await;
    wait_until(|| cluster.runtime.sandbox_requests() == 1);
    cluster.delete(&json!({ "gracePeriodSeconds": 0 })).await;
    cluster.until_gone().await;
    drop(held);
    let is_created = harness::eventually(DEADLINE, || cluster.runtime.created() == 1);
    let is_ended = harness::eventually(DEADLINE, || cluster.runtime.is_empty());
    assert!(is_created && is_ended);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_succeeds_after_its_init_container() {
    let cluster = Cluster::start().await;
    cluster
        .create(&json!({
            "restartPolicy": "Never",
            "initContainers": [{ "name": "i", "image": "nginx:1" }],
            "containers": [{ "name": "a", "image": "nginx:1" }],
        }))
        .await;
    let runs = |list: &'static str| {
        move |pod: &serde_json::Value| !pod["status"][list][0]["state"]["running"].is_null()
    };
    let pod = cluster
        .until(cluster::POD, runs("initContainerStatuses"))
        .await;
    assert_eq!(pod["status"]["phase"], "Pending");
    cluster.runtime.exit("i", 0);
    cluster.until(cluster::POD, runs("containerStatuses")).await;
    cluster.runtime.exit("a", 0);
    let pod = cluster.until_phase("Succeeded").await;
    assert_eq!(
        pod["status"]["containerStatuses"][0]["state"]["terminated"]["reason"],
        "Completed"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_config_map_is_waited_for() {
    let cluster = Cluster::start().await;
    let source = json!({ "configMapKeyRef": { "name": "settings", "key": "color" } });
    let env = json!([{ "name": "COLOR", "valueFrom": source }]);
    let volumes = json!([{ "name": "v", "configMap": { "name": "settings", "optional": true } }]);
    let mounts = json!([{ "name": "v", "mountPath": "/v" }]);
    cluster
        .create(&json!({
            "containers": [{ "name": "a", "image": "nginx:1", "env": env, "volumeMounts": mounts }],
            "volumes": volumes,
        }))
        .await;
    let fails = |pod: &serde_json::Value| {
        let waiting = &pod["status"]["containerStatuses"][0]["state"]["waiting"];
        waiting["reason"] == "CreateContainerConfigError"
            && waiting["message"] == "configmap \"settings\" not found"
    };
    cluster.until(cluster::POD, fails).await;
    let map = json!({ "metadata": { "name": "settings" }, "data": { "color": "red" } });
    cluster
        .post("/api/v1/namespaces/default/configmaps", &map)
        .await;
    cluster.until_phase("Running").await;
    let config = cluster.runtime.config("a");
    let color = config.envs.iter().find(|env| env.key == "COLOR").unwrap();
    assert_eq!(color.value, "red");
    let mount = config
        .mounts
        .iter()
        .find(|mount| mount.container_path == "/v")
        .unwrap();
    let file = std::path::Path::new(&mount.host_path).join("color");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "red");

    // Changes appear in the volume.
    let map = json!({ "metadata": { "name": "settings" }, "data": { "color": "blue" } });
    cluster
        .put("/api/v1/namespaces/default/configmaps/settings", &map)
        .await;
    let changed = harness::eventually(DEADLINE, || {
        std::fs::read_to_string(&file).is_ok_and(|text| text == "blue")
    });
    assert!(changed);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_kubelet_adopts_running_pods() {
    let mut cluster = Cluster::start().await;
    cluster
        .create(&json!({ "containers": [{ "name": "a", "image": "nginx:1" }] }))
        .await;
    let before = cluster.until_phase("Running").await;
    cluster.restart().await;
    // Shows that the new kubelet manages the pod.
    let deadline = json!({ "spec": { "activeDeadlineSeconds": 1 } });
    cluster.patch(cluster::POD, &deadline).await;
    let pod = cluster.until_phase("Failed").await;
    assert_eq!(pod["status"]["reason"], "DeadlineExceeded");
    let id = |pod: &serde_json::Value| pod["status"]["containerStatuses"][0]["containerID"].clone();
    assert_eq!(id(&pod), id(&before));
    assert_eq!(pod["status"]["startTime"], before["status"]["startTime"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_extended_resource_becomes_allocatable_and_admits_pods() {
    const NODE: &str = "/api/v1/nodes/n1";
    let cluster = Cluster::start().await;
    cluster.until(NODE, |_| true).await;
    let gpus = json!({ "example.test/gpu": "1" });
    let status = json!({ "status": { "capacity": gpus } });
    cluster.patch(&format!("{NODE}/status"), &status).await;
    let is_allocatable =
        |node: &serde_json::Value| node["status"]["allocatable"]["example.test/gpu"] == "1";
    cluster.until(NODE, is_allocatable).await;
    let container = json!({ "name": "a", "image": "nginx:1", "resources": { "limits": gpus } });
    cluster.create(&json!({ "containers": [container] })).await;
    cluster.until_phase("Running").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_image_volume_is_resolved_like_a_container_image() {
    let cluster = Cluster::start().await;
    let mounts = json!([{ "name": "v", "mountPath": "/v" }]);
    let spec = json!({
        "containers": [{ "name": "a", "image": "nginx:1", "volumeMounts": mounts }],
        "volumes": [{ "name": "v", "image": { "reference": "nginx:1" } }],
    });
    cluster.create(&spec).await;
    cluster.until_phase("Running").await;
    let mount = cluster.runtime.config("a").mounts.swap_remove(0);
    assert_eq!(mount.image.unwrap().image, "sha256:1");
}
