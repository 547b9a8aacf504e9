//! The write verbs, on every resource that discovery lists.

mod delete_options;
mod dry_run;
mod eviction;
mod reapply;
mod unenforced;
mod update;

use std::cell::RefCell;

use api::schema::{Gvk, TypeId, builtin};
use harness::{DEADLINE, eventually};
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::{PutRequest, RangeRequest};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::wire::{Client, Reply, Wire};

const JSON: &str = "application/json";
const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";
const MERGE: &str = "application/merge-patch+json";
const APPLY: &str = "application/apply-patch+yaml";

/// The paths of collections in the namespace that the tests write to.
const CORE: &str = "/api/v1/namespaces/writes";

/// An administrator's connection to a server that has the namespace `writes`.
struct Session {
    client: Client,
    wire: RefCell<Wire>,
}

/// Direct access to the store of a cluster.
struct Store {
    runtime: tokio::runtime::Runtime,
    kv: KvClient<tonic::transport::Channel>,
}

impl Store {
    fn new(cluster: &Cluster) -> Self {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_all().build().unwrap();
        let endpoint = tonic::transport::Endpoint::from_shared(cluster.store.client_url());
        let kv = KvClient::new(runtime.block_on(endpoint.unwrap().connect()).unwrap());
        Self { runtime, kv }
    }

    fn revision(&mut self) -> i64 {
        let response = self.runtime.block_on(self.kv.range(RangeRequest {
            key: "none".into(),
            ..RangeRequest::default()
        }));
        response.unwrap().into_inner().header.unwrap().revision
    }

    fn put(&mut self, key: &'static str, value: Vec<u8>) {
        let response = self.runtime.block_on(self.kv.put(PutRequest {
            key: key.into(),
            value: value.into(),
            ..PutRequest::default()
        }));
        response.unwrap();
    }
}

/// A stored resource and a valid object of it.
struct Sample {
    /// As kubectl names it: `pods`, `deployments.apps`.
    resource: String,
    collection: String,
    /// The path of the object.
    path: String,
    object: Value,
    /// The verbs of the resource, under the empty name, and of its subresources.
    verbs: Vec<(String, Vec<String>)>,
}

impl Session {
    fn new(cluster: &Cluster) -> Self {
        let client = cluster.admin();
        client.make("/api/v1/namespaces", &named("writes"));
        client.make(&format!("{CORE}/serviceaccounts"), &named("default"));
        let wire = RefCell::new(client.connect().unwrap());
        Self { client, wire }
    }

    fn send(&self, method: &str, path: &str, media: &str, body: &[u8]) -> Reply {
        let header = format!("Content-Type: {media}");
        let mut wire = self.wire.borrow_mut();
        let request = self.client.request(method, path, &[&header], body);
        wire.write(&request).unwrap();
        wire.reply(method).unwrap()
    }

    fn get(&self, path: &str) -> Reply {
        self.send("GET", path, JSON, b"")
    }

    /// A request with a JSON body, which for PATCH is a merge patch.
    fn json(&self, method: &str, path: &str, body: &Value) -> Reply {
        let media = if method == "PATCH" { MERGE } else { JSON };
        self.send(method, path, media, body.to_string().as_bytes())
    }

    fn apply(&self, path: &str, object: &Value) -> Reply {
        let path = format!("{path}?fieldManager=tests");
        self.send("PATCH", &path, APPLY, object.to_string().as_bytes())
    }

    /// Calls `create` with each object of `objects.yaml`, and checks that it did create it and that no stored
    /// resource lacks an object.
    fn populate(&self, mut create: impl FnMut(&Sample) -> Reply) -> Vec<Sample> {
        let mut samples = Vec::new();
        for document in include_str!("writes/objects.yaml").split("\n---\n") {
            let object = api::wire::yaml::read_any(document.as_bytes());
            let sample = self.sample(object.unwrap().value);
            let created = create(&sample);
            assert_eq!(created.code, 201, "{}: {}", sample.path, created.text());
            self.settle(&sample);
            samples.push(sample);
        }
        let groups = self.get("/apis").value();
        let versions = items(&groups["groups"]).flat_map(|group| items(&group["versions"]));
        for version in versions.map(|it| text(&it["groupVersion"])).chain(["v1"]) {
            let listed = self.get(&base(version));
            if listed.code != 200 {
                // The sample APIService has no resources.
                assert_eq!(version, "local.example.test/v1");
                continue;
            }
            for resource in items(&listed.value()["resources"]) {
                let is_stored = items(&resource["verbs"]).any(|verb| verb == "watch");
                let is_sample = |it: &Sample| {
                    it.object["apiVersion"] == version && it.object["kind"] == resource["kind"]
                };
                assert!(!is_stored || samples.iter().any(is_sample), "{resource}");
            }
        }
        samples
    }

    fn sample(&self, mut object: Value) -> Sample {
        if object["metadata"].is_null() {
            object["metadata"] = json!({"name": "sample"});
        }
        // Without any field to own, the second apply would add the manager `before-first-apply`.
        object["metadata"]["labels"] = json!({"sample": "yes"});
        let version = text(&object["apiVersion"]);
        let base = base(version);
        assert!(
            eventually(DEADLINE, || self.get(&base).code == 200),
            "{base}"
        );
        let listed = self.get(&base).value();
        let resources = || items(&listed["resources"]);
        let own = resources()
            .find(|it| it["kind"] == object["kind"] && !text(&it["name"]).contains('/'))
            .unwrap();
        let plural = text(&own["name"]);
        let verbs = resources().filter_map(|it| {
            let name = text(&it["name"]);
            let (parent, subresource) = name.split_once('/').unwrap_or((name, ""));
            let verbs = items(&it["verbs"]).map(|verb| text(verb).to_owned());
            // These go to a kubelet or a pod, and have no dry run.
            let is_proxied = matches!(subresource, "attach" | "exec" | "portforward" | "proxy");
            (parent == plural && !is_proxied).then(|| (subresource.to_owned(), verbs.collect()))
        });
        let collection = match own["namespaced"] == true {
            true => format!("{base}/namespaces/writes/{plural}"),
            false => format!("{base}/{plural}"),
        };
        Sample {
            resource: match version.split_once('/') {
                Some((group, _)) => format!("{plural}.{group}"),
                None => plural.to_owned(),
            },
            path: format!("{collection}/{}", text(&object["metadata"]["name"])),
            collection,
            verbs: verbs.collect(),
            object,
        }
    }

    /// Waits for the status that the server writes to a new object, or writes the one that a controller would.
    fn settle(&self, sample: &Sample) {
        let condition = match text(&sample.object["kind"]) {
            "CustomResourceDefinition" => "Established",
            "APIService" => "Available",
            "ResourceQuota" => {
                let hard = &sample.object["spec"]["hard"];
                let names = hard.as_object().unwrap().keys();
                let used: Value = names.map(|name| (name.clone(), "0")).collect();
                let status = json!({"status": {"hard": hard, "used": used}});
                let patched = self.json("PATCH", &sample.at("status"), &status);
                assert_eq!(patched.code, 200, "{}", patched.text());
                return;
            }
            _ => return,
        };
        let holds = || {
            let object = self.get(&sample.path).value();
            items(&object["status"]["conditions"])
                .any(|it| it["type"] == condition && it["status"] == "True")
        };
        assert!(eventually(DEADLINE, holds), "{}", sample.path);
    }
}

impl Sample {
    /// The path of a subresource, or of the object if the name is empty.
    fn at(&self, subresource: &str) -> String {
        let path = format!("{}/{subresource}", self.path);
        path.trim_end_matches('/').to_owned()
    }

    /// The resource and its subresources that have a verb.
    fn with_verb(&self, verb: &str) -> Vec<&str> {
        let all = self.verbs.iter();
        let found = all.filter(|(_, verbs)| verbs.iter().any(|it| it == verb));
        found.map(|(name, _)| name.as_str()).collect()
    }
}

fn base(api_version: &str) -> String {
    match api_version {
        "v1" => "/api/v1".to_owned(),
        other => format!("/apis/{other}"),
    }
}

fn named(name: &str) -> Value {
    json!({"metadata": {"name": name}})
}

fn items(list: &Value) -> std::slice::Iter<'_, Value> {
    api::unstructured::items(list).iter()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The type and the canonical form of an object, unless it is a custom resource.
fn canonical(object: &Value) -> Option<(TypeId, Value)> {
    let kind = Gvk::parse(text(&object["apiVersion"]), text(&object["kind"]));
    let id = builtin().kind(&kind)?;
    let mut object = object.clone();
    api::wire::normalize(builtin(), id, &mut object).unwrap();
    Some((id, object))
}

/// An object as protobuf, unless it is a custom resource.
fn protobuf(object: &Value) -> Option<Vec<u8>> {
    let (id, object) = canonical(object)?;
    Some(api::wire::envelope::write(builtin(), id, &object).unwrap())
}

/// The values of a response's `Warning` headers.
fn warnings(reply: &Reply) -> Vec<&str> {
    let headers = reply.headers.iter().filter(|(name, _)| name == "warning");
    headers.map(|(_, value)| value.as_str()).collect()
}
