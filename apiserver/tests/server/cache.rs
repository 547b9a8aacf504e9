//! The watch cache serves what the store holds.

use futures::StreamExt as _;
use serde_json::json;

use crate::support::{ApiServer, Environment, until};

const ALWAYS_ALLOW: &str = "--authorization-mode=AlwaysAllow";
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/default/leases";

#[tokio::test]
async fn a_write_returns_what_a_read_returns() {
    let server = ApiServer::start(&[]).await;
    let (client, path) = (&server.client, format!("{LEASES}/a"));
    let created = client
        .post(LEASES, &json!({"metadata": {"name": "a"}}))
        .await
        .ok();
    assert_eq!(created, client.get(&path).await.ok());
    let patch = json!({"spec": {"holderIdentity": "b"}});
    let dry = client
        .patch(&format!("{path}?dryRun=All"), "merge", &patch)
        .await
        .ok();
    assert_eq!(dry["spec"], patch["spec"]);
    let patched = client.patch(&path, "merge", &patch).await.ok();
    assert_eq!(patched["spec"], patch["spec"]);
    assert_eq!(patched, client.get(&path).await.ok());
}

#[tokio::test]
async fn a_patch_keeps_managed_fields_unless_it_sets_them() {
    let server = ApiServer::start(&[]).await;
    let client = &server.client;
    let lease = json!({"metadata": {"name": "a"}, "spec": {"holderIdentity": "a"}});
    let path = format!("{LEASES}?fieldManager=first");
    client.post(&path, &lease).await.ok();
    let managers = async |query: &str, kind, patch| {
        let path = format!("{LEASES}/a");
        let patching = format!("{path}?fieldManager=second{query}");
        client.patch(&patching, kind, &patch).await.ok();
        let lease = client.get(&path).await.ok();
        let entries = lease["metadata"]["managedFields"].as_array();
        let names = entries.into_iter().flatten();
        let names: Vec<_> = names.map(|it| it["manager"].as_str().unwrap()).collect();
        names.join(" ")
    };
    let label = |value| json!({"metadata": {"labels": {"a": value}}});
    assert_eq!(managers("&dryRun=All", "merge", label("1")).await, "first");
    for kind in ["merge", "strategic-merge"] {
        assert_eq!(managers("", kind, label(kind)).await, "first second");
    }
    let reset = json!({"metadata": {"managedFields": [{}]}});
    assert_eq!(managers("", "merge", reset).await, "");
}

/// As Kubernetes' conformance test of defaulting expects.
#[tokio::test(flavor = "multi_thread")]
async fn a_default_that_reads_show_applies_to_the_next_write() {
    const CRD: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/dials.example.com";
    const DIALS: &str = "/apis/example.com/v1/dials";
    let crd = |field: &str| {
        let schema =
            json!({"type": "object", "properties": {field: {"type": "integer", "default": 1}}});
        json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": "dials.example.com"},
            "spec": {
                "group": "example.com", "scope": "Cluster", "names": {"plural": "dials", "kind": "Dial"},
                "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
            },
        })
    };
    let dial = |name: &str| json!({"apiVersion": "example.com/v1", "kind": "Dial", "metadata": {"name": name}});
    let server = ApiServer::start(&[ALWAYS_ALLOW]).await;
    let (client, first) = (&server.client, format!("{DIALS}/a"));
    client.create_crd(&crd("a")).await;
    client.post(DIALS, &dial("a")).await.ok();
    for field in ["b", "c", "d", "e", "f", "g"] {
        client.patch(CRD, "merge", &crd(field)).await.ok();
        until("the default is read", async || {
            let response = client.get(&first).await;
            // A server whose cache lacks the change asks for a retry.
            response.code != 503 && response.ok()[field] == 1
        })
        .await;
        assert_eq!(client.post(DIALS, &dial(field)).await.ok()[field], 1);
    }
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_restart_reads_several_pages_of_objects_as_they_were_written() {
        let environment = Environment::new();
        let first = environment.start_pintle(&[ALWAYS_ALLOW]).await.unwrap();
        let client = &first.client;
        let create = async |number| {
            let lease = json!({"metadata": {"name": format!("l{number}")}});
            client.post(LEASES, &lease).await.ok();
        };
        let numbers = futures::stream::iter(0..2100);
        numbers.for_each_concurrent(16, create).await;
        let before = client.get(LEASES).await.ok()["items"].take();
        assert_eq!(before.as_array().unwrap().len(), 2100);
        drop(first);

        let second = environment.start_pintle(&[ALWAYS_ALLOW]).await.unwrap();
        assert_eq!(second.client.get(LEASES).await.ok()["items"], before);
    }
}
