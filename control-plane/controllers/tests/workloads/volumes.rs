//! Claims and volumes.

use serde_json::json;

use crate::cluster::Cluster;

pub(crate) async fn serve_claims(cluster: &Cluster) {
    let volumes = "/api/v1/persistentvolumes";
    let claims = "/api/v1/namespaces/default/persistentvolumeclaims";
    for (name, size) in [("large", "10Gi"), ("small", "2Gi")] {
        let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": {
            "capacity": {"storage": size}, "accessModes": ["ReadWriteOnce"], "storageClassName": "manual",
            "hostPath": {"path": "/nowhere"}, "persistentVolumeReclaimPolicy": "Retain"}});
        cluster.create(volumes, volume).await;
        cluster
            .comes(&format!("{volumes}/{name}"), |it| {
                it["status"]["phase"] == "Available"
            })
            .await;
    }
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "c"}, "spec": {
        "accessModes": ["ReadWriteOnce"], "storageClassName": "manual", "resources": {"requests": {"storage": "1Gi"}}}});
    cluster.create(claims, claim).await;
    let path = format!("{claims}/c");
    let claim = cluster
        .comes(&path, |claim| claim["status"]["phase"] == "Bound")
        .await;
    assert_eq!(claim["spec"]["volumeName"], "small");
    assert_eq!(claim["status"]["capacity"]["storage"], "2Gi");
    cluster
        .comes(&format!("{volumes}/small"), |it| {
            it["status"]["phase"] == "Bound"
        })
        .await;
    // A pod that uses it keeps it.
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
    cluster.goes(&path).await;
    cluster
        .comes(&format!("{volumes}/small"), |it| {
            it["status"]["phase"] == "Released"
        })
        .await;
    for name in ["large", "small"] {
        cluster.delete(&format!("{volumes}/{name}")).await;
        cluster.goes(&format!("{volumes}/{name}")).await;
    }
}
