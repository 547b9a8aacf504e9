//! The gRPC APIs between the kubelet and its plugins, reduced to the calls and fields that it needs. Messages, clients
//! and server traits are generated from `proto/`.
#![allow(
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated code; the .proto files are the documentation"
)]

/// The node service of the Container Storage Interface.
pub mod csi {
    tonic::include_proto!("csi.v1");
}

/// The device plugin API.
pub mod device {
    tonic::include_proto!("v1beta1");

    /// The API version in a [`RegisterRequest`].
    pub const VERSION: &str = "v1beta1";
    /// The health of a [`Device`] that may be allocated.
    pub const HEALTHY: &str = "Healthy";
    /// The file name of the kubelet's socket in the device plugin directory.
    pub const KUBELET_SOCKET: &str = "kubelet.sock";
}

/// The node service of drivers for dynamic resource allocation.
pub mod dra {
    tonic::include_proto!("k8s.io.kubelet.pkg.apis.dra.v1");
}

/// The kubelet's service that tells which containers have which devices.
pub mod pod_resources {
    tonic::include_proto!("v1");
}

/// The service that a plugin offers on its socket in `plugins_registry`.
pub mod registration {
    tonic::include_proto!("pluginregistration");
}
