//! Volumes whose sources are missing, or go away under a running pod.

use std::path::Path;

use harness::wait_until;
use reconcile::call;
use serde_json::json;

use crate::cluster::{Cluster, POD};
use crate::lifecycle::runs;

const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_config_map_stops_neither_restarts_nor_other_volumes() {
    let mut cluster = Cluster::start().await;
    let names = ["deleted", "edited"];
    for name in names {
        cluster
            .post(
                CONFIG_MAPS,
                &json!({"metadata": {"name": name}, "data": {"key": "old"}}),
            )
            .await;
    }
    let mounts = names.map(|name| json!({"name": name, "mountPath": name}));
    let spec = json!({
        "containers": [{"name": "a", "image": "nginx:1", "volumeMounts": mounts}],
        "volumes": names.map(|name| json!({"name": name, "configMap": {"name": name}})),
    });
    cluster.create(&spec).await;
    cluster.until(POD, runs("a", 0)).await;
    let [deleted, edited] = names.map(|name| format!("{CONFIG_MAPS}/{name}"));
    call::delete(&cluster.client, &deleted, &json!({}))
        .await
        .unwrap();
    cluster
        .until_event("FailedMount", "configmap \"deleted\" not found")
        .await;
    cluster
        .patch(&edited, &json!({"data": {"key": "new"}}))
        .await;
    let mounts = cluster.runtime.config("a").mounts;
    let read = |index: usize| {
        std::fs::read_to_string(Path::new(&mounts[index].host_path).join("key")).unwrap_or_default()
    };
    wait_until(|| read(1) == "new");
    for restarts in 1..=2 {
        cluster.runtime.exit("a", 1);
        cluster.until(POD, runs("a", restarts)).await;
        cluster.restart().await;
    }
    assert_eq!(read(0), "old");
}

#[tokio::test(flavor = "multi_thread")]
async fn volumes_that_no_container_uses_are_not_set_up() {
    let cluster = Cluster::start().await;
    let volumes = json!([
        {"name": "secret", "secret": {"secretName": "absent"}},
        {"name": "claim", "persistentVolumeClaim": {"claimName": "absent"}},
    ]);
    cluster
        .create(&json!({"containers": [{"name": "a", "image": "nginx:1"}], "volumes": volumes}))
        .await;
    cluster.until(POD, runs("a", 0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_variable_comes_from_a_file_that_an_init_container_wrote() {
    let cluster = Cluster::start().await;
    let source = json!({"fileKeyRef": {"volumeName": "v", "path": "app.env", "key": "SHARD"}});
    let spec = json!({
        "initContainers": [{"name": "i", "image": "nginx:1", "volumeMounts": [{"name": "v", "mountPath": "/v"}]}],
        "containers": [{"name": "a", "image": "nginx:1", "env": [{"name": "ID", "valueFrom": source}]}],
        "volumes": [{"name": "v", "emptyDir": {}}],
    });
    cluster.create(&spec).await;
    cluster.until(POD, runs("i", 0)).await;
    let volume = cluster.runtime.config("i").mounts.swap_remove(0).host_path;
    std::fs::write(Path::new(&volume).join("app.env"), "SHARD='7'\n").unwrap();
    cluster.runtime.exit("i", 0);
    cluster.until(POD, runs("a", 0)).await;
    let variables = cluster.runtime.config("a").envs;
    assert!(variables.iter().any(|it| it.key == "ID" && it.value == "7"));
}
