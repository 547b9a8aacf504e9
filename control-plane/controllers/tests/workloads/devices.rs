//! The life of ResourceClaims. The pods are bound from the start, and the test allocates in place of the scheduler.

use reconcile::call;
use serde_json::{Value, json};

use crate::cluster::Cluster;

const GROUP: &str = "/apis/resource.k8s.io/v1";
const PODS: &str = "/api/v1/namespaces/default/pods";

pub(crate) async fn are_claimed_and_released(cluster: &Cluster) {
    let devices = json!({"requests": [{"name": "r", "exactly": {"deviceClassName": "gpu"}}]});
    let template = json!({"metadata": {"name": "gpu"}, "spec": {"spec": {"devices": devices}}});
    cluster
        .create(
            &format!("{GROUP}/namespaces/default/resourceclaimtemplates"),
            template,
        )
        .await;
    let pod = json!({"metadata": {"name": "claimant", "finalizers": ["example.com/kept"]}, "spec": {
        "nodeName": "a", "containers": [{"name": "c", "image": "i"}],
        "resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": "gpu"}]}});
    cluster.create(PODS, pod).await;
    let (pod, name) = (
        format!("{PODS}/claimant"),
        "/status/resourceClaimStatuses/0/resourceClaimName",
    );
    let named = cluster
        .wait_for(&pod, |it| it.pointer(name).is_some())
        .await;
    let claim = format!(
        "{GROUP}/namespaces/default/resourceclaims/{}",
        call::text(&named, name)
    );

    let protect = |it: &mut Value| {
        it["metadata"]["finalizers"] = json!(["resource.kubernetes.io/delete-protection"])
    };
    cluster.edit(&claim, protect).await;
    let device = json!({"request": "r", "driver": "example.com", "pool": "a", "device": "gpu"});
    let allocate =
        |it: &mut Value| it["status"] = json!({"allocation": {"devices": {"results": [device]}}});
    cluster.edit(&format!("{claim}/status"), allocate).await;
    cluster
        .wait_for(&claim, |it| {
            it["status"]["reservedFor"][0]["name"] == "claimant"
        })
        .await;

    let rule = json!({"metadata": {"name": "hot"}, "spec": {"deviceSelector": {"pool": "a"}, "taint": {"key": "hot", "effect": "NoExecute"}}});
    cluster
        .create(&format!("{GROUP}/devicetaintrules"), rule)
        .await;
    cluster.wait_for(&pod, call::is_deleting).await;
    // The pod still exists, so this is not the garbage collector's work.
    cluster.wait_for_deletion(&claim).await;
    let is_reported = |it: &Value| it["status"]["conditions"][0]["type"] == "EvictionInProgress";
    cluster
        .wait_for(&format!("{GROUP}/devicetaintrules/hot"), is_reported)
        .await;
    cluster
        .edit(&pod, |it| it["metadata"]["finalizers"] = Value::Null)
        .await;
}
