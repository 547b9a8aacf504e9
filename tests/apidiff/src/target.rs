//! The resources under test, and valid sample objects of each.

use std::sync::LazyLock;

use api::resources::{Registry, Verb};
use api::schema::{Gvk, TypeId};
use serde_json::Value;

/// One version of one resource.
#[derive(Debug)]
pub(crate) struct Target {
    pub(crate) api_version: String,
    pub(crate) kind: String,
    pub(crate) plural: String,
    pub(crate) namespaced: bool,
    /// False for reviews, bindings and component statuses.
    pub(crate) stored: bool,
    pub(crate) subresources: Vec<String>,
    /// None for custom resources.
    pub(crate) type_id: Option<TypeId>,
    /// The first is a minimal one.
    pub(crate) samples: Vec<Value>,
}

impl Target {
    /// `Deployment.v1.apps`, as kubectl writes it.
    pub(crate) fn id(&self) -> String {
        match self.api_version.split_once('/') {
            Some((group, version)) => format!("{}.{version}.{group}", self.kind),
            None => format!("{}.{}", self.kind, self.api_version),
        }
    }

    /// The path of the collection in a namespace, or across all if it is empty.
    pub(crate) fn collection(&self, namespace: &str) -> String {
        let prefix = group_version_path(&self.api_version);
        if self.namespaced && !namespace.is_empty() {
            format!("{prefix}/namespaces/{namespace}/{}", self.plural)
        } else {
            format!("{prefix}/{}", self.plural)
        }
    }

    pub(crate) fn has(&self, subresource: &str) -> bool {
        self.subresources.iter().any(|name| name == subresource)
    }

    /// Whether a controller inside the API server writes the status, some time after each change.
    pub(crate) fn has_controller(&self) -> bool {
        matches!(
            &*self.kind,
            "APIService" | "CustomResourceDefinition" | "FlowSchema"
        )
    }

    /// Whether the object leaves other episodes alone while it exists, and does not depend on the clock.
    pub(crate) fn is_isolated(&self, object: &Value) -> bool {
        let mentions = |text: &str| object.to_string().contains(text);
        match &*self.kind {
            "PriorityClass" => object["globalDefault"] != true,
            "StorageClass" | "IngressClass" => !mentions("is-default-class"),
            // Services would get addresses from an IPv4 range.
            "ServiceCIDR" => !object["spec"].to_string().contains('.'),
            // Whether a taint that gets the current time is a change depends on the clock.
            "DeviceTaintRule" | "ResourceSlice" => has_time_on_taints(object),
            "APIService" => object["spec"]["service"].is_null(),
            _ if self.api_version.starts_with("admissionregistration.") => matches_nothing(object),
            _ => true,
        }
    }
}

/// `/api/v1` or `/apis/apps/v1`.
pub(crate) fn group_version_path(api_version: &str) -> String {
    let root = if api_version.contains('/') {
        "apis"
    } else {
        "api"
    };
    format!("/{root}/{api_version}")
}

/// The built-in resources, and the custom ones of [`fixtures`].
pub(crate) fn targets() -> &'static [Target] {
    static TARGETS: LazyLock<Vec<Target>> = LazyLock::new(|| {
        let registry = Registry::builtin();
        let builtin = registry.resources().map(|resource| Target {
            api_version: resource.api_version(),
            kind: resource.kind.to_string(),
            plural: resource.plural.to_string(),
            namespaced: resource.namespaced,
            stored: resource.verbs.has(Verb::Watch),
            subresources: (resource.subresources.iter().map(|sub| sub.name.to_string())).collect(),
            type_id: resource.type_id,
            samples: Vec::new(),
        });
        let mut targets: Vec<Target> = builtin.chain(fixtures().iter().flat_map(custom)).collect();
        for sample in samples() {
            let target = targets.iter_mut().find(|target| target.describes(&sample));
            if let Some(target) = target.filter(|target| target.is_isolated(&sample)) {
                target.samples.push(sample);
            }
        }
        targets.retain(|target| !target.samples.is_empty());
        targets.sort_by_key(Target::id);
        targets
    });
    &TARGETS
}

/// The resource that stores this object.
pub(crate) fn target_of(object: &Value) -> Option<&'static Target> {
    targets().iter().find(|target| target.describes(object))
}

/// The schema type of a built-in object.
pub(crate) fn type_of(object: &Value) -> Option<TypeId> {
    let kind = Gvk::parse(object["apiVersion"].as_str()?, object["kind"].as_str()?);
    api::schema::builtin().kind(&kind)
}

/// The objects that a server gets at start.
pub(crate) fn fixtures() -> Vec<Value> {
    list(include_str!("../objects/fixtures.yaml"))
}

/// The items of a JSON array, or none.
pub(crate) fn items(array: &Value) -> &[Value] {
    array.as_array().map_or(&[], Vec::as_slice)
}

/// The text of a JSON string, or "".
pub(crate) fn text(string: &Value) -> &str {
    string.as_str().unwrap_or_default()
}

impl Target {
    fn describes(&self, object: &Value) -> bool {
        object["kind"] == *self.kind && object["apiVersion"] == *self.api_version
    }
}

fn custom(crd: &Value) -> Vec<Target> {
    let spec = &crd["spec"];
    let served = items(&spec["versions"]).iter();
    served
        .filter(|version| version["served"] == true)
        .map(|version| Target {
            api_version: format!("{}/{}", text(&spec["group"]), text(&version["name"])),
            kind: text(&spec["names"]["kind"]).to_owned(),
            plural: text(&spec["names"]["plural"]).to_owned(),
            namespaced: spec["scope"] == "Namespaced",
            stored: true,
            subresources: (version["subresources"].as_object().into_iter())
                .flat_map(|map| map.keys().cloned())
                .collect(),
            type_id: None,
            samples: Vec::new(),
        })
        .collect()
}

macro_rules! validation_objects {
    ($($kind:ident)*) => {
        [$(include_str!(concat!("../../interop/go/validation/objects/", stringify!($kind), ".yaml"))),*]
    };
}

/// The minimal objects of `tests/kube`, the detailed ones of the validation suite, and this suite's own.
fn samples() -> Vec<Value> {
    let minimal = include_str!("../../kube/writes/objects.yaml");
    let minimal = minimal.replace("namespace: writes", "namespace: $namespace");
    let detailed = validation_objects!(
        CSIDriver CSINode CSIStorageCapacity CronJob DaemonSet Deployment HorizontalPodAutoscaler Job LimitRange
        PersistentVolume PersistentVolumeClaim Pod PodTemplate ReplicaSet ReplicationController ResourceQuota
        StatefulSet StorageClass VolumeAttachment VolumeAttributesClass
    );
    let borrowed = minimal.split("\n---\n").map(yaml);
    let mut samples: Vec<Value> = borrowed
        .chain(detailed.into_iter().flat_map(list))
        .collect();
    // These kinds need a name template, or a valid certificate request.
    let replaced = [
        "APIService",
        "CustomResourceDefinition",
        "IPAddress",
        "PodCertificateRequest",
    ];
    samples.retain(|sample| !replaced.contains(&text(&sample["kind"])));
    for sample in &mut samples {
        if let Some(metadata) = sample.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.retain(|key, _| {
                !matches!(&**key, "name" | "namespace" | "resourceVersion" | "uid")
            });
        }
    }
    samples.extend(list(include_str!("../objects/samples.yaml")));
    samples
}

fn yaml(document: &str) -> Value {
    let read = api::wire::yaml::read_any(document.as_bytes());
    read.expect("the embedded objects are valid YAML").value
}

fn list(document: &str) -> Vec<Value> {
    items(&yaml(document)).to_vec()
}

/// Whether all admission rules are for a group that does not exist, so that no webhook is ever called.
fn matches_nothing(value: &Value) -> bool {
    match value {
        Value::Object(map) => map.iter().all(|(key, value)| match &**key {
            "apiGroups" => items(value).iter().all(|group| group == "none.test"),
            _ => matches_nothing(value),
        }),
        Value::Array(items) => items.iter().all(matches_nothing),
        _ => true,
    }
}

fn has_time_on_taints(object: &Value) -> bool {
    let spec = &object["spec"];
    let mut taints = items(&spec["devices"])
        .iter()
        .flat_map(|device| items(&device["taints"]));
    let has_time = |taint: &Value| taint["timeAdded"].is_string();
    taints.all(has_time) && (object["kind"] != "DeviceTaintRule" || has_time(&spec["taint"]))
}
