//! What shared informers cache: whole objects of a built-in kind, or summaries of them.

use std::collections::BTreeMap;
use std::fmt::Debug;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference, Time};
use kube::Resource;
use reconcile::informer::Key;
use reconcile::{Error, decode};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::intern::Interner;

/// A built-in kind that an informer can cache.
pub(crate) trait Kind:
    Resource<DynamicType = ()>
    + Clone
    + Debug
    + Serialize
    + DeserializeOwned
    + Send
    + Sync
    + Unpin
    + 'static
{
}

impl<K> Kind for K where
    K: Resource<DynamicType = ()>
        + Clone
        + Debug
        + Serialize
        + DeserializeOwned
        + Send
        + Sync
        + Unpin
        + 'static
{
}

/// An object in a shared informer. Every [`Kind`] is one.
pub(crate) trait Object: Clone + Send + Sync + 'static {
    /// The type of the whole object.
    type Kind: Kind;

    /// Decodes the API server's JSON, without `managedFields`.
    fn decode(json: &str, interner: &Interner) -> serde_json::Result<Self>;

    /// The metadata that summaries have too.
    fn metadata(&self) -> Metadata<'_>;

    /// Frees the spare capacity that decoding has left.
    fn shrink(self) -> Self {
        self
    }

    /// Sets the deletion timestamp ahead of the watch.
    fn assume_deleting(&mut self, now: Timestamp);

    /// Whether the deletion timestamp is from [`Self::assume_deleting`]. A whole object cannot tell.
    fn is_deletion_assumed(&self) -> bool {
        false
    }

    /// Whether a relist has returned the object unchanged. A restored store may use a version again for other content.
    fn is_same_version(&self, other: &Self) -> bool;
}

impl<K: Kind> Object for K {
    type Kind = K;

    fn decode(json: &str, _: &Interner) -> serde_json::Result<Self> {
        decode::without_managed_fields(json)
    }

    fn metadata(&self) -> Metadata<'_> {
        self.meta().into()
    }

    /// A decoded list has capacity for at least four elements, some of them kilobytes large. A clone has none to spare.
    /// Leases are small, and change too often for that to pay.
    fn shrink(self) -> Self {
        if K::kind(&()) == "Lease" {
            self
        } else {
            self.clone()
        }
    }

    fn assume_deleting(&mut self, now: Timestamp) {
        self.meta_mut().deletion_timestamp = Some(Time(now));
    }

    fn is_same_version(&self, other: &Self) -> bool {
        self.meta() == other.meta()
    }
}

/// A view of an object's metadata. Absent fields are empty.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Metadata<'a> {
    pub(crate) namespace: &'a str,
    pub(crate) name: &'a str,
    pub(crate) uid: &'a str,
    pub(crate) resource_version: &'a str,
    pub(crate) labels: &'a BTreeMap<String, String>,
    pub(crate) owners: &'a [OwnerReference],
    pub(crate) finalizers: &'a [String],
    pub(crate) is_deleting: bool,
}

impl Metadata<'_> {
    pub(crate) fn key(&self) -> Key {
        Key {
            namespace: self.namespace.to_owned(),
            name: self.name.to_owned(),
        }
    }
}

impl<'a> From<&'a ObjectMeta> for Metadata<'a> {
    fn from(metadata: &'a ObjectMeta) -> Self {
        static NO_LABELS: BTreeMap<String, String> = BTreeMap::new();
        Self {
            namespace: metadata.namespace.as_deref().unwrap_or_default(),
            name: metadata.name.as_deref().unwrap_or_default(),
            uid: metadata.uid.as_deref().unwrap_or_default(),
            resource_version: metadata.resource_version.as_deref().unwrap_or_default(),
            labels: metadata.labels.as_ref().unwrap_or(&NO_LABELS),
            owners: metadata.owner_references.as_deref().unwrap_or_default(),
            finalizers: metadata.finalizers.as_deref().unwrap_or_default(),
            is_deleting: metadata.deletion_timestamp.is_some(),
        }
    }
}

/// The error for an object that cannot be decoded.
pub(crate) fn undecodable<K: Kind>(key: &Key, cause: &serde_json::Error) -> Error {
    let kind = K::kind(&());
    Error::Malformed(format!("{kind} {key} cannot be decoded: {cause}"))
}

/// The current time as objects hold it: RFC 3339 in whole seconds, UTC.
pub(crate) fn now() -> String {
    let now = Timestamp::now();
    now.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}
