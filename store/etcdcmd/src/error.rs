//! Startup errors of the gateway and the gRPC proxy.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

/// Why a proxy does not start, with etcd's messages.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StartError {
    /// A flag, or a combination of flags, is invalid.
    #[error("{0}")]
    Invalid(String),
    #[error("unexpected TLS version {0:?}")]
    TlsVersion(String),
    #[error("error parsing endpoint {0:?}")]
    Endpoint(String),
    #[error("failed to validate listen address: {0}")]
    ListenAddress(String),
    #[error("failed to resolve listen host: {0}")]
    ListenHost(String),
    #[error("failed to resolve endpoint host: {0}")]
    EndpointHost(String),
    /// The SRV lookup failed.
    #[error(transparent)]
    Discovery(dial::Error),
    #[error("listen tcp {address}: bind: {}", dial::os_error(.source))]
    Bind {
        address: SocketAddr,
        source: io::Error,
    },
    #[error(transparent)]
    Url(#[from] store::config::url::Error),
    #[error(transparent)]
    Listen(#[from] store::serve::Error),
    #[error(transparent)]
    Tls(#[from] tls::Error),
    #[error(transparent)]
    Metrics(#[from] store::metrics::Error),
    #[error(transparent)]
    Token(#[from] store::switchover::Error),
    #[error("failed to use the migration state in {}: {source}", .path.display())]
    MigrationState { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Signal(io::Error),
}
