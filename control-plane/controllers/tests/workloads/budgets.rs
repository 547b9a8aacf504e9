//! PodDisruptionBudgets and evictions.

use serde_json::json;

use crate::cluster::Cluster;

pub(crate) async fn block_evictions(cluster: &Cluster) {
    cluster.kubectl("create deployment web --image=one --replicas=2");
    cluster.kubectl("create poddisruptionbudget web --selector=app=web --min-available=1");
    let path = "/apis/policy/v1/namespaces/default/poddisruptionbudgets/web";
    cluster
        .wait_for(path, |budget| budget["status"]["disruptionsAllowed"] == 1)
        .await;
    let use_percentage = |budget: &mut serde_json::Value| {
        budget["spec"]["minAvailable"] = json!("100%");
    };
    cluster.edit(path, use_percentage).await;
    let budget = cluster
        .wait_for(path, |budget| budget["status"]["disruptionsAllowed"] == 0)
        .await;
    assert_eq!(budget["status"]["expectedPods"], 2);
    assert_eq!(
        budget["status"]["conditions"][0]["reason"],
        "InsufficientPods"
    );
    let pods = cluster.pods("app=web", |pods| pods.len() == 2).await;
    let name = reconcile::call::text(&pods[0], "/metadata/name");
    let eviction =
        json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}});
    let eviction_path = format!("/api/v1/namespaces/default/pods/{name}/eviction");
    let rejected = reconcile::call::create(&cluster.client, &eviction_path, &eviction).await;
    assert_eq!(rejected.unwrap_err().code(), Some(429));
    cluster.delete(path).await;
    cluster.kubectl("delete deployment web");
    cluster.pods("", <[_]>::is_empty).await;
}
