//! Why a server was not reached.

use std::io;

use crate::os_error;
use crate::preface::PrefaceError;

/// Why a server was not reached. The messages are those of etcd's Go client.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// This address or port is malformed.
    #[error("dial tcp: address {0}: {1}")]
    Address(String, &'static str),
    /// This host or named port is unknown.
    #[error("dial tcp: lookup {0}: {1}")]
    Lookup(String, &'static str),
    /// This network's address took no connection.
    #[error("dial {} {}: connect: {}", .0, .1, os_error(.2))]
    Connect(&'static str, String, io::Error),
    /// The TLS handshake of an HTTP connection failed.
    #[error("authentication handshake failed: {0}")]
    Handshake(tls::Rejected),
    /// An HTTP request cannot be built, or got no whole response.
    #[error("{0}")]
    Http(Box<dyn std::error::Error + Send + Sync>),
    /// A gRPC connection cannot be opened.
    #[error("transport: Error while dialing: {0}")]
    GrpcDial(Box<dyn std::error::Error + Send + Sync>),
    /// The TLS handshake of a gRPC connection failed.
    #[error("transport: authentication handshake failed: {0}")]
    GrpcHandshake(tls::Rejected),
    /// The server does not speak HTTP/2.
    #[error("error reading server preface: {0}")]
    Preface(PrefaceError),
    /// The lookup of this SRV name failed.
    #[error("lookup {0}: {1}")]
    Srv(String, String),
    /// The lookups of both SRV names failed, the one for TLS first.
    #[error("dns lookup errors: {0} and {1}")]
    BothSrv(Box<Error>, Box<Error>),
}
