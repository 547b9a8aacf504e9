//! Finalizers, and the kinds that terminate before they go.

use apiserver::storage::{Store, route};
use reqwest::Method;
use serde_json::json;

use super::{CORE, merge};
use crate::support::{ApiServer, Client, Response, until};

pub(super) async fn the_last_finalizer_deletes(client: &Client) {
    let (all, path) = (format!("{CORE}/secrets"), format!("{CORE}/secrets/held"));
    let held = json!({"metadata": {"name": "held", "finalizers": ["example.com/a"]}});
    client.post(&all, &held).await.ok();
    assert_eq!(
        client.delete(&path).await.ok()["metadata"]["deletionGracePeriodSeconds"],
        0
    );
    let again = client.post(&all, &held).await;
    assert_eq!(
        again.message(),
        "object is being deleted: secrets \"held\" already exists"
    );
    let last = merge(client, &path, json!({"metadata": {"finalizers": null}})).await;
    assert!(last["metadata"]["finalizers"].is_null());
    assert_eq!(client.get(&path).await.code, 404);
}

pub(super) async fn namespaces_terminate_first(client: &Client) {
    let namespace = json!({"metadata": {"name": "n"}, "spec": {"finalizers": ["example.com/a"]}});
    let created = client.post("/api/v1/namespaces", &namespace).await.ok();
    assert_eq!(
        created["spec"]["finalizers"],
        json!(["example.com/a", "kubernetes"])
    );
    let mut terminating = client.delete("/api/v1/namespaces/n").await.ok();
    assert_eq!(terminating["status"]["phase"], "Terminating");
    assert_eq!(
        client.delete("/api/v1/namespaces/n").await.ok(),
        terminating
    );
    terminating["spec"] = json!({});
    client
        .put("/api/v1/namespaces/n/finalize", &terminating)
        .await
        .ok();
    assert_eq!(client.get("/api/v1/namespaces/n").await.code, 404);
}

pub(super) async fn custom_resources_go_before_their_crd(client: &Client) {
    let crd = json!({
        "metadata": {"name": "notes.example.com"},
        "spec": {
            "group": "example.com", "scope": "Cluster", "names": {"plural": "notes", "kind": "Note"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}}],
        },
    });
    client.create_crd(&crd).await;
    let note = json!({"apiVersion": "example.com/v1", "kind": "Note", "metadata": {"name": "a", "finalizers": ["a"]}});
    let created = client.post("/apis/example.com/v1/notes", &note).await;
    assert!(created.warnings()[0].contains("prefer a domain-qualified finalizer name"));
    let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/notes.example.com";
    let metadata = &client.delete(path).await.ok()["metadata"];
    assert_eq!(
        metadata["finalizers"],
        json!(["customresourcecleanup.apiextensions.k8s.io"])
    );
    assert_eq!(metadata["generation"], 1);
    let note = "/apis/example.com/v1/notes/a";
    until("the custom resource is terminating", async || {
        client.get(note).await.json["metadata"]["deletionTimestamp"].is_string()
    })
    .await;
    merge(client, note, json!({"metadata": {"finalizers": null}})).await;
    until("the CRD is gone", async || {
        client.get(path).await.code == 404
    })
    .await;
}

pub(super) async fn only_unreadable_objects_are_deleted_unsafely(server: &ApiServer) {
    let client = &server.client;
    let delete = async |name: &str| {
        let options = json!({"ignoreStoreReadErrorWithClusterBreakingPotential": true});
        let request = client.request(Method::DELETE, &format!("{CORE}/secrets/{name}"));
        Response::of(
            request
                .header("content-type", "application/json")
                .body(options.to_string()),
        )
        .await
    };
    let readable = json!({"metadata": {"name": "readable"}});
    client
        .post(&format!("{CORE}/secrets"), &readable)
        .await
        .ok();
    assert_eq!(delete("readable").await.code, 409);

    let etcd = [server.environment.etcd.client_url()];
    let store = Store::new(route::to_servers(&etcd, None).unwrap());
    let key = b"/registry/secrets/default/damaged";
    assert!(
        store
            .create(key, "damaged".into(), 0)
            .await
            .unwrap()
            .is_ok()
    );
    assert_eq!(
        client.delete(&format!("{CORE}/secrets/damaged")).await.code,
        500
    );
    assert_eq!(delete("damaged").await.ok()["status"], "Success");
    assert!(store.get(key).await.unwrap().0.is_none());
}
