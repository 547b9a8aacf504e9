//! What real kube-apiservers of several releases left in a store is served as the newest of them serves it.
//! `stored/record.sh` made the recording.

use std::collections::BTreeMap;

use api::wire::{envelope, yaml};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use harness::{DEADLINE, eventually, wait_until};
use proto::etcdserverpb::PutRequest;
use proto::etcdserverpb::kv_client::KvClient;
use serde_json::{Value, json};

use crate::cluster::{Api, Cluster, Options};
use crate::wire::Client;

const RECORDED: &str = include_str!("stored/recorded.jsonl");

/// Defaults and fields that came after the recorded release.
const NEWER_DEFAULTS: [(&str, &str, &str); 4] = [
    ("CSINode", "", "status"),
    ("DeviceTaintRule", "", "status"),
    ("CSIDriver", "/spec", "preventPodSchedulingIfMissing"),
    (
        "StatefulSet",
        "/spec/updateStrategy/rollingUpdate",
        "maxUnavailable",
    ),
];

/// One stored object.
struct Recorded {
    key: String,
    value: Vec<u8>,
    /// The path of its collection.
    collection: String,
    response: Value,
}

impl Recorded {
    fn path(&self) -> String {
        let name = self.response["metadata"]["name"].as_str().unwrap();
        format!("{}/{name}", self.collection)
    }
}

/// The recording by release, the newest first. Kinds that the recorded release served only in alpha or beta have the
/// same fields in `v1`.
fn recording() -> Vec<Vec<Recorded>> {
    let mut releases: BTreeMap<String, Vec<Recorded>> = BTreeMap::new();
    for line in RECORDED.lines() {
        let line: Value = serde_json::from_str(line).unwrap();
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let served = |value: &Value| {
            text(value)
                .replace("/v1beta1", "/v1")
                .replace("/v1alpha3", "/v1")
        };
        let mut response = line["response"].clone();
        response["apiVersion"] = served(&response["apiVersion"]).into();
        releases
            .entry(text(&line["release"]))
            .or_default()
            .push(Recorded {
                key: text(&line["key"]),
                value: BASE64_STANDARD.decode(text(&line["value"])).unwrap(),
                collection: served(&line["path"]),
                response,
            });
    }
    releases.into_values().rev().collect()
}

/// Writes keys into a store, past the API server.
pub(crate) fn put(store: &harness::Server, pairs: impl IntoIterator<Item = (String, Vec<u8>)>) {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    runtime.unwrap().block_on(async {
        let endpoint = tonic::transport::Endpoint::from_shared(store.client_url()).unwrap();
        let mut kv = KvClient::new(endpoint.connect().await.unwrap());
        for (key, value) in pairs {
            let request = PutRequest {
                key: key.into(),
                value: value.into(),
                ..PutRequest::default()
            };
            kv.put(request).await.unwrap();
        }
    });
}

/// An object as the recording has it.
fn comparable(mut object: Value, like: &Value) -> Value {
    if let Some(metadata) = object["metadata"].as_object_mut() {
        metadata.remove("resourceVersion");
        metadata.remove("managedFields");
    }
    for field in ["apiVersion", "kind"] {
        if object.get(field).is_none() {
            object[field] = like[field].clone();
        }
    }
    for (kind, parent, field) in NEWER_DEFAULTS {
        if object["kind"] == kind {
            let parent = object.pointer_mut(parent).and_then(Value::as_object_mut);
            parent.unwrap().remove(field);
        }
    }
    object
}

/// Adds the paths at which two trees differ. An absent field and a null one are the same to every client.
fn differences(path: &str, ours: &Value, real: &Value, found: &mut Vec<String>) {
    match (ours, real) {
        (Value::Object(a), Value::Object(b)) => {
            for key in a.keys().chain(b.keys().filter(|key| !a.contains_key(*key))) {
                differences(&format!("{path}.{key}"), &ours[key], &real[key], found);
            }
        }
        (Value::Array(a), Value::Array(b)) if a.len() == b.len() => {
            for (at, (ours, real)) in a.iter().zip(b).enumerate() {
                differences(&format!("{path}[{at}]"), ours, real, found);
            }
        }
        _ if ours != real => found.push(format!("{path}: {ours}, recorded {real}")),
        _ => {}
    }
}

/// The first event of a watch.
pub(crate) fn first_event(client: &Client, path: &str) -> Value {
    let mut wire = client.connect().unwrap();
    wire.write(&client.request("GET", path, &[], b"")).unwrap();
    assert_eq!(wire.head().unwrap().code, 200, "{path}");
    let chunk = wire.chunk().unwrap();
    let line = chunk.split(|byte| *byte == b'\n').next().unwrap();
    api::wire::json::parse(line).unwrap()
}

/// Reads an object in every way, writes it back, and adds what differs from the recording.
fn compare(admin: &Client, object: &Recorded, found: &mut Vec<String>) {
    let path = object.path();
    assert!(
        eventually(DEADLINE, || admin.get(&path).code != 404),
        "{path}"
    );
    let name = object.response["metadata"]["name"].as_str().unwrap();
    let selected = format!("{}?fieldSelector=metadata.name={name}", object.collection);
    let got = admin.get(&path).value();
    let mut changed = got.clone();
    changed["metadata"]["labels"]["changed"] = "yes".into();
    let mut views = vec![
        ("get", got),
        ("list", admin.get(&selected).value()["items"][0].take()),
        (
            "watch",
            first_event(admin, &format!("{selected}&watch=1"))["object"].take(),
        ),
    ];
    let updated = admin.json("PUT", &path, &changed);
    if updated.code == 200 {
        let mut after = admin.get(&path).value();
        let labels = after["metadata"]["labels"].as_object_mut().unwrap();
        assert!(labels.remove("changed").is_some(), "{path}");
        // The generation of an EndpointSlice also counts changes of its labels.
        if after["kind"] == "EndpointSlice" {
            let generation = after["metadata"]["generation"].as_i64().unwrap();
            after["metadata"]["generation"] = (generation - 1).into();
        }
        views.push(("update", after));
    } else {
        found.push(format!("update {path}: {}", updated.message()));
    }
    for (verb, view) in views {
        let view = comparable(view, &object.response);
        differences(&format!("{verb} {path} "), &view, &object.response, found);
    }
}

#[test]
fn objects_of_every_release_are_served_as_the_real_server_serves_them() {
    let releases = recording();
    let store = harness::Server::start(harness::binary("etcd").unwrap(), &[]).unwrap();
    let load = |objects: &[Recorded]| {
        put(
            &store,
            objects.iter().map(|it| (it.key.clone(), it.value.clone())),
        );
    };
    // The newest release's objects exist at the start; the others arrive through the watch of the store.
    load(&releases[0]);
    let flags = vec![
        "--service-cluster-ip-range=10.96.0.0/16".to_owned(),
        // Its controller would rewrite the status of the recorded FlowSchemas.
        "--enable-priority-and-fairness=false".to_owned(),
    ];
    let api = Api::start(
        &store.client_url(),
        &Options {
            flags,
            ..Options::default()
        },
    );
    api.await_ready();
    let admin = api.admin();
    let mut found = Vec::new();
    for (at, objects) in releases.iter().enumerate() {
        if at > 0 {
            load(objects);
        }
        for object in objects {
            compare(&admin, object, &mut found);
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));

    // The stored CRDs validate, and have their subresources and selectable fields.
    let spools = "/apis/attic.example.com/v1/namespaces/attic/spools";
    let patch = |part: &str, patch: Value| {
        admin
            .json("PATCH", &format!("{spools}/loom{part}"), &patch)
            .code
    };
    assert_eq!(patch("", json!({"spec": {"size": 0}})), 422);
    assert_eq!(patch("/status", json!({"status": {"size": 5}})), 200);
    assert_eq!(
        admin.get(&format!("{spools}/loom/scale")).value()["status"]["replicas"],
        5
    );
    let red = admin
        .get(&format!("{spools}?fieldSelector=spec.color=red"))
        .value();
    assert_eq!(red["items"][0]["metadata"]["name"], "loom");
}

#[test]
fn other_storage_media_types_are_read() {
    let cluster = Cluster::start();
    let object = |name: &str| {
        json!({"apiVersion": "autoscaling/v1", "kind": "HorizontalPodAutoscaler",
            "metadata": {"name": name, "namespace": "default"},
            "spec": {"maxReplicas": 3, "targetCPUUtilizationPercentage": 40}})
    };
    let key = |name: &str| format!("/registry/horizontalpodautoscalers/default/{name}");
    let values = [
        ("json", object("json").to_string()),
        ("yaml", yaml::write(&object("yaml"))),
    ];
    put(
        &cluster.store,
        values.clone().map(|(name, text)| (key(name), text.into())),
    );
    for (name, _) in values {
        let path =
            format!("/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers/{name}");
        let target =
            &cluster.admin().get(&path).value()["spec"]["metrics"][0]["resource"]["target"];
        assert_eq!(target["averageUtilization"], 40, "{name}");
    }
}

#[test]
fn what_cannot_be_read_is_an_error_that_names_the_key() {
    const KEY: &str = "/registry/deployments/default/old";
    const ALL: &str = "/apis/apps/v1/namespaces/default/deployments";
    let cluster = Cluster::start();
    let admin = cluster.admin();
    let in_json = |version: &str, kind: &str| {
        let object = json!({"apiVersion": version, "kind": kind, "metadata": {"name": "old"}});
        object.to_string().into_bytes()
    };
    for (value, reason) in [
        (
            envelope::join("apps/v1beta1", "Deployment", b""),
            "apps/v1beta1",
        ),
        (
            in_json("extensions/v1beta1", "Deployment"),
            "extensions/v1beta1",
        ),
        (in_json("v1", "Secret"), "Secret"),
        (b"k8s:enc:aescbc:v1:key:\x01\x02".to_vec(), "encrypted"),
        (b"\xd9\xd9\xf7\xa0".to_vec(), "CBOR"),
    ] {
        put(&cluster.store, [(KEY.to_owned(), value)]);
        let one = format!("{ALL}/old");
        for reply in [
            admin.get(&one),
            admin.get(ALL),
            admin.get(&format!("{ALL}?labelSelector=a=b")),
            admin.json("PATCH", &one, &json!({"metadata": {"labels": {"a": "b"}}})),
        ] {
            let message = reply.message();
            assert_eq!(reply.code, 500, "{}", reply.text());
            assert!(
                message.contains(KEY) && message.contains(reason),
                "{message}"
            );
        }
        assert_eq!(
            first_event(&admin, &format!("{ALL}?watch=1"))["type"],
            "ERROR"
        );
        assert_eq!(
            admin
                .get(&format!("{ALL}?fieldSelector=metadata.name=other"))
                .code,
            200
        );
    }
}

#[test]
fn objects_can_be_deleted_while_their_conversion_webhook_is_down() {
    let cluster = Cluster::start();
    let admin = cluster.admin();
    let version = |name: &str, field: &str| {
        json!({"name": name, "served": true, "storage": name == "v1",
            "schema": {"openAPIV3Schema": {"type": "object", "properties": {field: {"type": "integer"}}}}})
    };
    let webhook = json!({"conversionReviewVersions": ["v1"], "clientConfig": {"service": {"namespace": "default", "name": "none"}}});
    let crd = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "pins.example.com", "uid": "1"}, "status": {"storedVersions": ["v1"]},
        "spec": {"group": "example.com", "scope": "Cluster", "conversion": {"strategy": "Webhook", "webhook": webhook},
            "names": {"plural": "pins", "singular": "pin", "kind": "Pin", "listKind": "PinList"},
            "versions": [version("v1", "inches"), version("v2", "meters")]}});
    let name = "customresourcedefinitions/pins.example.com";
    put(
        &cluster.store,
        [(
            format!("/registry/apiextensions.k8s.io/{name}"),
            crd.to_string().into(),
        )],
    );
    let (v1, v2) = ("/apis/example.com/v1/pins", "/apis/example.com/v2/pins");
    wait_until(|| admin.get(v1).code == 200);
    admin.make(v1, &json!({"apiVersion": "example.com/v1", "kind": "Pin", "metadata": {"name": "a"}, "inches": 2}));
    let other = json!({"apiVersion": "example.com/v2", "kind": "Pin", "metadata": {"name": "b"}, "meters": 1});
    for reply in [
        admin.get(v2),
        admin.get(&format!("{v2}/a")),
        admin.json("POST", v2, &other),
        admin.json("PATCH", &format!("{v2}/a"), &json!({"meters": 1})),
    ] {
        assert!(
            reply.message().contains("conversion webhook"),
            "{}",
            reply.text()
        );
    }
    assert_eq!(admin.get(&format!("{v1}/a")).value()["inches"], 2);
    // The garbage collector and the namespace controller need no more than this.
    let metadata =
        admin.with("Accept: application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1");
    assert_eq!(
        metadata.get(v2).value()["items"][0]["metadata"]["name"],
        "a"
    );
    assert_eq!(admin.send("DELETE", &format!("{v2}/a"), &[], b"").code, 200);
    let path = format!("/apis/apiextensions.k8s.io/v1/{name}");
    assert_eq!(admin.send("DELETE", &path, &[], b"").code, 200);
    wait_until(|| admin.get(&path).code == 404);
}
