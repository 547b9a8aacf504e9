//! The kinds in the feed, and the keys of their objects: `RESOURCE/NAMESPACE/NAME`.

use reconcile::informer::Key;

/// A kind of which every node has all objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// `v1` Service.
    Service,
    /// `discovery.k8s.io/v1` EndpointSlice.
    EndpointSlice,
    /// `v1` Namespace.
    Namespace,
    /// `v1` Node.
    Node,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Self; 4] = [
        Self::Service,
        Self::EndpointSlice,
        Self::Namespace,
        Self::Node,
    ];

    /// The path of its collection in the API.
    #[must_use]
    pub fn path(self) -> &'static str {
        match self {
            Self::Service => "/api/v1/services",
            Self::EndpointSlice => "/apis/discovery.k8s.io/v1/endpointslices",
            Self::Namespace => "/api/v1/namespaces",
            Self::Node => "/api/v1/nodes",
        }
    }

    /// The key of an object in the feed.
    pub(crate) fn key(self, object: &Key) -> String {
        format!("{}/{}/{}", self.resource(), object.namespace, object.name)
    }

    /// The inverse of [`Self::key`]; `None` for a key of another kind.
    pub(crate) fn object(self, key: &str) -> Option<Key> {
        let rest = key.strip_prefix(self.resource())?.strip_prefix('/')?;
        let (namespace, name) = rest.split_once('/')?;
        Some(Key {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        })
    }

    fn resource(self) -> &'static str {
        self.path().rsplit('/').next().unwrap_or_default()
    }
}
