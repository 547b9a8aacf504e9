//! The cluster DNS server: serves records for Services and pods with hickory.
//!
//! ```text
//! Services, EndpointSlices, Namespaces ─▶ source ─▶ update ─▶ server, in this process or in a daemon
//!                                                               ▼
//! pods ─▶ Service kube-dns ─▶ listen ─▶ serve: of the cluster? ─▶ zone (pure: a name and a type ─▶ records)
//!              └ publish                          └ no ─▶ forward ─▶ the servers of this machine, or the cache
//! ```
//! The records follow the Kubernetes DNS specification 1.1.0, with the TTLs and extra names of CoreDNS, which clients
//! expect. Queries are served from memory and never cause a request to the API server.

// Modules by layer, from the top.

// The node's side: the informers, the Service and the daemon.
mod backend;
mod node;
mod publish;
mod source;

// The server, and its sockets.
mod listen;
mod serve;
mod server;

// The answers.
mod config;
mod forward;
mod update;
mod zone;

// Basic types.
mod clients;
mod metrics;
mod model;
mod reply;
mod statistics;

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use async_trait::async_trait;
use kube::Client;
use reconcile::{Controller, Error, run::until};
use tokio_util::sync::CancellationToken;

use crate::backend::Backend;
pub use crate::node::NodeDns;
pub use crate::publish::unpublish;
pub use crate::server::run_daemon;
use crate::source::Source;
pub use crate::statistics::{daemon_metrics, record_statistics};

/// Where the server listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ports {
    /// The UDP port.
    pub udp: u16,
    /// The TCP port.
    pub tcp: u16,
}

/// The DNS server of one node, which publishes itself as the Service `kube-dns` in `kube-system`.
#[derive(Clone, Debug)]
pub struct Dns {
    /// The UDP and TCP listen address: an address of this node that pods can reach. Never `0.0.0.0`, because responses
    /// must come from the address that kube-proxy sent the query to. Port 0 lets the kernel choose; clients always use
    /// port 53 of the Service.
    pub listen: SocketAddr,
    /// The cluster domain, such as `cluster.local`.
    pub zone: String,
    /// The address of the Service, which kubelets write into pods' `resolv.conf`: 10.96.0.10.
    pub cluster_ip: IpAddr,
    /// The name of this node.
    pub node: String,
    /// The file with the upstream nameservers, such as `/etc/resolv.conf`.
    pub resolv_conf: PathBuf,
}

#[async_trait]
impl Controller for Dns {
    fn name(&self) -> &'static str {
        "dns"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let source = Source::new(self, None)?;
        let (ports, mut backend) = (tokio::sync::watch::Sender::new(None), Backend::local());
        let work = async {
            tokio::select! {
                () = source.follow(&client) => Ok(()),
                () = publish::keep(&client, self, ports.subscribe(), &source.published) => Ok(()),
                ended = backend.serve(&source, self.listen, |now| _ = ports.send_replace(now)) => ended,
            }
        };
        let ended = until(&stop, work).await;
        if stop.is_cancelled() {
            publish::withdraw(&client, self).await;
        }
        ended
    }
}
