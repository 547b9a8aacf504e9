//! The errors of encryption at rest, with Kubernetes' messages.

use std::ops::RangeInclusive;

/// Why a value cannot be encrypted or decrypted, or a KMS plugin is unhealthy. Failures of a plugin are remembered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum EncryptionError {
    /// A key or a value does not fit.
    #[error("{0}")]
    Invalid(&'static str),
    #[error(transparent)]
    Envelope(#[from] prost::DecodeError),
    #[error("unknown encryptedDEKSourceType: {0}")]
    SourceType(i32),
    #[error("{what} is {size} bytes, outside of {limits:?}")]
    Size {
        what: &'static str,
        size: usize,
        limits: RangeInclusive<usize>,
    },
    #[error("annotation key {0:?} is not a domain name")]
    Annotation(String),
    /// The failure of each provider that has the value's prefix.
    #[error("{}", api::status::aggregate(.0.iter().map(ToString::to_string)).unwrap_or_default())]
    Providers(Vec<EncryptionError>),
    #[error("failed to decrypt DEK, error: {0}")]
    Seed(Box<EncryptionError>),
    #[error("the key of KMS provider {0} has expired")]
    Expired(String),
    #[error("kmsv2 Provider {0} is not healthy, error: {1}")]
    Unhealthy(String, Box<EncryptionError>),
    #[error("got unexpected healthz status: {0}")]
    Healthz(String),
    #[error("expected KMSv2 API version v2, got {0}")]
    Version(String),
    #[error("{0}")]
    Connect(String),
    #[error("rpc error: code = {0:?} desc = {1}")]
    Rpc(tonic::Code, String),
    #[error("context deadline exceeded")]
    Timeout,
}
