//! ReplicaSets, ReplicationControllers, DaemonSets and StatefulSets.

use reconcile::call;
use serde_json::{Value, json};

use crate::cluster::Cluster;

fn template(app: &str) -> Value {
    json!({"metadata": {"labels": {"app": app}}, "spec": {"containers": [{"name": "c", "image": "i"}]}})
}

fn is_ready(pod: &Value) -> bool {
    pod["status"]["conditions"][0]["status"] == "True" && !call::is_deleting(pod)
}

pub(crate) async fn replicas(cluster: &Cluster) {
    let sets = "/apis/apps/v1/namespaces/default/replicasets";
    let controllers = "/api/v1/namespaces/default/replicationcontrollers";
    // An existing orphan is adopted.
    let mut orphan = template("rs");
    orphan["apiVersion"] = "v1".into();
    orphan["kind"] = "Pod".into();
    orphan["metadata"]["name"] = "orphan".into();
    cluster
        .create("/api/v1/namespaces/default/pods", orphan)
        .await;
    // A controller that sees the ReplicaSet before the pod creates one pod too many.
    cluster
        .wait_for("/api/v1/namespaces/default/pods/orphan", is_ready)
        .await;
    let set = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"name": "rs"}, "spec": {
        "replicas": 5, "selector": {"matchLabels": {"app": "rs"}}, "template": template("rs")}});
    cluster.create(sets, set).await;
    let controller = json!({"apiVersion": "v1", "kind": "ReplicationController", "metadata": {"name": "rc"}, "spec": {
        "replicas": 2, "selector": {"app": "rc"}, "template": template("rc")}});
    cluster.create(controllers, controller).await;
    let path = format!("{sets}/rs");
    let set = cluster
        .wait_for(&path, |set| set["status"]["availableReplicas"] == 5)
        .await;
    assert_eq!(set["status"]["replicas"], 5);
    assert_eq!(set["status"]["fullyLabeledReplicas"], 5);
    // Kubernetes before 1.35 drops the field.
    if std::env::var_os("PINTLE_KUBE_APISERVER").is_none() {
        assert_eq!(set["status"]["terminatingReplicas"], 0);
    }
    cluster
        .wait_for(&format!("{controllers}/rc"), |it| {
            it["status"]["readyReplicas"] == 2
        })
        .await;
    let pods = cluster.pods("app=rs", |pods| pods.len() == 5).await;
    assert!(pods.iter().any(|pod| pod["metadata"]["name"] == "orphan"));
    // A pod that no longer matches is released and replaced.
    cluster
        .edit("/api/v1/namespaces/default/pods/orphan", |pod| {
            pod["metadata"]["labels"]["app"] = "x".into()
        })
        .await;
    cluster
        .wait_for("/api/v1/namespaces/default/pods/orphan", |pod| {
            pod["metadata"]["ownerReferences"].is_null()
        })
        .await;
    cluster
        .pods("app=rs", |pods| {
            pods.len() == 5 && pods.iter().all(is_ready)
        })
        .await;
    cluster
        .edit(&path, |set| set["spec"]["replicas"] = 1.into())
        .await;
    cluster.pods("app=rs", |pods| pods.len() == 1).await;
    cluster
        .wait_for(&path, |set| set["status"]["replicas"] == 1)
        .await;
    // Four were created besides the orphan, one as a replacement, and four were deleted.
    let events = "/api/v1/namespaces/default/events?fieldSelector=involvedObject.name%3Drs";
    cluster
        .wait_for(events, |events| call::array(events, "/items").len() == 9)
        .await;
    cluster.delete(&path).await;
    cluster.delete(&format!("{controllers}/rc")).await;
    cluster
        .delete("/api/v1/namespaces/default/pods/orphan")
        .await;
    cluster.pods("", <[_]>::is_empty).await;
}

pub(crate) async fn daemon_sets(cluster: &Cluster) {
    let sets = "/apis/apps/v1/namespaces/default/daemonsets";
    let set = json!({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "ds"}, "spec": {
        "selector": {"matchLabels": {"app": "ds"}}, "template": template("ds")}});
    cluster.create(sets, set).await;
    let path = format!("{sets}/ds");
    cluster
        .wait_for(&path, |set| set["status"]["numberAvailable"] == 2)
        .await;
    let pods = cluster.pods("app=ds", |pods| pods.len() == 2).await;
    let mut nodes: Vec<_> = pods
        .iter()
        .map(|pod| call::text(pod, "/spec/nodeName"))
        .collect();
    nodes.sort_unstable();
    assert_eq!(nodes, ["a", "b"]);
    cluster
        .edit(&path, |set| {
            set["spec"]["template"]["spec"]["containers"][0]["image"] = "j".into()
        })
        .await;
    let reported = cluster.kubectl("rollout status daemonset/ds --timeout=100s");
    assert!(
        reported.ends_with("daemon set \"ds\" successfully rolled out"),
        "{reported}"
    );
    let reported = cluster.kubectl("rollout undo daemonset/ds");
    assert_eq!(reported, "daemonset.apps/ds rolled back");
    let is_old = |pod: &Value| pod["spec"]["containers"][0]["image"] == "i" && is_ready(pod);
    cluster
        .pods("app=ds", |pods| pods.len() == 2 && pods.iter().all(is_old))
        .await;
    cluster
        .edit(&path, |set| {
            set["spec"]["template"]["spec"]["nodeSelector"] = json!({"no": "node"})
        })
        .await;
    cluster.pods("app=ds", <[_]>::is_empty).await;
    cluster.delete(&path).await;
}

pub(crate) async fn stateful_sets(cluster: &Cluster) {
    // Pods wait for their claims, and claims for volumes.
    for name in ["one", "two", "three"] {
        let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": {
            "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/nowhere"}}});
        cluster.create("/api/v1/persistentvolumes", volume).await;
    }
    let sets = "/apis/apps/v1/namespaces/default/statefulsets";
    let set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": {
        "replicas": 3, "serviceName": "db", "selector": {"matchLabels": {"app": "db"}}, "template": template("db"),
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}]}});
    cluster.create(sets, set).await;
    let path = format!("{sets}/db");
    cluster
        .wait_for(&path, |set| set["status"]["availableReplicas"] == 3)
        .await;
    let pods = cluster.pods("app=db", |pods| pods.len() == 3).await;
    let reported: Vec<_> = pods
        .iter()
        .map(|pod| {
            (
                call::text(pod, "/metadata/name"),
                call::text(pod, "/spec/hostname"),
            )
        })
        .collect();
    assert_eq!(
        reported,
        [("db-0", "db-0"), ("db-1", "db-1"), ("db-2", "db-2")]
    );
    let volume = &pods[1]["spec"]["volumes"][0];
    assert_eq!(volume["persistentVolumeClaim"]["claimName"], "data-db-1");
    cluster
        .wait_for(
            "/api/v1/namespaces/default/persistentvolumeclaims/data-db-1",
            Value::is_object,
        )
        .await;
    // The controller restores an identity label by an update, which must keep the fields that it does not cache.
    let (label, pod) = (
        "statefulset.kubernetes.io/pod-name",
        "/api/v1/namespaces/default/pods/db-1",
    );
    cluster
        .edit(pod, |pod| {
            pod["metadata"]["labels"][label] = "other".into();
            pod["metadata"]["annotations"]["kept"] = "yes".into();
        })
        .await;
    let restored = cluster
        .wait_for(pod, |pod| pod["metadata"]["labels"][label] == "db-1")
        .await;
    assert_eq!(restored["metadata"]["annotations"]["kept"], "yes");
    assert_eq!(restored["spec"], pods[1]["spec"]);
    let uid = pods[0]["metadata"]["uid"].clone();
    cluster
        .edit(&path, |set| {
            set["spec"]["template"]["spec"]["containers"][0]["image"] = "j".into()
        })
        .await;
    let reported = cluster.kubectl("rollout status statefulset/db --timeout=100s");
    // The API server defaults the partition to 0, so kubectl reports a partitioned rollout.
    assert!(
        reported.ends_with("partitioned roll out complete: 3 new pods have been updated..."),
        "{reported}"
    );
    let pods = cluster.pods("app=db", |pods| pods.len() == 3).await;
    assert!(pods[0]["metadata"]["uid"] != uid && pods[0]["spec"]["containers"][0]["image"] == "j");
    cluster
        .edit(&path, |set| set["spec"]["replicas"] = 1.into())
        .await;
    let pods = cluster.pods("app=db", |pods| pods.len() == 1).await;
    assert_eq!(pods[0]["metadata"]["name"], "db-0");
    cluster.delete(&path).await;
    cluster.pods("app=db", <[_]>::is_empty).await;
}
