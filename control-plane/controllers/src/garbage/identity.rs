//! Object identities and ownerReferences, as the garbage collector's graph stores them.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use serde_json::Value;

use reconcile::call::{array, text};
use reconcile::discovery::Resource;

use crate::object::Metadata;

/// The finalizer of foreground deletion.
pub(crate) const FOREGROUND: &str = "foregroundDeletion";
/// The finalizer of orphaning.
pub(crate) const ORPHAN: &str = "orphan";

/// The UID of an object, which no other object ever has.
pub(crate) type Uid = Arc<str>;

/// An object as an ownerReference names it, with the namespace in which it is resolved.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Identity {
    pub(crate) api_version: String,
    pub(crate) kind: String,
    pub(crate) name: String,
    pub(crate) uid: Uid,
    /// Empty for a cluster-scoped object.
    pub(crate) namespace: String,
}

impl fmt::Display for Identity {
    /// The format of Kubernetes, which appears in Events.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "[{}/{}, namespace: {}, name: {}, uid: {}]",
            self.api_version, self.kind, self.namespace, self.name, self.uid
        )
    }
}

impl Identity {
    /// The order in which identities of one UID are tried.
    pub(crate) fn order(&self) -> (&str, &str, &str, &str, &str) {
        (
            &self.kind,
            &self.api_version,
            &self.namespace,
            &self.name,
            &self.uid,
        )
    }
}

/// A reference to an owner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Owner {
    pub(crate) api_version: String,
    pub(crate) kind: String,
    pub(crate) name: String,
    pub(crate) uid: Uid,
    /// Whether the owner, when deleted in the foreground, waits for the dependent.
    pub(crate) blocks: bool,
}

impl Owner {
    /// Whether the reference matches `identity`, apart from the namespace.
    pub(crate) fn names(&self, identity: &Identity) -> bool {
        self.api_version == identity.api_version
            && self.kind == identity.kind
            && self.name == identity.name
            && self.uid == identity.uid
    }

    /// The owner in a namespace.
    pub(crate) fn within(&self, namespace: &str) -> Identity {
        Identity {
            api_version: self.api_version.clone(),
            kind: self.kind.clone(),
            name: self.name.clone(),
            uid: self.uid.clone(),
            namespace: namespace.to_owned(),
        }
    }
}

/// An object's references, sorted by UID. Each of thousands of owners looks up its own, so that must not be a scan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct References(Arc<[Owner]>);

impl References {
    /// The references with this UID, in the object's order.
    pub(crate) fn to(&self, uid: &str) -> &[Owner] {
        let start = self.0.partition_point(|owner| *owner.uid < *uid);
        let end = self.0.partition_point(|owner| *owner.uid <= *uid);
        &self.0[start..end]
    }
}

impl FromIterator<Owner> for References {
    fn from_iter<I: IntoIterator<Item = Owner>>(owners: I) -> Self {
        let mut owners = Vec::from_iter(owners);
        owners.sort_by(|a, b| a.uid.cmp(&b.uid));
        Self(owners.into())
    }
}

impl Deref for References {
    type Target = [Owner];

    fn deref(&self) -> &[Owner] {
        &self.0
    }
}

/// The state of an object as an informer observed it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Observed {
    pub(crate) identity: Identity,
    pub(crate) owners: References,
    pub(crate) deleting: bool,
    /// It has the `orphan` finalizer.
    pub(crate) orphan: bool,
    /// It has the `foregroundDeletion` finalizer.
    pub(crate) foreground: bool,
}

impl Observed {
    pub(crate) fn of(resource: &Resource, metadata: Metadata<'_>) -> Self {
        let has = |name: &str| metadata.finalizers.iter().any(|it| it == name);
        let owners = metadata.owners.iter().map(|owner| Owner {
            api_version: owner.api_version.clone(),
            kind: owner.kind.clone(),
            name: owner.name.clone(),
            uid: owner.uid.as_str().into(),
            blocks: owner.block_owner_deletion.unwrap_or_default(),
        });
        Self {
            identity: Identity {
                api_version: resource.api_version(),
                kind: resource.kind.clone(),
                name: metadata.name.to_owned(),
                uid: metadata.uid.into(),
                namespace: metadata.namespace.to_owned(),
            },
            owners: owners.collect(),
            deleting: metadata.is_deleting,
            orphan: has(ORPHAN),
            foreground: has(FOREGROUND),
        }
    }
}

/// The ownerReferences of an unstructured object.
pub(crate) fn owners_of(object: &Value) -> Vec<Owner> {
    array(object, "/metadata/ownerReferences")
        .iter()
        .map(|owner| Owner {
            api_version: text(owner, "/apiVersion").to_owned(),
            kind: text(owner, "/kind").to_owned(),
            name: text(owner, "/name").to_owned(),
            uid: text(owner, "/uid").into(),
            blocks: owner
                .pointer("/blockOwnerDeletion")
                .and_then(Value::as_bool)
                .unwrap_or_default(),
        })
        .collect()
}

/// Whether an unstructured object has a finalizer.
pub(crate) fn has_finalizer(object: &Value, name: &str) -> bool {
    array(object, "/metadata/finalizers")
        .iter()
        .any(|finalizer| finalizer.as_str() == Some(name))
}
