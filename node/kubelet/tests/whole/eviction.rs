//! Eviction for a pod's own storage limits, and under node pressure.

use std::path::Path;

use serde_json::{Value, json};

use crate::cluster::Cluster;

fn disruption(pod: &Value) -> Option<&Value> {
    let mut conditions = pod["status"]["conditions"].as_array().unwrap().iter();
    conditions.find(|condition| condition["type"] == "DisruptionTarget")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_that_overfills_an_empty_dir_is_evicted() {
    let cluster = Cluster::start().await;
    let mounts = json!([{"name": "scratch", "mountPath": "/scratch"}]);
    let spec = json!({
        "containers": [{"name": "a", "image": "nginx:1", "volumeMounts": mounts}],
        "volumes": [{"name": "scratch", "emptyDir": {"sizeLimit": "64Ki"}}],
    });
    cluster.create(&spec).await;
    cluster.until_phase("Running").await;
    let volume = cluster.runtime.config("a").mounts.remove(0).host_path;
    let data: Vec<u8> = (0..128 << 10).map(|_| rand::random()).collect();
    std::fs::write(Path::new(&volume).join("data"), data).unwrap();

    let pod = cluster.until_phase("Failed").await;
    let message = r#"Usage of EmptyDir volume "scratch" exceeds the limit "64Ki". "#;
    assert_eq!(pod["status"]["reason"], "Evicted");
    assert_eq!(pod["status"]["message"], message);
    assert_eq!(disruption(&pod), None);
    assert!(cluster.runtime.is_stopped());
    cluster.until_event("Evicted", message).await;
}
