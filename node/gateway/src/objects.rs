//! The API objects, parsed once when they change.

pub(crate) mod data;
pub(crate) mod entry_service;
mod filters;
pub(crate) mod gateway;
pub(crate) mod ingress;
pub(crate) mod ingress_class;
pub(crate) mod node;
pub(crate) mod route;

use jiff::Timestamp;
use kube::api::{DynamicObject, ObjectMeta};
use nginxcompat::permissions::Refusal;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Why something is not accepted or not resolved: the reason and message of a false condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    pub(crate) reason: &'static str,
    pub(crate) message: String,
    /// Release 0.1.3 served the object in spite of it.
    pub(crate) is_new: bool,
}

impl Problem {
    pub(crate) fn new(reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
            is_new: false,
        }
    }

    /// For a protection that cannot be enforced, and that release 0.1.3 ignored.
    pub(crate) fn closing(reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            is_new: true,
            ..Self::new(reason, message)
        }
    }
}

impl From<&Refusal> for Problem {
    fn from(refusal: &Refusal) -> Self {
        let reason = match refusal {
            Refusal::ExternalName | Refusal::BackendHost(_) | Refusal::Endpoint { .. } => {
                "RefNotPermitted"
            }
            Refusal::HostTaken { .. } => "HostTaken",
            Refusal::UnmatchedPaths { .. } => "HostNotShared",
            Refusal::SharedAddress { .. } => "SharedAddress",
        };
        Self::new(reason, refusal.to_string())
    }
}

/// An object with its parsed spec. Two are equal if they have the same resource version.
#[derive(Debug)]
pub(crate) struct Object<S> {
    pub(crate) meta: Meta,
    pub(crate) spec: S,
}

#[derive(Debug)]
pub(crate) struct Meta {
    pub(crate) uid: Box<str>,
    pub(crate) resource_version: Box<str>,
    pub(crate) generation: i64,
    pub(crate) created: Option<Timestamp>,
    /// As JSON text, which takes a fraction of the memory of a tree.
    pub(crate) status: Box<str>,
}

impl<S> PartialEq for Object<S> {
    fn eq(&self, other: &Self) -> bool {
        self.meta.resource_version == other.meta.resource_version
    }
}

impl<S> Object<S> {
    pub(crate) fn new(metadata: ObjectMeta, status: &Value, spec: S) -> Self {
        let meta = Meta {
            uid: metadata.uid.unwrap_or_default().into(),
            resource_version: metadata.resource_version.unwrap_or_default().into(),
            generation: metadata.generation.unwrap_or_default(),
            created: metadata.creation_timestamp.map(|it| it.0),
            status: status.to_string().into(),
        };
        Self { meta, spec }
    }
}

/// Parses a custom object. The CRD's schema guarantees the types, so a spec that does not parse counts as empty.
pub(crate) fn parse<S: DeserializeOwned + Default>(object: DynamicObject) -> Object<S> {
    let spec = S::deserialize(&object.data["spec"]).unwrap_or_default();
    Object::new(object.metadata, &object.data["status"], spec)
}

/// A reference to an object. The CRDs' defaults fill in group and kind.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Reference {
    pub(crate) group: String,
    pub(crate) kind: String,
    pub(crate) namespace: Option<String>,
    pub(crate) name: Option<String>,
    pub(crate) section_name: Option<String>,
}

impl Reference {
    pub(crate) fn is(&self, group: &str, kind: &str) -> bool {
        self.group == group && self.kind == kind
    }

    /// The object that is meant in `namespace`.
    pub(crate) fn key(&self, namespace: &str) -> reconcile::informer::Key {
        reconcile::informer::Key {
            namespace: self.namespace.as_deref().unwrap_or(namespace).to_owned(),
            name: self.name.clone().unwrap_or_default(),
        }
    }
}
