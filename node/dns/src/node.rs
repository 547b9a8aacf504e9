//! The DNS server that every node of a cluster runs for its own pods.
//!
//! It needs only read access, because the node's kube-proxy learns its ports in-process. Only servers of the control
//! plane publish themselves as endpoints of `kube-dns`, for nodes that have no DNS server running: a worker node cannot
//! draw the queries of other nodes.

use std::sync::Arc;

use async_trait::async_trait;
use daemon::Supervisor;
use ipnet::IpNet;
use kube::Client;
use reconcile::{Controller, Error, run::until};
use tokio::sync::{Mutex, watch};
use tokio_util::sync::CancellationToken;

use crate::backend::{self, Backend};
use crate::source::Source;
use crate::{Dns, Ports, publish};

/// A DNS server that reports its ports instead of relying on the Service's endpoints.
pub struct NodeDns {
    dns: Dns,
    publisher: Option<Client>,
    pods: Option<Vec<IpNet>>,
    report: Arc<dyn Fn(Option<Ports>) + Send + Sync>,
    daemon: Option<Mutex<Supervisor>>,
}

impl NodeDns {
    /// `report` is called with the ports when the server starts to serve, and with `None` when it stops. With a
    /// `publisher`, which may write Services and EndpointSlices, the server is also published as [`Dns`] does it.
    pub fn new(
        dns: Dns,
        publisher: Option<Client>,
        report: impl Fn(Option<Ports>) + Send + Sync + 'static,
    ) -> Self {
        Self {
            dns,
            publisher,
            pods: None,
            report: Arc::new(report),
            daemon: None,
        }
    }

    /// Refuses all clients but those in the pods' networks, this machine and, with a publisher, the other nodes.
    #[must_use]
    pub fn only_for(mut self, pods: Vec<IpNet>) -> Self {
        self.pods = Some(pods);
        self
    }

    /// Serves in a daemon that runs [`crate::run_daemon`], and goes on when this controller stops. The ports of one
    /// that serves already are reported at once.
    #[must_use]
    pub fn in_daemon(mut self, daemon: Supervisor) -> Self {
        (self.report)(backend::ports(&daemon.sockets, self.dns.listen));
        self.daemon = Some(Mutex::new(daemon));
        self
    }

    /// Sets the client of [`Self::new`]'s `publisher`.
    #[must_use]
    pub fn published_by(self, publisher: Option<Client>) -> Self {
        Self { publisher, ..self }
    }
}

#[async_trait]
impl Controller for NodeDns {
    fn name(&self) -> &'static str {
        "dns"
    }

    /// `client` must be allowed to list and watch Services, EndpointSlices, Namespaces and the ConfigMap `kube-dns`,
    /// and to get Nodes. With a publisher and [`Self::only_for`], it must also list and watch them.
    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let (dns, reader) = (&self.dns, &client);
        let mut source = Source::new(dns, self.pods.clone())?;
        if self.publisher.is_some() {
            source.admit_nodes();
        }
        let mut daemon = match &self.daemon {
            Some(daemon) => Some(daemon.lock().await),
            None => None,
        };
        let mut backend = daemon
            .as_deref_mut()
            .map_or_else(Backend::local, Backend::Daemon);
        let ports = watch::Sender::new(None);
        let report = |now| {
            ports.send_replace(now);
            (self.report)(now);
        };
        let publishing = async {
            let Some(publisher) = &self.publisher else {
                return;
            };
            tokio::join!(
                source.follow_nodes(reader),
                publish::keep(publisher, dns, ports.subscribe(), &source.published),
                publish::prune(publisher, reader, dns, &source),
            );
        };
        let following = async {
            let configuring = source.follow_config(reader, &dns.node);
            tokio::join!(source.follow(reader), configuring, publishing)
        };
        let work = async {
            tokio::select! {
                _ = following => Ok(()),
                ended = backend.serve(&source, dns.listen, report) => ended,
            }
        };
        let ended = until(&stop, work).await;
        if self.daemon.is_none() {
            (self.report)(None);
        }
        if let Some(publisher) = self.publisher.as_ref().filter(|_| stop.is_cancelled()) {
            publish::withdraw(publisher, dns).await;
        }
        ended
    }
}
