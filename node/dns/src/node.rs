//! The DNS server that every node of a cluster runs for its own pods.
//!
//! It needs only read access, because the node's kube-proxy learns its ports in-process. Only servers of the control
//! plane publish themselves as endpoints of `kube-dns`, for nodes that have no DNS server running: a worker node cannot
//! draw the queries of other nodes.

use std::sync::Arc;

use async_trait::async_trait;
use ipnet::IpNet;
use kube::Client;
use reconcile::{Controller, Error};
use tokio_util::sync::CancellationToken;

use crate::clients::Clients;
use crate::{Dns, Ports, config, publish};

/// A DNS server that reports its ports instead of relying on the Service's endpoints.
pub struct NodeDns {
    dns: Dns,
    publisher: Option<Client>,
    pods: Option<Vec<IpNet>>,
    report: Arc<dyn Fn(Option<Ports>) + Send + Sync>,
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
        }
    }

    /// Refuses all clients but those in the pods' networks, this machine and, with a publisher, the other nodes.
    #[must_use]
    pub fn only_for(mut self, pods: Vec<IpNet>) -> Self {
        self.pods = Some(pods);
        self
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
        let clients = &Arc::new(Clients::new(self.pods.clone()));
        let announce = |ports, source: Arc<crate::Source>, forwarder: Arc<crate::Forwarder>| async move {
            (self.report)(Some(ports));
            let configuring = config::follow(reader, &dns.node, &forwarder);
            let Some(publisher) = &self.publisher else {
                return configuring.await;
            };
            tokio::join!(
                configuring,
                clients.follow(reader),
                publish::keep(publisher, dns, ports, &source.published),
                publish::prune(publisher, reader, dns, &source),
            );
        };
        let ended = dns.serve(&client, clients.clone(), &stop, announce).await;
        (self.report)(None);
        if let Some(publisher) = self.publisher.as_ref().filter(|_| stop.is_cancelled()) {
            publish::withdraw(publisher, dns).await;
        }
        ended
    }
}
