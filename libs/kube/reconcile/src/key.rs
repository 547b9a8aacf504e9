//! The key of an object in caches and work queues.

use std::cmp::Ordering;

use kube::core::ObjectMeta;

/// The namespace and name of an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Key {
    /// Its namespace; empty for a cluster-scoped object.
    pub namespace: String,
    /// The object's name.
    pub name: String,
}

impl Key {
    /// The key of the object with this metadata.
    #[must_use]
    pub fn of(metadata: &ObjectMeta) -> Self {
        Self {
            namespace: metadata.namespace.clone().unwrap_or_default(),
            name: metadata.name.clone().unwrap_or_default(),
        }
    }
}

/// By namespace, and then by name.
impl Ord for Key {
    fn cmp(&self, other: &Self) -> Ordering {
        // An empty string has a dangling pointer, on which the masked load of an AVX-512 `memcmp` is slow.
        if self.namespace.is_empty() && other.namespace.is_empty() {
            return self.name.cmp(&other.name);
        }
        let namespaces = self.namespace.cmp(&other.namespace);
        namespaces.then_with(|| self.name.cmp(&other.name))
    }
}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// As `namespace/name`, or `name` for a cluster-scoped object.
impl std::fmt::Display for Key {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.namespace.as_str() {
            "" => out.write_str(&self.name),
            namespace => write!(out, "{namespace}/{}", self.name),
        }
    }
}
