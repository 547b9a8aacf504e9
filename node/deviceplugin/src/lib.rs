//! The kubelet's device plugin API, version `v1beta1`. Messages, clients and server traits are generated from `proto/`.
#![allow(
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated code; the .proto file is the documentation"
)]

tonic::include_proto!("v1beta1");

/// The node service of drivers for dynamic resource allocation.
pub mod dra {
    tonic::include_proto!("k8s.io.kubelet.pkg.apis.dra.v1");
}

/// The kubelet's service that tells which containers have which devices.
pub mod pod_resources {
    tonic::include_proto!("v1");
}

/// The API version in a [`RegisterRequest`].
pub const VERSION: &str = "v1beta1";
/// The health of a [`Device`] that may be allocated.
pub const HEALTHY: &str = "Healthy";
/// The file name of the kubelet's socket in the device plugin directory.
pub const KUBELET_SOCKET: &str = "kubelet.sock";
