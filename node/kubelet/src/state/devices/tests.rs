//! The inventory, the checkpoint and the limits, against a plugin that never responds.

use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use pluginapi::device::{ContainerAllocateResponse, Device, ListAndWatchResponse, RegisterRequest};
use serde_json::json;
use tokio::sync::Notify;

use super::inventory::{Allocation, CAPACITY_RETENTION, Holder, Resource};
use super::plugin::{self, Plugin};
use super::*;

const GPU: &str = "example.test/gpu";

fn pod(uid: &str, count: u32) -> Pod {
    let container = json!({"name": "a", "resources": {"limits": {GPU: count.to_string()}}});
    let pod = json!({"metadata": {"uid": uid}, "spec": {"containers": [container]}});
    serde_json::from_value(pod).unwrap()
}

fn allocation(id: &str, is_reusable: bool) -> Allocation {
    Allocation {
        container: "a".to_owned(),
        resource: GPU.to_owned(),
        ids: vec![id.to_owned()],
        is_reusable,
        needs_pre_start: false,
        response: ContainerAllocateResponse::default(),
    }
}

/// A manager whose devices are `a` to `d`, of which `d` is unhealthy, and whose pod `old` has these.
fn manager(root: &Path, allocations: Vec<Allocation>) -> Arc<DeviceManager> {
    let manager = DeviceManager::load(root, "boot");
    let devices = ["a", "b", "c", "d"].map(|id| (id.to_owned(), id != "d"));
    let resource = Resource {
        plugin: Ok(Plugin::unresponsive()),
        devices: Some(devices.into()),
        ..Resource::new(4)
    };
    let worker = Some(Arc::default());
    let mut inventory = manager.inventory.lock();
    inventory.resources.insert(GPU.to_owned(), resource);
    (inventory.pods).insert(
        "old".to_owned(),
        Holder {
            allocations,
            worker,
        },
    );
    manager.save(&inventory).unwrap();
    drop(inventory);
    manager
}

fn counts(manager: &DeviceManager) -> [String; 2] {
    let (mut capacity, mut allocatable) = (List::new(), List::new());
    manager.add_resources(&mut capacity, &mut allocatable);
    [capacity, allocatable].map(|list| list[GPU].0.clone())
}

#[tokio::test]
async fn devices_of_init_containers_are_reused_until_a_lasting_container_has_them() {
    let root = tempfile::tempdir().unwrap();
    let own = [("a", true), ("b", true), ("a", false)];
    let manager = manager(root.path(), own.map(|(id, it)| allocation(id, it)).into());
    let inventory = manager.inventory.lock();
    let pick = |uid, count| {
        let candidates = inventory.candidates(uid, GPU, count).ok()?;
        // A preference for a taken, unhealthy or unknown device is ignored.
        Some(candidates.pick(count, &["a", "d", "z"].map(str::to_owned)))
    };
    assert_eq!(pick("old", 1).unwrap(), ["b"]);
    assert_eq!(pick("old", 2).unwrap(), ["b", "c"]);
    assert_eq!(pick("old", 3), None);
    assert_eq!(pick("new", 1).unwrap(), ["c"]);
    assert_eq!(pick("new", 2), None);
}

#[tokio::test]
async fn a_pod_waits_only_for_the_devices_of_a_deleted_pod() {
    let root = tempfile::tempdir().unwrap();
    let manager = manager(root.path(), vec![allocation("a", false)]);
    let candidates = || manager.inventory.lock().candidates("new", GPU, 3);
    let shortage = candidates().err().unwrap();
    assert_eq!(
        shortage.message,
        "requested number of devices unavailable for example.test/gpu. Requested: 3, Available: 2"
    );
    assert!(!shortage.is_transient);
    manager.expect_release("old");
    assert!(candidates().err().unwrap().is_transient);
    manager.release(|uid| uid == "old");
    assert!(candidates().is_ok());
}

#[tokio::test(start_paused = true)]
async fn pods_of_a_hanging_plugin_time_out_and_others_do_not_wait() {
    let root = tempfile::tempdir().unwrap();
    let manager = manager(root.path(), Vec::new());
    let worker = Arc::new(Notify::new());
    let pods: Vec<Pod> = (0..20).map(|index| pod(&index.to_string(), 1)).collect();
    let all = futures::future::join_all(pods.iter().map(|pod| manager.allocate(pod, &worker)));
    let other = async {
        let (started_at, pod) = (tokio::time::Instant::now(), pod("other", 0));
        manager.allocate(&pod, &worker).await.unwrap();
        assert_eq!(started_at.elapsed(), Duration::ZERO);
    };
    let (results, ()) = tokio::join!(all, other);
    let errors: Vec<String> = results
        .into_iter()
        .map(|it| it.unwrap_err().to_string())
        .collect();
    assert_eq!(
        errors[0],
        "device plugin Allocate rpc for example.test/gpu failed with err: no response within 30s"
    );
    assert!(
        errors[19].contains("was busy with other pods"),
        "{errors:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn the_checkpoint_holds_for_one_boot() {
    let root = tempfile::tempdir().unwrap();
    let first = manager(root.path(), vec![allocation("a", false)]);
    assert_eq!(counts(&first), ["4", "3"]);
    let (worker, old) = (Arc::new(Notify::new()), pod("old", 1));

    let restarted = DeviceManager::load(root.path(), "boot");
    assert_eq!(counts(&restarted), ["4", "0"]);
    restarted.allocate(&old, &worker).await.unwrap();
    tokio::time::advance(CAPACITY_RETENTION).await;
    assert_eq!(counts(&restarted), ["0", "0"]);

    let rebooted = DeviceManager::load(root.path(), "next boot");
    assert_eq!(
        rebooted
            .allocate(&old, &worker)
            .await
            .unwrap_err()
            .to_string(),
        "device plugin of example.test/gpu is unavailable: it has not registered since the kubelet started"
    );

    std::fs::write(root.path().join(checkpoint::FILE), "{").unwrap();
    let damaged = DeviceManager::load(root.path(), "boot");
    assert!(damaged.inventory.lock().resources.is_empty());
}

#[test]
fn oversized_device_lists_are_refused() {
    let list = |count: usize, length: usize| {
        let device = Device {
            id: "x".repeat(length),
            health: String::new(),
        };
        let devices = vec![device; count];
        plugin::devices(ListAndWatchResponse { devices })
    };
    assert_eq!(list(2, 256).unwrap().len(), 1);
    for (count, length) in [(1, 0), (1, 257), (100_001, 1)] {
        assert!(list(count, length).is_err(), "{count} of {length} bytes");
    }
}

#[test]
fn registrations_are_validated() {
    let validate = |[version, name, endpoint]: [&str; 3]| {
        registration::validate(&RegisterRequest {
            version: version.to_owned(),
            resource_name: name.to_owned(),
            endpoint: endpoint.to_owned(),
        })
    };
    validate(["v1beta1", GPU, "gpu.sock"]).unwrap();
    for request in [
        ["v1alpha", GPU, "gpu.sock"],
        ["v1beta1", "cpu", "gpu.sock"],
        ["v1beta1", "kubernetes.io/gpu", "gpu.sock"],
        ["v1beta1", "example.test/a b", "gpu.sock"],
        ["v1beta1", GPU, "../gpu.sock"],
        ["v1beta1", GPU, "kubelet.sock"],
    ] {
        assert!(validate(request).is_err(), "{request:?}");
    }
}
