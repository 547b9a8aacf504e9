//! The cluster DNS server: serves records for Services and pods with hickory.
//!
//! ```text
//! Services, EndpointSlices, Namespaces ─▶ source ─▶ zone (pure: a name and a type ─▶ records) ─┐
//! pods ─▶ Service kube-dns ─▶ serve: of the cluster? ───────────────────────────────────────────┴▶ answer
//!              └ publish                └ no ─▶ forward ─▶ the servers of this machine, or the cache
//! ```
//! The records follow the Kubernetes DNS specification 1.1.0, with the TTLs and extra names of CoreDNS, which clients
//! expect. Queries are served from memory and never cause a request to the API server.

mod clients;
mod config;
mod forward;
mod model;
mod node;
mod publish;
mod serve;
mod source;
mod zone;

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use kube::Client;
use reconcile::{Controller, Error, run::until};
use tokio_util::sync::CancellationToken;

use crate::clients::Clients;
use crate::forward::Forwarder;
pub use crate::node::NodeDns;
pub use crate::serve::Ports;
use crate::source::Source;

/// The DNS server of one node, which publishes itself as the Service `kube-dns` in `kube-system`.
#[derive(Clone, Debug)]
pub struct Dns {
    /// The UDP and TCP listen address: an address of this node that pods can reach. Never `0.0.0.0`, because responses
    /// must come from the address that kube-proxy sent the query to. Port 0 lets the kernel choose; clients always use
    /// port 53 of the Service.
    pub listen: SocketAddr,
    /// The name that all names of the cluster end with: `cluster.local`.
    pub zone: String,
    /// The address of the Service, which kubelets write into pods' `resolv.conf`: 10.96.0.10.
    pub cluster_ip: IpAddr,
    /// The name of this node.
    pub node: String,
    /// Where the servers for all other names stand: `/etc/resolv.conf`.
    pub resolv_conf: PathBuf,
}

#[async_trait]
impl Controller for Dns {
    fn name(&self) -> &'static str {
        "dns"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let publisher = &client;
        let announce = |ports, source: Arc<Source>, _| async move {
            publish::keep(publisher, self, ports, &source.published).await;
        };
        let ended = self.serve(&client, Arc::default(), &stop, announce).await;
        if stop.is_cancelled() {
            publish::withdraw(&client, self).await;
        }
        ended
    }
}

impl Dns {
    /// Serves until `stop`, and runs `announce` alongside once the sockets are bound.
    async fn serve<F: Future<Output = ()>>(
        &self,
        client: &Client,
        clients: Arc<Clients>,
        stop: &CancellationToken,
        announce: impl FnOnce(Ports, Arc<Source>, Arc<Forwarder>) -> F,
    ) -> Result<(), Error> {
        let wrong =
            |error| Error::Malformed(format!("invalid cluster domain {:?}: {error}", self.zone));
        let source = Arc::new(Source::new(&self.zone, self.cluster_ip).map_err(wrong)?);
        let own = [self.listen.ip(), self.cluster_ip];
        let forwarder = Arc::new(Forwarder::new(self.resolv_conf.clone(), own.to_vec()));
        let serving = async {
            // Before, names that exist would be denied.
            source.synced().await;
            let (mut server, ports) =
                serve::start(self.listen, clients, source.clone(), forwarder.clone())
                    .await
                    .map_err(|error| {
                        Error::Malformed(format!("failed to listen on {}: {error}", self.listen))
                    })?;
            let publishing = announce(ports, source.clone(), forwarder);
            let served = tokio::select! {
                ended = server.block_until_done() => ended,
                () = publishing => Ok(()),
            };
            served.map_err(|error| Error::Malformed(error.to_string()))
        };
        let work = async {
            tokio::select! {
                () = source.follow(client) => Ok(()),
                ended = serving => ended,
            }
        };
        until(stop, work).await
    }
}
