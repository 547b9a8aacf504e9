//! The served resources, with a sample object of each kind.

use std::path::{Path, PathBuf};

use api::schema::{Gvk, builtin};
use api::wire;
use serde_json::{Value, json};

use crate::wire::Client;

/// A CRD that uses every kind of schema feature.
pub(super) const CRD: &str = r#"{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"things.example.com"},"spec":{"group":"example.com","names":{"plural":"things","singular":"thing","kind":"Thing","listKind":"ThingList"},"scope":"Namespaced","versions":[{"name":"v1","served":true,"storage":true,"subresources":{"status":{},"scale":{"specReplicasPath":".spec.n","statusReplicasPath":".status.n"}},"additionalPrinterColumns":[{"name":"N","type":"integer","jsonPath":".spec.l[?(@.a==\"b\")].n"}],"selectableFields":[{"jsonPath":".spec.s"}],"schema":{"openAPIV3Schema":{"type":"object","properties":{"spec":{"type":"object","properties":{"n":{"type":"integer","minimum":1,"default":3},"s":{"type":"string","pattern":"^[a-z]+$","maxLength":5},"l":{"type":"array","x-kubernetes-list-type":"map","x-kubernetes-list-map-keys":["a"],"items":{"type":"object","required":["a"],"properties":{"a":{"type":"string"},"n":{"type":"integer"}}}},"x":{"x-kubernetes-preserve-unknown-fields":true,"type":"object"},"i":{"x-kubernetes-int-or-string":true}}},"status":{"type":"object","properties":{"n":{"type":"integer"}}}}}}},{"name":"v2","served":true,"storage":false,"schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}]}}"#;
/// A custom resource of that CRD.
const THING: &str = r#"{"apiVersion":"example.com/v1","kind":"Thing","metadata":{"name":"thing"},"spec":{"n":2,"s":"abc","l":[{"a":"b","n":1},{"a":"c"}],"x":{"y":[null,{"z":1}]},"i":"25%"}}"#;

/// All resources.
pub(super) struct Resources {
    pub(super) all: Vec<Resource>,
}

/// One resource.
pub(super) struct Resource {
    /// `/api/v1` or `/apis/<group>/<version>`.
    pub(super) base: String,
    pub(super) plural: String,
    pub(super) is_namespaced: bool,
    pub(super) parts: Vec<String>,
    /// Kubernetes' sample of the kind as JSON, YAML and protobuf; empty if there is none.
    pub(super) samples: [Vec<u8>; 3],
}

impl Resource {
    /// The paths of its collections.
    pub(super) fn collections(&self) -> Vec<String> {
        let (base, plural) = (&self.base, &self.plural);
        if !self.is_namespaced {
            return vec![format!("{base}/{plural}")];
        }
        ["fuzz", "other"]
            .iter()
            .map(|namespace| format!("{base}/namespaces/{namespace}/{plural}"))
            .collect()
    }

    /// Whether all its objects come from the fuzzer, and so may be deleted.
    pub(super) fn is_disposable(&self) -> bool {
        let is_of_cluster = self.base.contains("rbac.authorization.k8s.io") && !self.is_namespaced;
        let is_kept = matches!(
            &*self.plural,
            "namespaces" | "serviceaccounts" | "customresourcedefinitions"
        );
        !is_of_cluster && !is_kept
    }
}

impl Resources {
    /// Reads the resources from discovery.
    pub(super) fn of(client: &Client) -> Self {
        let samples = samples();
        let groups = client.get("/apis").value();
        let groups = groups["groups"].as_array().unwrap().iter();
        let mut bases = vec!["/api/v1".to_owned()];
        bases.extend(
            groups
                .flat_map(|group| group["versions"].as_array().unwrap())
                .map(|version| format!("/apis/{}", version["groupVersion"].as_str().unwrap())),
        );
        let mut all: Vec<Resource> = Vec::new();
        for base in bases {
            let received = client.get(&base).value();
            for resource in received["resources"].as_array().unwrap() {
                let name = resource["name"].as_str().unwrap();
                if let Some((plural, part)) = name.split_once('/') {
                    let whole = all.iter_mut().rev().find(|one| one.plural == plural);
                    whole.unwrap().parts.push(part.to_owned());
                    continue;
                }
                let kind = resource["kind"].as_str().unwrap();
                all.push(Resource {
                    samples: of_kind(&samples, &base, kind),
                    base: base.clone(),
                    plural: name.to_owned(),
                    is_namespaced: resource["namespaced"] == true,
                    parts: Vec::new(),
                });
            }
        }
        assert!(all.len() > 60, "{}", all.len());
        Self { all }
    }
}

fn of_kind(dir: &Path, base: &str, kind: &str) -> [Vec<u8>; 3] {
    let group_version = match base.strip_prefix("/apis/") {
        None => "core.v1".to_owned(),
        Some(rest) => rest.replace('/', "."),
    };
    let file = dir.join(format!("{group_version}.{kind}.json"));
    let version = base
        .trim_start_matches("/apis/")
        .trim_start_matches("/api/");
    let tree = match std::fs::read(file) {
        Ok(json) => usable(&json),
        Err(_) if kind == "CustomResourceDefinition" => {
            let other = CRD.replace("thing", "other").replace("Thing", "Other");
            serde_json::from_str(&other).unwrap()
        }
        Err(_) if kind == "Thing" && version == "example.com/v1" => {
            serde_json::from_str(THING).unwrap()
        }
        Err(_) => json!({"apiVersion": version, "kind": kind, "metadata": {"name": "minimal"}}),
    };
    let id = builtin().kind(&Gvk::parse(version, kind));
    let sealed = id.and_then(|id| {
        let read = wire::json::read(builtin(), id, tree.to_string().as_bytes()).unwrap();
        wire::envelope::write(builtin(), id, &read.value).ok()
    });
    [
        tree.to_string().into_bytes(),
        wire::yaml::write(&tree).into_bytes(),
        sealed.unwrap_or_default(),
    ]
}

/// Removes server-set fields, so that the object can be created.
fn usable(json: &[u8]) -> Value {
    let mut object: Value = serde_json::from_slice(json).unwrap();
    if let Some(metadata) = object["metadata"].as_object_mut() {
        for field in [
            "resourceVersion",
            "namespace",
            "ownerReferences",
            "managedFields",
            "finalizers",
        ] {
            metadata.remove(field);
        }
        // The samples' names are invalid.
        metadata.insert("name".to_owned(), "name-value".into());
        metadata.insert("generateName".to_owned(), "generate-name-".into());
    }
    plain(&mut object);
    object
}

/// Lowercases strings: the samples' values are like `imageValue`, and few fields allow capitals.
fn plain(value: &mut Value) {
    match value {
        Value::String(text) if text.ends_with("Value") => {
            *text = text.trim_end_matches("Value").to_lowercase();
        }
        Value::Array(items) => items.iter_mut().for_each(plain),
        Value::Object(fields) => fields.values_mut().for_each(plain),
        _ => {}
    }
}

/// The sample objects in Kubernetes' Go module, one per kind.
fn samples() -> PathBuf {
    let mut command = harness::build::go_command("xtask/kinds");
    command.args(["mod", "download", "-json", "k8s.io/api@v0.37.2"]);
    let printed = harness::succeed(&mut command, harness::build::TIMEOUT);
    let received: Value = serde_json::from_str(&printed).unwrap();
    Path::new(received["Dir"].as_str().unwrap()).join("testdata/HEAD")
}
