//! Encryption at rest. With the real kube-apiserver, the servers of a test alternate between it and Pintle, so that each
//! reads what the other wrote.

mod kms;

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use proto::etcdserverpb::RangeRequest;
use proto::etcdserverpb::kv_client::KvClient;
use serde_json::{Value, json};

use crate::support::{ApiServer, Environment, is_real, until};

const SECRETS: &str = "/api/v1/namespaces/default/secrets";

/// A provider with one key, which has `size` bytes and depends on its name.
fn key(cipher: &str, name: &str, size: usize) -> Value {
    let secret = BASE64_STANDARD.encode(&name.repeat(size)[..size]);
    json!({cipher: {"keys": [{"name": name, "secret": secret}]}})
}

/// Writes the configuration, and returns its flag.
fn configure(environment: &Environment, sections: &[(&str, &[Value])]) -> String {
    let sections = sections
        .iter()
        .map(|(resource, providers)| json!({"resources": [resource], "providers": providers}));
    let config = json!({
        "apiVersion": "apiserver.config.k8s.io/v1",
        "kind": "EncryptionConfiguration",
        "resources": sections.collect::<Vec<_>>(),
    });
    let path = environment.write("encryption.json", config.to_string());
    format!("--encryption-provider-config={path}")
}

/// Starts Pintle's server, even if the tests run against the real one. Without RBAC, it starts sooner.
async fn start_pintle(environment: &Arc<Environment>, flags: &[&str]) -> ApiServer {
    let flags = [flags, &["--authorization-mode=AlwaysAllow"]].concat();
    environment.start_pintle(&flags).await.unwrap()
}

async fn start(environment: &Arc<Environment>, flags: &[&str]) -> ApiServer {
    let flags = [flags, &["--authorization-mode=AlwaysAllow"]].concat();
    environment.start(&flags).await.unwrap()
}

async fn stored(environment: &Environment, key: &str) -> Vec<u8> {
    let channel = tonic::transport::Endpoint::from_shared(environment.etcd.client_url());
    let mut client = KvClient::new(channel.unwrap().connect().await.unwrap());
    let request = RangeRequest {
        key: format!("/registry/{key}").into(),
        ..RangeRequest::default()
    };
    let response = client.range(request).await.unwrap().into_inner();
    response.kvs[0].value.to_vec()
}

#[track_caller]
fn assert_encrypted(value: &[u8], prefix: &str) {
    let text = String::from_utf8_lossy(value);
    assert!(text.starts_with(prefix), "{text}");
    assert!(!text.contains("plaintext"), "{text}");
}

fn object(name: &str) -> Value {
    json!({"metadata": {"name": name, "annotations": {"note": "plaintext"}}})
}

#[tokio::test]
async fn two_servers_read_each_others_ciphertext() {
    let environment = Environment::new();
    let resources = [
        ("secrets", "aescbc", 32),
        ("configmaps", "aescbc", 24),
        ("endpoints", "aescbc", 16),
        ("limitranges", "aesgcm", 16),
        ("resourcequotas", "aesgcm", 24),
        ("serviceaccounts", "secretbox", 32),
    ];
    let providers = resources.map(|(_, cipher, size)| [key(cipher, "k", size)]);
    let names = resources.iter().map(|resource| resource.0);
    let mut sections: Vec<(&str, &[Value])> =
        names.zip(providers.iter().map(|it| &it[..])).collect();
    let rest = [key("aesgcm", "rest", 32)];
    sections.push(("*.*", &rest));
    let flag = configure(&environment, &sections);
    let first = start(&environment, &[&flag]).await;
    let second = start_pintle(&environment, &[&flag]).await;

    let crd = json!({"metadata": {"name": "widgets.example.com"}, "spec": {
        "group": "example.com", "scope": "Cluster", "names": {"plural": "widgets", "kind": "Widget"},
        "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}}],
    }});
    first.client.create_crd(&crd).await;
    let widgets = "/apis/example.com/v1/widgets";
    let is_served = async || second.client.get(widgets).await.code == 200;
    until("both serve the CRD", is_served).await;

    for (name, writer, reader) in [("a", &first, &second), ("b", &second, &first)] {
        let round_trip = async |path: &str, object: &Value| {
            let created = writer.client.post(path, object).await.ok();
            let read = reader.client.get(&format!("{path}/{name}")).await.ok();
            assert_eq!(read, created);
        };
        for (resource, cipher, _) in resources {
            let path = format!("/api/v1/namespaces/default/{resource}");
            round_trip(&path, &object(name)).await;
            let prefix = resource.replace("endpoints", "services/endpoints");
            let value = stored(&environment, &format!("{prefix}/default/{name}")).await;
            assert_encrypted(&value, &format!("k8s:enc:{cipher}:v1:k:"));
        }
        let mut widget = object(name);
        (widget["apiVersion"], widget["kind"]) = ("example.com/v1".into(), "Widget".into());
        round_trip(widgets, &widget).await;
        let value = stored(&environment, &format!("example.com/widgets/{name}")).await;
        assert_encrypted(&value, "k8s:enc:aesgcm:v1:rest:");
    }
}

/// Not with Secrets, because Kubernetes does not become ready while one is undecryptable.
#[tokio::test]
async fn an_unchanged_update_rotates_the_key_and_a_lost_key_loses_nothing() {
    const TEMPLATES: &str = "/api/v1/namespaces/default/podtemplates";
    let template = |name: &str| {
        let mut template = object(name);
        template["template"] = json!({"spec": {"containers": [{"name": "c", "image": "i"}]}});
        template
    };
    let environment = Environment::new();
    let (old, new) = (key("aesgcm", "old", 32), key("aesgcm", "new", 32));
    let flag = configure(
        &environment,
        &[("podtemplates", std::slice::from_ref(&old))],
    );
    let reload = "--encryption-provider-config-automatic-reload";
    let reloading = start_pintle(&environment, &[&flag, reload]).await;
    for name in ["rotated", "lost"] {
        reloading.client.post(TEMPLATES, &template(name)).await.ok();
    }
    let (rotated, lost) = (format!("{TEMPLATES}/rotated"), format!("{TEMPLATES}/lost"));

    configure(
        &environment,
        &[("podtemplates", &[new.clone(), old.clone()])],
    );
    let server = start(&environment, &[&flag]).await;
    let before = server.client.get(&rotated).await.ok();
    let dry_run = format!("{rotated}?dryRun=All");
    assert_eq!(server.client.put(&dry_run, &before).await.ok(), before);
    let after = server.client.put(&rotated, &before).await.ok();
    assert_ne!(after, before);
    let value = stored(&environment, "podtemplates/default/rotated").await;
    assert_encrypted(&value, "k8s:enc:aesgcm:v1:new:");
    assert_eq!(server.client.put(&rotated, &after).await.ok(), after);
    let is_reloaded = async || reloading.client.get(&rotated).await.json == after;
    until("the first server has the new key", is_reloaded).await;
    drop(server);

    configure(
        &environment,
        &[("podtemplates", std::slice::from_ref(&new))],
    );
    let server = start(&environment, &[&flag, "--watch-cache=false"]).await;
    let (client, ciphertext) = (
        &server.client,
        stored(&environment, "podtemplates/default/lost").await,
    );
    let list = client.get(TEMPLATES).await;
    assert_eq!(list.json["reason"], "StorageReadError");
    let cause = &list.json["details"]["causes"][0];
    assert_eq!(cause["field"], "/registry/podtemplates/default/lost");
    let applied = json!({"apiVersion": "v1", "kind": "PodTemplate"});
    for response in [
        list,
        client.get(&lost).await,
        client.put(&lost, &template("lost")).await,
        client
            .patch(&format!("{lost}?fieldManager=m"), "apply", &applied)
            .await,
        client.delete(&lost).await,
        client.delete(TEMPLATES).await,
    ] {
        let cause = "data from the storage is not transformable revision=0: \
                     no matching key was found for the provided AES transformer";
        assert_eq!(response.code, 500, "{}", response.text);
        assert!(response.message().ends_with(cause), "{}", response.text);
    }
    assert_eq!(client.post(TEMPLATES, &template("lost")).await.code, 409);
    assert_eq!(client.get(&rotated).await.ok(), after);
    assert_eq!(
        stored(&environment, "podtemplates/default/lost").await,
        ciphertext
    );

    let status = async || reloading.client.get(&lost).await.code;
    until("the key is gone", async || status().await == 500).await;
    configure(&environment, &[("podtemplates", &[new, old])]);
    until("the key is back", async || status().await == 200).await;
}

#[tokio::test]
async fn a_kms_plugin_protects_the_seeds_and_may_be_down_at_start() {
    let environment = Environment::new();
    let socket = environment.path("kms.sock");
    let plugin = kms::Plugin::start(&socket);
    let endpoint = format!("unix://{}", socket.display());
    let provider = json!({"kms": {"apiVersion": "v2", "name": "vault", "endpoint": endpoint}});
    let flag = configure(&environment, &[("secrets", &[provider])]);
    let first = start(&environment, &[&flag]).await;
    let created = first.client.post(SECRETS, &object("a")).await.ok();
    let value = stored(&environment, "secrets/default/a").await;
    assert_encrypted(&value, "k8s:enc:kms:v2:vault:");

    // The second server reads the Secret while the plugin fails, and again when it has a new key.
    let failures = plugin.fail();
    let flags = [flag.as_str()];
    let recovering = async {
        until("a Decrypt call has failed", async || failures() > 0).await;
        plugin.recover_with_key("second");
    };
    let (second, ()) = tokio::join!(start_pintle(&environment, &flags), recovering);
    let path = format!("{SECRETS}/a");
    let is_readable = async || second.client.get(&path).await.json == created;
    until("the Secret is readable", is_readable).await;
    assert_eq!(second.client.get("/readyz/kms-providers").await.text, "ok");
    let rotated = second.client.put(&path, &created).await.ok();
    assert_ne!(rotated, created);
    let is_readable = async || first.client.get(&path).await.json == rotated;
    until("the first server reads the new seed", is_readable).await;
    if !is_real() {
        assert_eq!(plugin.encrypt_calls(), 2);
    }
}

/// Kubernetes does not become ready in this state.
#[tokio::test]
async fn an_undecryptable_quota_is_not_ignored() {
    let environment = Environment::new();
    let flag = configure(
        &environment,
        &[("resourcequotas", &[key("aescbc", "k", 16)])],
    );
    let with_key = start_pintle(&environment, &[&flag]).await;
    let quotas = "/api/v1/namespaces/default/resourcequotas";
    with_key.client.post(quotas, &object("a")).await.ok();
    let without = start_pintle(&environment, &[]).await;
    let response = without.client.post(SECRETS, &object("a")).await;
    assert_eq!(response.code, 500);
    assert!(response.message().contains("resourcequotas/default/a"));
    let elsewhere = "/api/v1/namespaces/kube-public/secrets";
    without.client.post(elsewhere, &object("a")).await.ok();
}

#[tokio::test]
async fn an_invalid_key_stops_the_server() {
    let environment = Environment::new();
    let flag = configure(&environment, &[("secrets", &[key("aescbc", "k", 5)])]);
    let error = environment.start(&[&flag]).await.err().unwrap();
    let expected = "secret is not of the expected length, got 5, expected one of [16 24 32]";
    assert!(error.contains(expected), "{error}");
}
