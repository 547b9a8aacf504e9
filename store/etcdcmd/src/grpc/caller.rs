//! The gRPC metadata that is forwarded with a request, such as the auth token and the require-leader flag.

use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Request, Status};

/// The metadata keys that are forwarded.
const FORWARDED: [&str; 5] = [
    "authorization",
    "client-api-version",
    "grpc-timeout",
    "hasleader",
    "token",
];

/// The metadata of a client's request that is forwarded to a member.
#[derive(Debug, Clone, Default)]
pub(super) struct Caller {
    metadata: MetadataMap,
}

impl Caller {
    /// Extracts the forwarded metadata from a request.
    pub(super) fn of<T>(request: &Request<T>) -> Self {
        let mut metadata = MetadataMap::new();
        for name in FORWARDED {
            if let Some(value) = request.metadata().get(name) {
                metadata.insert(name, value.clone());
            }
        }
        Self { metadata }
    }

    /// Returns the metadata for an upstream stream that outlives the call.
    pub(super) fn lasting(&self) -> Self {
        let mut metadata = self.metadata.clone();
        metadata.remove("grpc-timeout");
        metadata.remove("hasleader");
        Self { metadata }
    }

    /// The same, but refused by a member without a leader.
    pub(super) fn with_leader(mut self) -> Self {
        let required = MetadataValue::from_static("true");
        self.metadata.insert("hasleader", required);
        self
    }

    /// Whether the call requires a leader.
    pub(super) fn requires_leader(&self) -> bool {
        let value = self.metadata.get("hasleader");
        value.is_some_and(|value| value == "true")
    }

    /// The auth token; keep-alives with the same token share one stream.
    pub(super) fn token(&self) -> Vec<u8> {
        let names = ["token", "authorization"];
        let token = names.iter().find_map(|name| self.metadata.get(*name));
        token.map_or_else(Vec::new, |token| token.as_bytes().to_vec())
    }

    /// Whether the call has no token.
    pub(super) fn is_anonymous(&self) -> bool {
        self.token().is_empty()
    }

    /// A request on behalf of the caller.
    pub(super) fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        *request.metadata_mut() = self.metadata.clone();
        request
    }
}

/// etcd's "no leader" error.
pub(super) fn no_leader() -> Status {
    Status::unavailable("etcdserver: no leader")
}
