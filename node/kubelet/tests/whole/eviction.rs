//! Eviction for a pod's own storage limits, and under node pressure.

use std::path::Path;

use serde_json::{Value, json};

use crate::cluster::Cluster;

fn disruption(pod: &Value) -> Option<&Value> {
    let mut conditions = pod["status"]["conditions"].as_array().unwrap().iter();
    conditions.find(|condition| condition["type"] == "DisruptionTarget")
}

mod long {
    use super::*;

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

    #[tokio::test(flavor = "multi_thread")]
    async fn memory_pressure_rejects_best_effort_pods_and_evicts_others() {
        let flags =
            "--eviction-soft=memory.available<1Pi --eviction-soft-grace-period=memory.available=0s";
        let cluster = Cluster::with_flags(flags).await;
        cluster
            .until_event("NodeHasInsufficientMemory", "Node n1 status is now")
            .await;
        let mut spec = json!({"nodeName": "n1", "containers": [{"name": "a", "image": "nginx:1"}]});
        let pods = "/api/v1/namespaces/default/pods";
        cluster
            .post(pods, &json!({"metadata": {"name": "other"}, "spec": spec}))
            .await;
        cluster
            .until_event("Evicted", "The node had condition: [MemoryPressure]. ")
            .await;

        spec["containers"][0]["resources"] = json!({"requests": {"memory": "1Mi"}});
        cluster.create(&spec).await;
        let pod = cluster.until_phase("Failed").await;
        let message = disruption(&pod).unwrap()["message"].as_str().unwrap();
        let start = "The node was low on resource: memory. Threshold quantity: 1Pi, available: ";
        assert!(message.starts_with(start), "{message}");
    }
}
