//! Node tunnels: connections from an API server to a kubelet, over one that the node opens.
//!
//! ```text
//! node ── GET /pintle/v1/tunnel, Upgrade: pintle-tunnel, Pintle-Connected: <server ID>, … ──▶ server
//!      ◀─ 204, Pintle-Server: <ID>    it reaches the kubelet directly, or has this node's tunnel
//!      ◀─ 101, Pintle-Server: <ID>    HTTP/2 follows, with the server as its client
//!      ◀─ CONNECT                     one stream for each TCP connection to the kubelet
//! ```
//! The node's request is an *offer*. A server's ID is random for each process, since URLs do not identify servers. The
//! node ignores the target of a CONNECT, and cannot open streams. Callers provide TLS and authentication.

mod agent;
mod registry;
mod session;
#[cfg(test)]
mod tests;

pub use agent::{Servers, run};
pub use registry::{IsValid, Registry};

/// The path of an offer.
pub const PATH: &str = "/pintle/v1/tunnel";

const PROTOCOL: &str = "pintle-tunnel";
const SERVER_HEADER: &str = "pintle-server";
const CONNECTED_HEADER: &str = "pintle-connected";

/// Why a tunnel or one of its streams was not opened.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The server is unreachable.
    #[error(transparent)]
    Io(#[from] std::io::Error),
    /// The connection failed.
    #[error(transparent)]
    Http(#[from] hyper::Error),
    /// A URL or a server's ID does not fit into a header.
    #[error(transparent)]
    Request(#[from] http::Error),
    /// The server rejected an offer.
    #[error("the server responded with {0}")]
    Rejected(http::StatusCode),
    /// The kubelet does not listen.
    #[error("the node failed to connect to its kubelet")]
    Kubelet,
    /// The other end did not respond.
    #[error("i/o timeout")]
    Timeout(#[from] tokio::time::error::Elapsed),
}
