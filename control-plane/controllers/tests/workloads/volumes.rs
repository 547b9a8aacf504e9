//! Binding and protection of PVCs and PVs.

use reconcile::call;
use serde_json::{Value, json};

use crate::cluster::Cluster;

pub(crate) async fn bind_to_claims(cluster: &Cluster) {
    let volumes = "/api/v1/persistentvolumes";
    let claims = "/api/v1/namespaces/default/persistentvolumeclaims";
    for (name, size) in [("large", "10Gi"), ("small", "2Gi")] {
        let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": {
            "capacity": {"storage": size}, "accessModes": ["ReadWriteOnce"], "storageClassName": "manual",
            "hostPath": {"path": "/nowhere"}, "persistentVolumeReclaimPolicy": "Retain"}});
        cluster.create(volumes, volume).await;
        cluster
            .wait_for(&format!("{volumes}/{name}"), |it| {
                it["status"]["phase"] == "Available"
            })
            .await;
    }
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "c"}, "spec": {
        "accessModes": ["ReadWriteOnce"], "storageClassName": "manual", "resources": {"requests": {"storage": "1Gi"}}}});
    cluster.create(claims, claim).await;
    let path = format!("{claims}/c");
    let claim = cluster
        .wait_for(&path, |claim| claim["status"]["phase"] == "Bound")
        .await;
    assert_eq!(claim["spec"]["volumeName"], "small");
    assert_eq!(claim["status"]["capacity"]["storage"], "2Gi");
    cluster
        .wait_for(&format!("{volumes}/small"), |it| {
            it["status"]["phase"] == "Bound"
        })
        .await;
    // A PVC that a pod uses is protected.
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "user"}, "spec": {
        "containers": [{"name": "c", "image": "i"}],
        "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "c"}}]}});
    cluster.create("/api/v1/namespaces/default/pods", pod).await;
    cluster
        .pods("", |pods| {
            pods.len() == 1 && pods[0]["status"]["phase"] == "Running"
        })
        .await;
    cluster.delete(&path).await;
    assert!(cluster.get(&path).await["metadata"]["deletionTimestamp"].is_string());
    cluster.delete("/api/v1/namespaces/default/pods/user").await;
    cluster.wait_for_deletion(&path).await;
    cluster
        .wait_for(&format!("{volumes}/small"), |it| {
            it["status"]["phase"] == "Released"
        })
        .await;
    for name in ["large", "small"] {
        cluster.delete(&format!("{volumes}/{name}")).await;
        cluster
            .wait_for_deletion(&format!("{volumes}/{name}"))
            .await;
    }
}

/// The test plays a CSI driver's sidecars.
pub(crate) async fn are_provisioned_and_attached(cluster: &Cluster) {
    const STORAGE: &str = "/apis/storage.k8s.io/v1";
    const PODS: &str = "/api/v1/namespaces/default/pods";
    const CLAIMS: &str = "/api/v1/namespaces/default/persistentvolumeclaims";
    const NAME: &str = "kubernetes.io/csi/csi.example^h";
    let (node, volume) = ("/api/v1/nodes/b", "/api/v1/persistentvolumes/made");
    let (claim, attachments) = (
        format!("{CLAIMS}/csi"),
        format!("{STORAGE}/volumeattachments"),
    );
    let set_status = async |path: &str, field: &str, value: Value| {
        let status = format!("{path}/status");
        let written = call::edit_at(&cluster.client, path, &status, |object| {
            object["status"][field] = value.clone();
            Ok(true)
        });
        written.await.unwrap();
    };
    let managed = "volumes.kubernetes.io/controller-managed-attach-detach";
    cluster
        .edit(node, |node| {
            node["metadata"]["annotations"][managed] = "true".into()
        })
        .await;
    let entry = json!({"name": "csi.example", "nodeID": "b", "allocatable": {"count": 1}});
    for (kind, object) in [
        (
            "csidrivers",
            json!({"metadata": {"name": "csi.example"}, "spec": {"storageCapacity": true}}),
        ),
        (
            "csinodes",
            json!({"metadata": {"name": "b"}, "spec": {"drivers": [entry]}}),
        ),
        (
            "namespaces/default/csistoragecapacities",
            json!({"metadata": {"name": "b"}, "storageClassName": "csi",
            "capacity": "1Gi", "nodeTopology": {"matchLabels": {"topology.kubernetes.io/zone": "z-b"}}}),
        ),
        (
            "storageclasses",
            json!({"metadata": {"name": "csi"}, "provisioner": "csi.example",
            "volumeBindingMode": "WaitForFirstConsumer"}),
        ),
    ] {
        cluster.create(&format!("{STORAGE}/{kind}"), object).await;
    }
    let start = async |name: &str| {
        let claim = json!({"metadata": {"name": name}, "spec": {"storageClassName": "csi",
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
        cluster.create(CLAIMS, claim).await;
        let pod = json!({"metadata": {"name": name}, "spec": {"containers": [{"name": "c", "image": "i"}],
            "nodeSelector": {"topology.kubernetes.io/zone": "z-b"},
            "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": name}}]}});
        cluster.create(PODS, pod).await;
    };
    start("csi").await;
    let provisioner = "volume.kubernetes.io/storage-provisioner";
    let annotated = cluster
        .wait_for(&claim, |it| {
            it["metadata"]["annotations"][provisioner] == "csi.example"
        })
        .await;
    assert_eq!(
        annotated["metadata"]["annotations"]["volume.kubernetes.io/selected-node"],
        "b"
    );
    let registered = json!({"metadata": {"name": "made", "annotations": {"pv.kubernetes.io/provisioned-by": "csi.example"}},
        "spec": {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": "csi",
            "persistentVolumeReclaimPolicy": "Delete", "csi": {"driver": "csi.example", "volumeHandle": "h"},
            "claimRef": {"namespace": "default", "name": "csi", "uid": annotated["metadata"]["uid"]}}});
    cluster
        .create("/api/v1/persistentvolumes", registered)
        .await;

    let list = cluster
        .wait_for(&attachments, |it| it["items"][0].is_object())
        .await;
    let spec = json!({"attacher": "csi.example", "nodeName": "b", "source": {"persistentVolumeName": "made"}});
    assert_eq!(list["items"][0]["spec"], spec);
    let attachment = format!(
        "{attachments}/{}",
        call::text(&list, "/items/0/metadata/name")
    );
    set_status(&attachment, "attached", true.into()).await;
    cluster
        .wait_for(node, |it| {
            it["status"]["volumesAttached"][0]["name"] == NAME
        })
        .await;

    start("excess").await;
    let is_full = |pod: &Value| {
        call::text(pod, "/status/conditions/0/message").contains("exceed max volume count")
    };
    cluster.wait_for(&format!("{PODS}/excess"), is_full).await;
    for name in ["excess", "csi"] {
        cluster.delete(&format!("{PODS}/{name}")).await;
        cluster.delete(&format!("{CLAIMS}/{name}")).await;
    }
    cluster.wait_for_deletion(&attachment).await;
    assert!(cluster.get(node).await["status"]["volumesAttached"].is_null());
    cluster
        .wait_for(volume, |it| it["status"]["phase"] == "Released")
        .await;
    cluster.delete(volume).await;
}
