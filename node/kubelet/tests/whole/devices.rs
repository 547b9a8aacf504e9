//! Device plugins, with a mock one, and pods that need dynamic resource allocation.

use pluginapi::pod_resources::pod_resources_lister_client::PodResourcesListerClient;
use pluginapi::pod_resources::{ContainerDevices, Empty, GetRequest};
use serde_json::{Value, json};

use crate::cluster::{Cluster, POD};
use crate::plugin::{Plugin, RESOURCE};

const PODS: &str = "/api/v1/namespaces/default/pods";

fn container(name: &str, devices: u32) -> Value {
    json!({
        "name": name, "image": "nginx:1", "args": ["$(GPUS)"], "env": [{"name": "MODE", "value": "pod"}],
        "resources": {"limits": {RESOURCE: devices.to_string()}},
    })
}

async fn until_counts(cluster: &Cluster, capacity: &str, allocatable: &str) {
    let has_counts = |node: &Value| {
        let count = |list: &str| &node["status"][list][RESOURCE];
        count("capacity") == capacity && count("allocatable") == allocatable
    };
    cluster.until("/api/v1/nodes/n1", has_counts).await;
}

/// Creates a pod with one container of the same name, and returns its status once it has this phase.
async fn run(cluster: &Cluster, name: &str, devices: u32, phase: &str) -> Value {
    let spec = json!({"nodeName": "n1", "containers": [container(name, devices)]});
    let pod = json!({"metadata": {"name": name}, "spec": spec});
    cluster.post(PODS, &pod).await;
    let has_phase = |pod: &Value| pod["status"]["phase"] == phase;
    cluster.until(&format!("{PODS}/{name}"), has_phase).await["status"].take()
}

/// Checks that the PodResources API lists one pod with one container, and these devices.
async fn assert_listed(cluster: &Cluster, allocated: [&str; 2], allocatable: [&str; 2]) {
    let entry = |id: &str| ContainerDevices {
        resource_name: RESOURCE.to_owned(),
        device_ids: vec![id.to_owned()],
    };
    let socket = format!(
        "unix://{}/pod-resources/kubelet.sock",
        cluster.root_dir().display()
    );
    let mut client = PodResourcesListerClient::connect(socket).await.unwrap();
    let all = client.get_allocatable_resources(Empty {}).await.unwrap();
    assert_eq!(all.into_inner().devices, allocatable.map(entry));
    let pods = client
        .list(Empty {})
        .await
        .unwrap()
        .into_inner()
        .pod_resources;
    assert_eq!((pods.len(), pods[0].containers.len()), (1, 1), "{pods:?}");
    assert_eq!(pods[0].containers[0].devices, allocated.map(entry));
    let request = |name: &str| GetRequest {
        pod_name: name.to_owned(),
        pod_namespace: "default".to_owned(),
    };
    let found = client.get(request(&pods[0].name)).await.unwrap();
    assert_eq!(found.get_ref().pod_resources.as_ref(), pods.first());
    let error = client.get(request("absent")).await.unwrap_err();
    assert_eq!(error.message(), "pod absent in namespace default not found");
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_pod_gets_devices_and_keeps_them_across_restarts() {
        let mut cluster = Cluster::start().await;
        let plugin = Plugin::new(cluster.root_dir());
        let mut devices = ["a", "b", "c", "d"].map(|id| (id, "Healthy"));
        devices[3].1 = "Unhealthy";
        plugin.list(&devices);
        plugin.register("first.sock").await;
        until_counts(&cluster, "4", "3").await;

        let spec =
            json!({"initContainers": [container("init", 1)], "containers": [container("a", 2)]});
        cluster.create(&spec).await;
        let initializes =
            |pod: &Value| pod["status"]["initContainerStatuses"][0]["started"] == true;
        cluster.until(POD, initializes).await;
        cluster.runtime.exit("init", 0);
        cluster.until_phase("Running").await;
        assert_eq!(
            plugin.take_calls(),
            ["Allocate c", "Allocate c,b", "PreStart c", "PreStart c,b"]
        );
        let config = cluster.runtime.config("a");
        assert_eq!(config.args, ["c,b"]);
        let mode = config.envs.iter().find(|it| it.key == "MODE").unwrap();
        assert_eq!(mode.value, "pod");
        let mut mounts = config.mounts.iter();
        assert!(mounts.any(|it| it.host_path == "/opt/driver" && it.readonly));
        assert_eq!(config.devices[0].container_path, "/dev/gpu");
        assert_eq!(config.cdi_devices[0].name, "example.test/gpu=all");
        assert_eq!(config.annotations["example.test/gpu"], "yes");

        devices[2].1 = "Unhealthy";
        plugin.list(&devices);
        until_counts(&cluster, "4", "2").await;
        let health = json!([{"name": RESOURCE, "resources": [
            {"resourceID": "c", "health": "Unhealthy"}, {"resourceID": "b", "health": "Healthy"},
        ]}]);
        let status = |pod: &Value| pod["status"]["containerStatuses"][0].clone();
        (cluster.until(POD, |pod| status(pod)["allocatedResourcesStatus"] == health)).await;

        cluster.restart().await;
        until_counts(&cluster, "4", "0").await;
        assert!(
            !cluster
                .root_dir()
                .join("device-plugins/first.sock")
                .exists()
        );
        plugin.register("second.sock").await;
        until_counts(&cluster, "4", "2").await;
        cluster.runtime.exit("a", 1);
        let restarted =
            |pod: &Value| status(pod)["restartCount"] == 1 && status(pod)["ready"] == true;
        cluster.until(POD, restarted).await;
        assert_eq!(plugin.take_calls(), ["PreStart c,b"]);
        assert_eq!(cluster.runtime.config("a").args, ["c,b"]);

        let rejected = run(&cluster, "surplus", 2, "Failed").await;
        assert_eq!(rejected["reason"], "UnexpectedAdmissionError");
        assert_eq!(
            rejected["message"],
            "Pod was rejected: Allocate failed due to requested number of devices unavailable for example.test/gpu. Requested: 2, Available: 1, which is unexpected"
        );
        assert_listed(&cluster, ["c", "b"], ["a", "b"]).await;
        cluster.delete(&json!({"gracePeriodSeconds": 0})).await;
        run(&cluster, "successor", 2, "Running").await;
        assert_eq!(cluster.runtime.config("successor").args, ["b,a"]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_broken_plugin_fails_only_the_pods_that_need_it() {
        let cluster = Cluster::start().await;
        let plugin = Plugin::new(cluster.root_dir());
        plugin.list(&[("broken", "Healthy")]);
        plugin.register("first.sock").await;
        until_counts(&cluster, "1", "1").await;
        run(&cluster, "unlucky", 1, "Failed").await;
        let cause = "Allocate rpc for example.test/gpu failed with err: rpc error: code = Internal desc = fell off the bus";
        cluster.until_event("UnexpectedAdmissionError", cause).await;

        plugin.list(&[(&"x".repeat(5 << 20), "Healthy")]);
        cluster.until_event("DevicePluginFailed", "too large").await;
        until_counts(&cluster, "1", "0").await;
        run(&cluster, "bystander", 0, "Running").await;

        // A pod that arrives while the plugin restarts waits for it.
        cluster
            .create(&json!({"containers": [container("a", 1)]}))
            .await;
        plugin.list(&[("repaired", "Healthy")]);
        plugin.register("second.sock").await;
        cluster.until_phase("Running").await;
        plugin.disconnect();
        (cluster.until_event("DevicePluginFailed", "ended the ListAndWatch stream")).await;
        until_counts(&cluster, "1", "0").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_pod_with_a_resource_claim_does_not_start_without_its_devices() {
        let cluster = Cluster::start().await;
        let spec = json!({
            "containers": [{"name": "a", "image": "nginx:1"}],
            "resourceClaims": [{"name": "gpu", "resourceClaimName": "gpu"}],
        });
        cluster.create(&spec).await;
        (cluster.until_event("FailedPrepareDynamicResources", "ResourceClaim gpu")).await;
        assert_eq!(cluster.runtime.sandbox_requests(), 0);
    }
}
