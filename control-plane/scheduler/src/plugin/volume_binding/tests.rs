use serde_json::{Value, json};

use super::*;
use crate::fixture::{node, pod, read, world};
use crate::plugin::node_volume_limits::NodeVolumeLimits;
use crate::view::csi::{Driver, Handle};

fn claim(name: &str, more: &Value) -> Arc<Claim> {
    let mut claim = json!({
        "metadata": {"name": name, "namespace": "n", "uid": name, "annotations": {}},
        "spec": {"storageClassName": "local", "accessModes": ["ReadWriteOnce"],
                 "resources": {"requests": {"storage": "1Gi"}}},
    });
    for (field, value) in more.as_object().unwrap() {
        claim["spec"][field] = value.clone();
    }
    if !claim["spec"]["volumeName"].is_null() {
        claim["metadata"]["annotations"]["pv.kubernetes.io/bind-completed"] = json!("yes");
    }
    let claim: k8s_openapi::api::core::v1::PersistentVolumeClaim = read(claim);
    Arc::new(claim.into())
}

fn volume(name: &str, size: &str, host: &str) -> Arc<Volume> {
    let terms = json!([{"matchExpressions": [
        {"key": "kubernetes.io/hostname", "operator": "In", "values": [host]},
    ]}]);
    let volume: k8s_openapi::api::core::v1::PersistentVolume = read(json!({
        "metadata": {"name": name},
        "spec": {"storageClassName": "local", "accessModes": ["ReadWriteOnce"],
                 "capacity": {"storage": size},
                 "nodeAffinity": {"required": {"nodeSelectorTerms": terms}}},
        "status": {"phase": "Available"},
    }));
    Arc::new(volume.into())
}

/// Nodes `a` and `b`, a `WaitForFirstConsumer` class, and these PVCs and PVs.
fn cluster(claims: &[Arc<Claim>], volumes: &[Arc<Volume>], provisioner: &str) -> Snapshot {
    let mut world = world(["a", "b"].map(|name| node(name, &json!({}), &json!({}))));
    for claim in claims {
        let key = (claim.namespace.clone(), claim.name.clone());
        world.storage.claims.insert(key, claim.clone());
    }
    for volume in volumes {
        world
            .storage
            .volumes
            .insert(volume.name.clone(), volume.clone());
    }
    let class: k8s_openapi::api::storage::v1::StorageClass = read(json!({
        "metadata": {"name": "local"}, "provisioner": provisioner,
        "volumeBindingMode": "WaitForFirstConsumer",
    }));
    world
        .storage
        .classes
        .insert("local".to_owned(), Arc::new(class.into()));
    world
}

fn using(claims: &[&str]) -> Pod {
    let volume = |name: &&str| json!({"name": name, "persistentVolumeClaim": {"claimName": name}});
    pod(
        "p",
        json!({"volumes": claims.iter().map(volume).collect::<Vec<_>>()}),
    )
}

fn on(world: &Snapshot, pod: &Pod, node: &str) -> Result<(), String> {
    let message = |rejection: Unschedulable| rejection.reasons.join(", ");
    let scope = VolumeBinding.prepare(pod, world).map_err(message)?;
    scope
        .check
        .unwrap()
        .fits(world.host(node).unwrap())
        .map_err(message)
}

const NONE: &str = "kubernetes.io/no-provisioner";
const NOT_FOUND: &str = "node(s) didn't find available persistent volumes to bind";

#[test]
fn unbound_claims_get_the_smallest_volume_on_the_node() {
    let volumes = [
        volume("big", "9Gi", "a"),
        volume("fit", "2Gi", "a"),
        volume("tiny", "1Mi", "b"),
    ];
    let world = cluster(&[claim("c", &json!({}))], &volumes, NONE);
    let pod = using(&["c"]);
    assert_eq!(on(&world, &pod, "a"), Ok(()));
    assert_eq!(on(&world, &pod, "b"), Err(NOT_FOUND.to_owned()));
    let bindings = bindings(&pod, &world.host("a").unwrap().node, &world.storage);
    assert_eq!(bindings.found[0].1.name, "fit");
    // Half of its capacity is requested.
    assert_eq!(capacity_score(&bindings), 50);
}

#[test]
fn two_claims_get_two_volumes() {
    let claims = [claim("c", &json!({})), claim("d", &json!({}))];
    let pod = using(&["c", "d"]);
    let one = cluster(&claims, &[volume("v", "2Gi", "a")], NONE);
    assert_eq!(on(&one, &pod, "a"), Err(NOT_FOUND.to_owned()));
    let two = cluster(
        &claims,
        &[volume("v", "2Gi", "a"), volume("w", "2Gi", "a")],
        NONE,
    );
    assert_eq!(on(&two, &pod, "a"), Ok(()));
}

#[test]
fn an_assumed_volume_is_not_matched_again() {
    let claims = [claim("c", &json!({})), claim("d", &json!({}))];
    let mut world = cluster(&claims, &[volume("v", "2Gi", "a")], NONE);
    world.storage.assume_binding("v", Some(&claims[0]));
    assert_eq!(on(&world, &using(&["d"]), "a"), Err(NOT_FOUND.to_owned()));
    assert_eq!(on(&world, &using(&["c"]), "a"), Ok(()));
}

#[test]
fn volumes_are_provisioned_for_the_selected_node() {
    let claims = [claim("c", &json!({}))];
    let mut world = cluster(&claims, &[], "example.com/maker");
    assert_eq!(on(&world, &using(&["c"]), "a"), Ok(()));
    world.storage.choose(&claims[0], Some("b"));
    assert_eq!(on(&world, &using(&["c"]), "a"), Err(NOT_FOUND.to_owned()));
    assert_eq!(on(&world, &using(&["c"]), "b"), Ok(()));
}

#[test]
fn bound_claims_tie_the_pod_to_their_nodes() {
    let bound = |volume: &str| claim("c", &json!({"volumeName": volume}));
    let world = cluster(&[bound("v")], &[volume("v", "2Gi", "a")], NONE);
    assert_eq!(on(&world, &using(&["c"]), "a"), Ok(()));
    let elsewhere = "node(s) didn't match PersistentVolume's node affinity";
    assert_eq!(on(&world, &using(&["c"]), "b"), Err(elsewhere.to_owned()));
    let world = cluster(&[bound("gone")], &[], NONE);
    let gone = "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)";
    assert_eq!(on(&world, &using(&["c"]), "a"), Err(gone.to_owned()));
}

#[test]
fn unusable_claims_are_reported() {
    let world = cluster(
        &[claim("c", &json!({"storageClassName": "other"}))],
        &[],
        NONE,
    );
    for (claim, expected) in [
        ("c", "pod has unbound immediate PersistentVolumeClaims"),
        ("d", "persistentvolumeclaim \"d\" not found"),
    ] {
        assert_eq!(on(&world, &using(&[claim]), "a"), Err(expected.to_owned()));
    }
}

#[test]
fn volumes_are_provisioned_only_where_the_driver_reports_capacity() {
    let mut world = cluster(&[claim("c", &json!({}))], &[], "d");
    let driver = Driver {
        reports_capacity: true,
        ..Driver::default()
    };
    world.storage.csi.drivers.insert("d".to_owned(), driver);
    for (host, class, largest) in [
        ("a", "local", "1Gi"),
        ("b", "local", "1023Mi"),
        ("b", "other", "5Gi"),
    ] {
        let capacity: k8s_openapi::api::storage::v1::CSIStorageCapacity = read(json!({
            "metadata": {}, "storageClassName": class, "capacity": "9Gi", "maximumVolumeSize": largest,
            "nodeTopology": {"matchLabels": {"kubernetes.io/hostname": host}},
        }));
        let key = (host.to_owned(), class.to_owned());
        world.storage.csi.capacities.insert(key, capacity.into());
    }
    assert_eq!(on(&world, &using(&["c"]), "a"), Ok(()));
    let full = "node(s) did not have enough free storage";
    assert_eq!(on(&world, &using(&["c"]), "b"), Err(full.to_owned()));
}

#[test]
fn csi_volumes_count_once_against_the_node_s_limit() {
    let claims = [
        claim("old", &json!({"volumeName": "v"})),
        claim("c", &json!({})),
        claim("d", &json!({})),
    ];
    let mut world = cluster(&claims, &[volume("v", "2Gi", "a")], "d");
    let csi = &mut world.storage.csi;
    let handle = Handle {
        driver: "d".to_owned(),
        id: "h".to_owned(),
    };
    csi.handles.insert("v".to_owned(), handle);
    csi.limits
        .insert("a".to_owned(), [("d".to_owned(), Some(2))].into());
    let fits = |world: &Snapshot, claims: &[&str], node: &str| {
        let mut host = world.host(node).unwrap().clone();
        host.add(Arc::new(using(&["old"])));
        let pod = using(claims);
        let check = NodeVolumeLimits
            .prepare(&pod, world)
            .unwrap()
            .check
            .unwrap();
        check
            .fits(&host)
            .map_err(|rejection| rejection.reasons.join(", "))
    };
    assert_eq!(fits(&world, &["old", "c"], "a"), Ok(()));
    assert_eq!(
        fits(&world, &["c", "d"], "a").unwrap_err(),
        "node(s) exceed max volume count"
    );
    assert_eq!(fits(&world, &["c", "d"], "b"), Ok(()));
    let driver = Driver {
        must_be_installed: true,
        ..Driver::default()
    };
    world.storage.csi.drivers.insert("d".to_owned(), driver);
    assert_eq!(
        fits(&world, &["c"], "b").unwrap_err(),
        "d CSI driver is not installed on the node"
    );
}
