//! The `scale` subresource.

use serde_json::json;

use super::{APPS, deployment};
use crate::support::Client;

pub(super) async fn apply_owns_the_replicas(client: &Client) {
    let create = format!("{APPS}/deployments?fieldManager=creator");
    client.post(&create, &deployment("scaled")).await.ok();
    let path = format!("{APPS}/deployments/scaled");
    let scale = json!({"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": {"name": "scaled"}, "spec": {"replicas": 3}});
    let apply = format!("{path}/scale?fieldManager=scaler");
    let conflict = client.patch(&apply, "apply", &scale).await;
    assert_eq!(
        conflict.json["details"]["causes"][0]["field"],
        ".spec.replicas"
    );
    let applied = client
        .patch(&format!("{apply}&force=true"), "apply", &scale)
        .await
        .ok();
    assert_eq!(
        (&applied["kind"], &applied["spec"]),
        (&scale["kind"], &scale["spec"])
    );
    let scaled = client.get(&path).await.ok();
    assert_eq!(scaled["spec"]["replicas"], 3);
    assert_eq!(scaled["metadata"]["generation"], 2);
    let [scaler, creator] = &scaled["metadata"]["managedFields"].as_array().unwrap()[..] else {
        panic!("{scaled}");
    };
    assert_eq!(scaler["subresource"], "scale");
    assert_eq!(scaler["fieldsV1"], json!({"f:spec": {"f:replicas": {}}}));
    assert!(creator["fieldsV1"]["f:spec"]["f:replicas"].is_null());
}
