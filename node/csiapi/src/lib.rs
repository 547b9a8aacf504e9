//! The gRPC services through which the kubelet uses a CSI driver, reduced to the calls and fields that it needs.
#![allow(
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated code; the .proto files are the documentation"
)]

/// The node service of the Container Storage Interface.
pub mod v1 {
    tonic::include_proto!("csi.v1");
}

/// The service that a plugin offers on its socket in `plugins_registry`.
pub mod registration {
    tonic::include_proto!("pluginregistration");
}
