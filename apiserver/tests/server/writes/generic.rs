//! Tests of the create, update and patch behaviour that all kinds share.

use serde_json::json;

use super::{APPS, CORE, deployment};
use crate::support::Client;

pub(super) async fn create_ignores_what_the_server_sets(client: &Client) {
    let owner = json!({"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": "1"});
    let class = json!({
        "metadata": {
            "name": "c", "namespace": "any", "uid": "mine", "deletionTimestamp": "2001-01-01T00:00:00Z",
            "ownerReferences": [owner, owner],
        },
        "provisioner": "example.com/none",
    });
    let path = "/apis/storage.k8s.io/v1/storageclasses";
    let response = client.post(path, &class).await;
    assert!(response.warnings()[0].ends_with("duplicate UID(s) observed: 1"));
    let metadata = &response.ok()["metadata"];
    assert_eq!(metadata["ownerReferences"], json!([owner]));
    assert_ne!(metadata["uid"], "mine");
    assert!(metadata["namespace"].is_null() && metadata["deletionTimestamp"].is_null());
}

pub(super) async fn update_checks_identity(client: &Client) {
    let object = json!({"metadata": {"name": "identity"}, "data": {"a": "b"}});
    client
        .post(&format!("{CORE}/configmaps"), &object)
        .await
        .ok();
    let path = format!("{CORE}/configmaps/identity");
    for (metadata, code, message) in [
        (json!({}), 400, "was undeterminable: name must be provided"),
        (
            json!({"name": "identity", "uid": "x"}),
            409,
            "Precondition failed: UID in precondition: x",
        ),
        (
            json!({"name": "identity", "resourceVersion": "1"}),
            409,
            "the object has been modified",
        ),
        (
            json!({"name": "identity", "resourceVersion": "x"}),
            500,
            "invalid syntax",
        ),
        (
            json!({"name": "identity", "deletionTimestamp": "2001-01-01T00:00:00Z"}),
            422,
            "field is immutable",
        ),
    ] {
        let response = client.put(&path, &json!({"metadata": metadata})).await;
        assert_eq!(response.code, code, "{}", response.text);
        assert!(response.message().contains(message), "{}", response.text);
    }
    let new_uid = json!({"metadata": {"uid": "x"}});
    assert_eq!(client.patch(&path, "merge", &new_uid).await.code, 422);
    let reset = json!({"metadata": {"name": "identity", "managedFields": []}, "data": {"a": "b"}});
    assert!(client.put(&path, &reset).await.ok()["metadata"]["managedFields"].is_null());
}

pub(super) async fn undecodable_patches_are_rejected(client: &Client) {
    let object = json!({"metadata": {"name": "patched"}});
    client
        .post(&format!("{CORE}/configmaps"), &object)
        .await
        .ok();
    let path = format!("{CORE}/configmaps/patched?fieldManager=test");
    for (kind, patch, code, message) in [
        (
            "json",
            json!({}),
            400,
            "cannot unmarshal object into Go value of type []handlers.jsonPatchOp",
        ),
        ("merge", json!(null), 400, "Invalid JSON Patch"),
        (
            "merge",
            json!({"data": 1}),
            422,
            "ConfigMap.data of type map[string]string",
        ),
        (
            "strategic-merge",
            json!({"data": {"a": 1}}),
            422,
            "\"map[data:map[a:1]]\": cannot convert int64 to string",
        ),
        (
            "apply",
            json!({"apiVersion": "v1", "kind": "ConfigMap", "x": 1}),
            500,
            ".x: field not declared in schema",
        ),
    ] {
        let response = client.patch(&path, kind, &patch).await;
        assert_eq!(response.code, code, "{}", response.text);
        assert!(response.message().ends_with(message), "{}", response.text);
    }
}

pub(super) async fn a_dry_run_is_defaulted_like_a_stored_object(client: &Client) {
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]});
    let job = json!({"metadata": {"name": "dry"}, "spec": {"template": {"spec": pod}}});
    for query in ["?dryRun=All", ""] {
        let path = format!("/apis/batch/v1/namespaces/default/jobs{query}");
        let created = client.post(&path, &job).await.ok();
        assert_eq!(created["metadata"]["labels"]["job-name"], "dry", "{query}");
    }
}

pub(super) async fn a_float_is_no_integer_in_a_merge_patch(client: &Client) {
    client
        .post(&format!("{APPS}/deployments"), &deployment("float"))
        .await
        .ok();
    let path = format!("{APPS}/deployments/float");
    let patch = json!({"spec": {"replicas": 2.0}});
    let rejected = client.patch(&path, "merge", &patch).await;
    assert_eq!(rejected.code, 422);
    assert!(rejected.message().contains("cannot unmarshal number 2.0"));
    let patched = client.patch(&path, "strategic-merge", &patch).await.ok();
    assert_eq!(patched["spec"]["replicas"], 2);
}
