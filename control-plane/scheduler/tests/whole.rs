//! The scheduler and hollow nodes against our own store and server, each a process of its own.
//!
//! Needs the binary: `cargo build -p pintle`.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::process::Command;

use futures::StreamExt as _;
use harness::{ControlPlane, DEADLINE, Process, eventually_async, wait_for_async};
use kube::Client;
use reconcile::{call, process};
use serde_json::{Value, json};

const PODS: &str = "/api/v1/namespaces/default/pods";

/// Starts a cluster without nodes; its scheduler is part of it.
async fn start() -> (ControlPlane, Client) {
    let cluster = ControlPlane::start(&[
        "--node-monitor-grace-period=10m",
        "--disable=gateway-api,local-storage",
    ]);
    let client = process::client(Some(&cluster.kubeconfig()), None)
        .await
        .unwrap();
    // Pods cannot be created before the default ServiceAccount exists.
    let account = "/api/v1/namespaces/default/serviceaccounts/default";
    wait_for(&client, account, |_| true).await;
    (cluster, client)
}

fn hollow_nodes(cluster: &ControlPlane, count: u32) -> Process {
    let mut command = Command::new(harness::binary("pintle").unwrap());
    command.args(["hollow-nodes", "--zones=3", &format!("--count={count}")]);
    command.arg("--kubeconfig").arg(cluster.kubeconfig());
    Process::start(&mut command, cluster.dir().join("hollow-nodes.log"))
}

async fn wait_for(client: &Client, path: &str, what: impl Fn(&Value) -> bool) -> Value {
    let get = async || call::get(client, path).await;
    let found = wait_for_async(path, get, |found| found.as_ref().is_ok_and(&what));
    found.await.unwrap()
}

/// Waits for `count` nodes and removes their taints, as the node lifecycle controller would.
async fn untaint_nodes(client: &Client, count: usize) {
    let all_registered = eventually_async(DEADLINE, async || {
        call::list(client, "/api/v1/nodes")
            .await
            .is_ok_and(|nodes| nodes.len() == count)
    });
    assert!(all_registered.await, "the nodes do not register");
    for node in call::list(client, "/api/v1/nodes").await.unwrap() {
        let path = format!("/api/v1/nodes/{}", call::text(&node, "/metadata/name"));
        let opened = call::edit(client, &path, |node| {
            node["spec"]["taints"] = Value::Null;
            Ok(true)
        });
        opened.await.unwrap();
    }
}

fn pod(name: &str, cpu: &str, spec: Value) -> Value {
    let mut pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": "a"}},
        "spec": {"containers": [{"name": "c", "image": "i", "resources": {"requests": {"cpu": cpu}}}]},
    });
    for (field, value) in spec.as_object().unwrap() {
        pod["spec"][field] = value.clone();
    }
    pod
}

fn condition<'a>(pod: &'a Value, kind: &str) -> &'a Value {
    let mut conditions = call::array(pod, "/status/conditions").iter();
    conditions
        .find(|condition| condition["type"] == kind)
        .unwrap_or(&Value::Null)
}

async fn has_event(client: &Client, name: &str, reason: &str, note: &str) {
    let reported = eventually_async(DEADLINE, async || {
        let events = call::list(client, "/apis/events.k8s.io/v1/namespaces/default/events").await;
        events.unwrap_or_default().iter().any(|event| {
            event["regarding"]["name"] == name && event["reason"] == reason && event["note"] == note
        })
    });
    assert!(reported.await, "{name} {reason} {note}");
}

/// A PV is reserved for a PVC, and a node that a provisioner gives back is selected again.
async fn volumes(client: &Client) {
    const CLAIMS: &str = "/api/v1/namespaces/default/persistentvolumeclaims";
    const SELECTED: &str = "volume.kubernetes.io/selected-node";
    let create =
        async |path: &str, object: Value| call::create(client, path, &object).await.unwrap();
    // The PV's class has no provisioner, because a scheduler that sees the pod before the PV would wait for one.
    for (name, provisioner) in [
        ("large", "example.com/disks"),
        ("small", "kubernetes.io/no-provisioner"),
    ] {
        let class = json!({"metadata": {"name": name}, "provisioner": provisioner,
            "volumeBindingMode": "WaitForFirstConsumer"});
        create("/apis/storage.k8s.io/v1/storageclasses", class).await;
    }
    let volume = json!({"metadata": {"name": "small"}, "spec": {"storageClassName": "small",
        "capacity": {"storage": "1Mi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/nowhere"}}});
    create("/api/v1/persistentvolumes", volume).await;
    wait_for(client, "/api/v1/persistentvolumes/small", |it| {
        it["status"]["phase"] == "Available"
    })
    .await;
    for (name, size) in [("large", "1Gi"), ("small", "1Mi")] {
        let claim = json!({"metadata": {"name": name}, "spec": {"storageClassName": name,
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}});
        create(CLAIMS, claim).await;
        let volumes = json!([{"name": "v", "persistentVolumeClaim": {"claimName": name}}]);
        create(PODS, pod(name, "0", json!({"volumes": volumes}))).await;
    }
    wait_for(client, &format!("{PODS}/small"), |pod| {
        pod["spec"]["nodeName"] == "hollow-0"
    })
    .await;
    let large = format!("{CLAIMS}/large");
    let is_selected = |claim: &Value| claim["metadata"]["annotations"][SELECTED] == "hollow-0";
    wait_for(client, &large, is_selected).await;
    let unselected = call::edit(client, &large, |claim| {
        Ok(claim["metadata"]["annotations"]
            .as_object_mut()
            .unwrap()
            .remove(SELECTED)
            .is_some())
    });
    unselected.await.unwrap();
    wait_for(client, &large, is_selected).await;
    // More pods wait for a provisioner than there are concurrent binding cycles.
    let mut names = Vec::from_iter((0..65).map(|it| format!("waiting-{it}")));
    for name in &names {
        let volumes = json!([{"name": "v", "persistentVolumeClaim": {"claimName": "large"}}]);
        create(PODS, pod(name, "0", json!({"volumes": volumes}))).await;
    }
    create(PODS, pod("without", "0", json!({}))).await;
    wait_for(client, &format!("{PODS}/without"), |pod| {
        pod["spec"]["nodeName"] == "hollow-0"
    })
    .await;
    names.extend(["large", "small", "without"].map(String::from));
    let options = json!({"gracePeriodSeconds": 0});
    for name in names {
        call::delete(client, &format!("{PODS}/{name}"), &options)
            .await
            .unwrap();
    }
}

async fn unschedulable_pod(client: &Client) {
    call::create(client, PODS, &pod("second", "2", json!({})))
        .await
        .unwrap();
    let reported = "0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available: \
                1 No preemption victims found for incoming pod.";
    wait_for(client, &format!("{PODS}/second"), |pod| {
        condition(pod, "PodScheduled")["message"] == reported
    })
    .await;
    has_event(client, "second", "FailedScheduling", reported).await;
    let options = json!({"apiVersion": "v1", "kind": "DeleteOptions"});
    call::delete(client, &format!("{PODS}/second"), &options)
        .await
        .unwrap();
}

async fn gates(client: &Client) {
    let gated = pod(
        "gated",
        "100m",
        json!({"schedulingGates": [{"name": "example.com/g"}]}),
    );
    let created = call::create(client, PODS, &gated).await.unwrap();
    let reported = condition(&created, "PodScheduled");
    assert_eq!(reported["reason"], "SchedulingGated");
    let path = format!("{PODS}/gated");
    let opened = call::edit(client, &path, |pod| {
        pod["spec"]["schedulingGates"] = Value::Null;
        Ok(true)
    });
    opened.await.unwrap();
    wait_for(client, &path, |pod| pod["status"]["phase"] == "Running").await;
}

async fn preemption(client: &Client) {
    let class = json!({"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass",
                       "metadata": {"name": "high"}, "value": 1000});
    let classes = "/apis/scheduling.k8s.io/v1/priorityclasses";
    call::create(client, classes, &class).await.unwrap();
    let high = pod("high", "7", json!({"priorityClassName": "high"}));
    call::create(client, PODS, &high).await.unwrap();
    wait_for(client, &format!("{PODS}/high"), |pod| {
        pod["status"]["phase"] == "Running"
    })
    .await;
    let gone = call::get(client, &format!("{PODS}/first")).await;
    assert!(gone.unwrap_err().is_not_found());
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn pods_are_bound_or_marked_unschedulable() {
        let (cluster, client) = start().await;
        call::create(&client, PODS, &pod("first", "7", json!({})))
            .await
            .unwrap();
        let path = |name: &str| format!("{PODS}/{name}");
        let waiting = wait_for(&client, &path("first"), |pod| {
            !condition(pod, "PodScheduled").is_null()
        })
        .await;
        let reported = condition(&waiting, "PodScheduled");
        assert_eq!(reported["reason"], "Unschedulable");
        assert_eq!(reported["message"], "no nodes available to schedule pods");
        // Once a node registers, the pod is bound, runs and gets an IP.
        let _nodes = hollow_nodes(&cluster, 1);
        untaint_nodes(&client, 1).await;
        let running = wait_for(&client, &path("first"), |pod| {
            pod["status"]["phase"] == "Running"
        })
        .await;
        assert_eq!(running["spec"]["nodeName"], "hollow-0");
        assert_eq!(condition(&running, "PodScheduled")["status"], "True");
        assert!(!call::text(&running, "/status/podIP").is_empty());
        let note = "Successfully assigned default/first to hollow-0";
        has_event(&client, "first", "Scheduled", note).await;
        volumes(&client).await;
        unschedulable_pod(&client).await;
        preemption(&client).await;
        gates(&client).await;
    }

    /// 300 identical pods on 100 identical nodes. Each pod is large enough to change the scores, so every node gets three.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn many_pods_are_spread_evenly() {
        let (cluster, client) = start().await;
        let _nodes = hollow_nodes(&cluster, 100);
        untaint_nodes(&client, 100).await;
        // Once the scheduler uses the node that was untainted last, it knows of all.
        let last = call::list(&client, "/api/v1/nodes")
            .await
            .unwrap()
            .pop()
            .unwrap();
        let pinned = json!({"nodeSelector": {"kubernetes.io/hostname": last["metadata"]["name"]}});
        call::create(&client, PODS, &pod("p0", "700m", pinned))
            .await
            .unwrap();
        wait_for(&client, &format!("{PODS}/p0"), |pod| {
            pod["spec"]["nodeName"].is_string()
        })
        .await;
        let creating = (1..300).map(|at| {
            let client = &client;
            async move {
                let pod = pod(&format!("p{at}"), "700m", json!({}));
                call::create(client, PODS, &pod).await.unwrap();
            }
        });
        // A request that queues for too long is retried, and would then find its own pod.
        futures::stream::iter(creating)
            .for_each_concurrent(32, |it| it)
            .await;
        for at in 0..300 {
            let path = format!("{PODS}/p{at}");
            wait_for(&client, &path, |pod| pod["status"]["phase"] == "Running").await;
        }
        let mut counts = std::collections::BTreeMap::new();
        for pod in call::list(&client, PODS).await.unwrap() {
            *counts
                .entry(call::text(&pod, "/spec/nodeName").to_owned())
                .or_insert(0) += 1;
        }
        assert_eq!(counts.len(), 100);
        assert!(counts.values().all(|count| *count == 3), "{counts:?}");
    }
}
