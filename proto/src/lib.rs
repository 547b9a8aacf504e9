//! Protobuf and gRPC definitions: the etcd 3.7 API, Pintle's peer protocol, and the Container Runtime Interface (CRI
//! v1). Messages, clients and server traits are generated from `proto/`.
//!
//! Every `bytes` field is a [`bytes::Bytes`], so keys and values decoded from one buffer share it
//! and are never copied on their way through the store.
#![allow(
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated code; the .proto files are the documentation"
)]

pub mod codec;
pub mod encoded;
pub mod txn_size;

/// All definitions as a `FileDescriptorSet`, for reflection by field name.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

/// The methods of [`DESCRIPTORS`] that a member serves to its clients. Metrics are made from this list, and tests require
/// a gateway route, an entry in etcdctl and an authorization case for each.
pub const CLIENT_METHODS: &[Method] = include!(concat!(env!("OUT_DIR"), "/client_methods.rs"));

/// A gRPC method.
#[derive(Clone, Copy, Debug)]
pub struct Method {
    /// With its package: `etcdserverpb.KV`.
    pub service: &'static str,
    pub name: &'static str,
    pub streams_requests: bool,
    pub streams_responses: bool,
}

/// KV, Watch, Lease, Cluster, Maintenance and Auth.
pub mod etcdserverpb {
    tonic::include_proto!("etcdserverpb");
}

/// The stored form of a key, and events.
pub mod mvccpb {
    tonic::include_proto!("mvccpb");
}

/// Users, roles and permissions.
pub mod authpb {
    tonic::include_proto!("authpb");
}

/// The Lock service.
pub mod v3lockpb {
    tonic::include_proto!("v3lockpb");
}

/// The Election service.
pub mod v3electionpb {
    tonic::include_proto!("v3electionpb");
}

/// The standard gRPC health service.
pub mod health {
    tonic::include_proto!("grpc.health.v1");
}

/// The Container Runtime Interface (CRI), v1.
pub mod cri {
    tonic::include_proto!("runtime.v1");
}

/// The peer protocol between members of a cluster.
pub mod pintle {
    #[allow(
        missing_docs,
        reason = "only a step on the way, as the generated code expects it"
    )]
    pub mod peer {
        pub mod v1 {
            tonic::include_proto!("pintle.peer.v1");
        }
    }
    #[allow(missing_docs, reason = "the same")]
    pub mod runtime {
        pub mod v1 {
            tonic::include_proto!("pintle.runtime.v1");
        }
    }
}

pub use pintle::peer::v1 as peer;
pub use pintle::runtime::v1 as archives;
