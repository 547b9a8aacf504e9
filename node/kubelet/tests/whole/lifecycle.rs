//! Probes, restarts and termination when something goes wrong.

use harness::{DEADLINE, wait_until};
use serde_json::{Value, json};
use tonic::Status;

use crate::cluster::{Cluster, POD};

fn probe(command: &str) -> Value {
    json!({"exec": {"command": [command]}, "periodSeconds": 1, "failureThreshold": 1})
}

/// Whether a container runs after this many restarts.
pub(crate) fn runs(name: &'static str, restarts: u32) -> impl Fn(&Value) -> bool {
    move |pod| {
        let lists = ["initContainerStatuses", "containerStatuses"];
        let mut all = lists
            .iter()
            .filter_map(|it| pod["status"][it].as_array())
            .flatten();
        all.any(|it| {
            it["name"] == name
                && it["restartCount"] == restarts
                && it["state"]["running"].is_object()
        })
    }
}

fn has(kind: &'static str, status: &'static str) -> impl Fn(&Value) -> bool {
    move |pod| {
        let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
        conditions.any(|it| it["type"] == kind && it["status"] == status)
    }
}

fn wait_for_calls(cluster: &Cluster, call: &str, count: usize) {
    let is_reached = || {
        cluster
            .runtime
            .calls()
            .iter()
            .filter(|it| *it == call)
            .count()
            >= count
    };
    assert!(
        harness::eventually(DEADLINE, is_reached),
        "{:?}",
        cluster.runtime.calls()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_container_that_is_killed_for_its_probe_turns_unready_and_restarts_after_exit_code_0() {
    let cluster = Cluster::start().await;
    let container = json!({"name": "a", "image": "nginx:1", "livenessProbe": probe("live"), "readinessProbe": probe("ready")});
    cluster
        .create(&json!({"restartPolicy": "OnFailure", "containers": [container]}))
        .await;
    cluster.until(POD, has("Ready", "True")).await;
    let stopping = cluster.runtime.block_calls().await;
    cluster.runtime.set_result("live", Ok(1));
    wait_for_calls(&cluster, "stop a", 1);
    cluster.runtime.set_result("live", Ok(0));
    cluster.runtime.set_result("ready", Ok(1));
    cluster.until(POD, has("Ready", "False")).await;
    cluster.runtime.exit("a", 0);
    drop(stopping);
    cluster.until(POD, runs("a", 1)).await;
    cluster.runtime.exit("a", 0);
    cluster.until_phase("Succeeded").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_liveness_probe_that_fails_after_the_deletion_is_not_reported() {
    let cluster = Cluster::start().await;
    cluster.runtime.set_result("slow", Ok(1));
    let probing = cluster.runtime.block_slow_command().await;
    let mut liveness = probe("slow");
    liveness["timeoutSeconds"] = 600.into();
    let container = json!({"name": "a", "image": "nginx:1", "livenessProbe": liveness, "readinessProbe": probe("ready")});
    cluster
        .create(&json!({"terminationGracePeriodSeconds": 600, "containers": [container]}))
        .await;
    wait_for_calls(&cluster, "slow", 1);
    let _stopping = cluster.runtime.block_calls().await;
    cluster.delete(&json!({})).await;
    wait_for_calls(&cluster, "stop a", 1);
    drop(probing);

    // Events are sent in order, and two readiness probes take a second.
    let calls = cluster.runtime.calls();
    let passed = calls.iter().filter(|it| *it == "ready").count();
    wait_for_calls(&cluster, "ready", passed + 2);
    cluster.runtime.set_result("ready", Ok(1));
    cluster.until_event("Unhealthy", "Readiness").await;
    let events = cluster.until("/api/v1/events", |_| true).await;
    assert!(!events.to_string().contains("Liveness"), "{events}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_probe_that_cannot_run_does_not_count() {
    let cluster = Cluster::start().await;
    cluster
        .runtime
        .set_result("live", Err(Status::unavailable("restarting")));
    let by_name =
        json!({"tcpSocket": {"port": "absent"}, "periodSeconds": 1, "failureThreshold": 1});
    let containers = json!([
        {"name": "a", "image": "nginx:1", "livenessProbe": probe("$(CHECK)"), "env": [{"name": "CHECK", "value": "live"}]},
        {"name": "b", "image": "nginx:1", "livenessProbe": by_name},
    ]);
    cluster.create(&json!({"containers": containers})).await;
    wait_for_calls(&cluster, "live", 3);
    assert!(cluster.runtime.calls().iter().all(|it| it == "live"));
    cluster
        .until_event("Unhealthy", "Liveness probe errored")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_image_restarts_a_container_whatever_its_policy_and_old_logs_are_removed() {
    let cluster = Cluster::start().await;
    let containers = json!([{"name": "a", "image": "nginx:0"}]);
    cluster
        .create(&json!({"restartPolicy": "Never", "containers": containers}))
        .await;
    let mut pod = cluster.until(POD, runs("a", 0)).await;
    let uid = pod["metadata"]["uid"].as_str().unwrap();
    let logs = cluster
        .root_dir()
        .join(format!("../logs/default_web_{uid}/a"));
    let files = ["0.log", "0.log.20260101-000000", "1.log"].map(|name| logs.join(name));
    for file in &files {
        std::fs::write(file, "").unwrap();
    }
    let message = cluster.runtime.config("a").mounts.pop().unwrap().host_path;
    for restarts in 1..=2 {
        pod["spec"]["containers"][0]["image"] = format!("nginx:{restarts}").into();
        cluster.patch(POD, &json!({"spec": pod["spec"]})).await;
        cluster.until(POD, runs("a", restarts)).await;
    }
    wait_until(|| files.each_ref().map(|it| it.exists()) == [false, false, true]);
    assert!(!std::fs::exists(message).unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn sidecars_run_their_hooks_at_once_and_stop_last_in_reverse() {
    let cluster = Cluster::start().await;
    let sidecar = |name| {
        let lifecycle = json!({"preStop": {"exec": {"command": ["drain"]}}});
        json!({"name": name, "image": "nginx:1", "restartPolicy": "Always", "lifecycle": lifecycle})
    };
    let spec = json!({
        "terminationGracePeriodSeconds": 600,
        "initContainers": [sidecar("first"), sidecar("second")],
        "containers": [{"name": "a", "image": "nginx:1"}],
    });
    cluster.create(&spec).await;
    cluster.until(POD, runs("a", 0)).await;
    let stopping = cluster.runtime.block_calls().await;
    cluster.delete(&json!({})).await;
    wait_for_calls(&cluster, "drain", 2);
    drop(stopping);
    cluster.until_gone().await;
    let mut stops = cluster.runtime.calls();
    stops.retain(|it| it != "drain");
    assert_eq!(stops, ["stop a", "stop second", "stop first"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_restarts_all_containers_from_the_first_init_container() {
    let mut cluster = Cluster::start().await;
    let rules = json!([{"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [42]}}]);
    let spec = json!({
        "restartPolicy": "Never",
        "initContainers": [{"name": "i", "image": "nginx:1"}],
        "containers": [
            {"name": "a", "image": "nginx:1", "restartPolicy": "Never", "restartPolicyRules": rules},
            {"name": "b", "image": "nginx:1"},
        ],
    });
    cluster.create(&spec).await;
    cluster.until(POD, runs("i", 0)).await;
    cluster.runtime.exit("i", 0);
    let before = cluster.until(POD, runs("b", 0)).await;
    let stopping = cluster.runtime.block_calls().await;
    cluster.runtime.exit("a", 42);
    cluster
        .until(POD, has("AllContainersRestarting", "True"))
        .await;
    drop(stopping);
    let pod = cluster.until(POD, runs("i", 1)).await;
    assert_eq!(pod["status"]["phase"], "Running");
    assert_eq!(pod["status"]["podIP"], before["status"]["podIP"]);
    assert_eq!(
        pod["status"]["containerStatuses"][1]["state"]["waiting"]["reason"],
        "RestartingAllContainers"
    );
    cluster.restart().await;
    cluster.runtime.exit("i", 0);
    for name in ["a", "b"] {
        cluster.until(POD, runs(name, 1)).await;
        cluster.runtime.exit(name, 0);
    }
    assert!(has("AllContainersRestarting", "False")(
        &cluster.until_phase("Succeeded").await
    ));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_static_pod_waits_for_the_one_that_it_replaces() {
    let manifests = tempfile::tempdir().unwrap();
    let write = |file: &str, name: &str, container: &str| {
        let spec = json!({"containers": [{"name": container, "image": "nginx:1"}]});
        let pod =
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec});
        let hidden = manifests.path().join(".new");
        std::fs::write(&hidden, pod.to_string()).unwrap();
        std::fs::rename(hidden, manifests.path().join(file)).unwrap();
    };
    let mirror = |name: &str| format!("/api/v1/namespaces/default/pods/{name}-n1");
    let cluster = Cluster::with_flags(&format!(
        "--pod-manifest-path={}",
        manifests.path().display()
    ))
    .await;
    write("web.json", "web", "old");
    write("web.json.bak", "web", "copy");
    cluster.until(&mirror("web"), runs("old", 0)).await;
    let stopping = cluster.runtime.block_calls().await;
    write("web.json", "web", "new");
    write("other.json", "other", "a");
    cluster.until(&mirror("other"), |_| true).await;
    wait_for_calls(&cluster, "stop old", 1);
    assert!(
        cluster.runtime.sandbox_requests() <= 2,
        "only the old and the other pod have sandboxes"
    );
    drop(stopping);
    cluster.until(&mirror("web"), runs("new", 0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_container_that_exits_while_it_is_inspected_backs_off() {
    let cluster = Cluster::start().await;
    cluster.runtime.fail_containers_when_inspected();
    let spec = json!({"containers": [{"name": "a", "image": "nginx:1"}]});
    cluster.create(&spec).await;
    let waits = |pod: &Value| {
        let state = &pod["status"]["containerStatuses"][0]["state"];
        state["waiting"]["reason"] == "CrashLoopBackOff"
    };
    let pod = cluster.until(POD, waits).await;
    assert_eq!(pod["status"]["containerStatuses"][0]["restartCount"], 1);
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_container_whose_start_timed_out_is_stopped_before_it_is_replaced() {
        let cluster = Cluster::start().await;
        cluster.runtime.time_out_next_start();
        let container = json!({"name": "a", "image": "nginx:1"});
        cluster.create(&json!({"containers": [container]})).await;
        cluster.until(POD, runs("a", 1)).await;
        assert_eq!(cluster.runtime.calls(), ["stop a"]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_container_that_may_not_restart_does_not_run_again_after_its_start_timed_out() {
        let cluster = Cluster::start().await;
        cluster.runtime.time_out_next_start();
        let container = json!({"name": "a", "image": "nginx:1"});
        cluster
            .create(&json!({"restartPolicy": "Never", "containers": [container]}))
            .await;
        let has_left_pending = |pod: &Value| pod["status"]["phase"] != "Pending";
        let pod = cluster.until(POD, has_left_pending).await;
        assert_eq!(pod["status"]["phase"], "Failed");
        assert_eq!(pod["status"]["containerStatuses"][0]["restartCount"], 0);
    }
}
