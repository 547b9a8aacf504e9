//! When PVCs are deleted, and which gets a PV. The results are those of kube-controller-manager 1.34, except that it
//! leaves the owner of a PVC without a pod unchanged.

use reconcile::call;
use serde_json::{Value, json};

use crate::cluster::Cluster;

const CLAIMS: &str = "/api/v1/namespaces/default/persistentvolumeclaims";
const VOLUMES: &str = "/api/v1/persistentvolumes";

fn claim_spec(class: &str) -> Value {
    json!({"storageClassName": class, "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}})
}

pub(crate) async fn follow_the_retention_policy(cluster: &Cluster) {
    let sets = "/apis/apps/v1/namespaces/default/statefulsets";
    let labels = json!({"app": "kept"});
    let set = json!({"metadata": {"name": "kept"}, "spec": {
        "replicas": 4, "podManagementPolicy": "Parallel", "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"nodeName": "a", "containers": [{"name": "c", "image": "i"}]}},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim_spec("none")}]}});
    cluster.create(sets, set).await;
    let path = format!("{sets}/kept");
    cluster
        .wait_for(&path, |set| set["status"]["readyReplicas"] == 4)
        .await;
    let claim = |ordinal: u8| format!("{CLAIMS}/data-kept-{ordinal}");
    let change = async |replicas: usize, scaled: &str, deleted: &str| {
        let policy = json!({"whenScaled": scaled, "whenDeleted": deleted});
        let edit = |set: &mut Value| {
            set["spec"]["replicas"] = replicas.into();
            set["spec"]["persistentVolumeClaimRetentionPolicy"] = policy.clone();
        };
        cluster.edit(&path, edit).await;
        cluster
            .pods("app=kept", |pods| pods.len() == replicas)
            .await;
    };
    let has_owner = async |ordinal, kind: &str| {
        let is_match = |claim: &Value| {
            claim.is_object() && call::text(claim, "/metadata/ownerReferences/0/kind") == kind
        };
        cluster.wait_for(&claim(ordinal), is_match).await
    };

    // This PVC waits for the pod that is to go.
    cluster.delete(&claim(3)).await;
    change(3, "Retain", "Retain").await;
    cluster.wait_for_deletion(&claim(3)).await;
    change(2, "Delete", "Delete").await;
    cluster.wait_for_deletion(&claim(2)).await;
    has_owner(1, "StatefulSet").await;
    change(1, "Retain", "Delete").await;
    change(1, "Retain", "Retain").await;
    for ordinal in [0, 1] {
        has_owner(ordinal, "").await;
    }
    cluster.delete(&path).await;
    cluster.pods("app=kept", <[_]>::is_empty).await;
    for ordinal in [0, 1] {
        assert!(!call::is_deleting(&cluster.get(&claim(ordinal)).await));
    }
}

pub(crate) async fn regain_their_volumes(cluster: &Cluster) {
    let volume = json!({"metadata": {"name": "again"}, "spec": {"storageClassName": "again",
        "capacity": {"storage": "1Mi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/nowhere"}}});
    let (path, owner) = (format!("{VOLUMES}/again"), format!("{CLAIMS}/owner"));
    let claim = |name: &str| json!({"metadata": {"name": name}, "spec": claim_spec("again")});
    let has_phase = async |phase: &str| {
        cluster
            .wait_for(&owner, |it| it["status"]["phase"] == phase)
            .await
    };
    let is_owned = async || {
        let is_bound =
            |it: &Value| it["status"]["phase"] == "Bound" && it["spec"]["claimRef"].is_object();
        assert_eq!(
            cluster.wait_for(&path, is_bound).await["spec"]["claimRef"]["name"],
            "owner"
        );
        has_phase("Bound").await;
    };
    cluster.create(VOLUMES, volume.clone()).await;
    cluster.create(CLAIMS, claim("owner")).await;
    is_owned().await;
    cluster.create(CLAIMS, claim("another")).await;

    cluster
        .edit(&path, |it| it["spec"]["claimRef"] = Value::Null)
        .await;
    is_owned().await;
    cluster.delete(&path).await;
    cluster
        .edit(&path, |it| it["metadata"]["finalizers"] = Value::Null)
        .await;
    has_phase("Lost").await;
    cluster.create(VOLUMES, volume).await;
    is_owned().await;
}
