//! kube-proxy: implements Services as nftables rules, programmed over netlink.
//!
//! ```text
//! Services, EndpointSlices ─▶ source ─▶ rules (pure) ─▶ table: diff of current and desired ─▶ one transaction
//!                                         └▶ endpoint: endpoint selection for this node       └▶ flows (UDP)
//! ```
//! Updates are incremental: a change touches only the rules of its Service. Established connections keep their endpoint,
//! except UDP flows whose endpoint was removed.
//!
//! The behavior is that of Kubernetes' `kube-proxy` in `nftables` mode, in a table of the same name, so that either can
//! take over from the other. [`routes`] makes pods on other nodes reachable, which Kubernetes leaves to network plugins.
//! Two Services survive the failure of a server sooner than their EndpointSlices show it: see [`probe`] and [`local_dns`].
//!
//! Source of the rules: Kubernetes, `pkg/proxy`.

// Modules by layer, from the top.

// The command, and the loops that drive the rest.
pub mod firewall;
pub mod run;
mod sync;

// The state that they keep in the kernel and on ports.
mod flows;
mod guard;
mod health;
mod table;
pub mod uplink;

// The network between nodes.
pub mod wireguard;

// What is wanted, from the objects.
mod endpoint;
mod local_dns;
pub mod routes;
mod rules;
mod source;

// Basic types, and access to the host.
mod command;
mod heartbeat;
mod host;
mod layout;
mod metrics;
mod netlink;
mod node_ports;
mod node_watch;
mod probe;
mod service;
#[cfg(test)]
mod testing;

use async_trait::async_trait;
use kube::Client;
use nftables::{Batch, Family, Prefix, Table};
use reconcile::{Controller, Error, run::until};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::endpoint::NodeTopology;
use crate::guard::Guard;
pub use crate::guard::{HostPortSource, Reserved};
use crate::health::Health;
pub use crate::local_dns::LocalDns;
pub use crate::node_watch::pause_for_nodes;
use crate::rules::Settings;
use crate::source::Source;

/// The proxy of one node.
#[derive(Clone, Debug, Default)]
pub struct Proxy {
    /// The name of this node.
    pub node: String,
    /// The cluster's pod CIDRs, one per IP family. Service traffic from outside them is masqueraded; if empty, none is.
    pub pods: Vec<Prefix>,
    /// Masquerade (SNAT) all traffic to cluster IPs, including traffic from pods.
    pub masquerade_all: bool,
    /// The addresses of this node that have node ports: all but the loopback if empty. `0.0.0.0/32` stands for the Node's
    /// primary IPs.
    pub node_ports_at: Vec<Prefix>,
}

#[async_trait]
impl Controller for Proxy {
    fn name(&self) -> &'static str {
        "kube-proxy"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        self.serve(client, stop, watch::channel(None).1, None).await
    }
}

/// A proxy that has a DNS server in its process.
struct WithLocalDns(Proxy, watch::Receiver<Option<LocalDns>>, Reserved);

#[async_trait]
impl Controller for WithLocalDns {
    fn name(&self) -> &'static str {
        self.0.name()
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        self.0
            .serve(client, stop, self.1.clone(), Some(self.2.clone()))
            .await
    }
}

impl Proxy {
    /// This proxy, with the `kube-dns` Service leading to the server in `dns` while there is one. Unlike in Kubernetes,
    /// no external address of a Service gets what is `reserved`, or a port that a program on a node listens on.
    #[must_use]
    pub fn guarded(
        self,
        dns: watch::Receiver<Option<LocalDns>>,
        reserved: Reserved,
    ) -> impl Controller {
        WithLocalDns(self, dns, reserved)
    }

    async fn serve(
        &self,
        client: Client,
        stop: CancellationToken,
        dns: watch::Receiver<Option<LocalDns>>,
        reserved: Option<Reserved>,
    ) -> Result<(), Error> {
        let has = |ipv6| self.pods.is_empty() || self.pods.iter().any(|it| it.is_ipv6() == ipv6);
        let (ipv4, ipv6) = (has(false), has(true));
        netlink::blocking(move || host::prepare(ipv4, ipv6)).await;
        let guard = reserved.map(|it| Guard::new(it, self, &client));
        let all_nodes = guard.is_some();
        let settings = Settings {
            topology: NodeTopology {
                node: self.node.clone(),
                zone: String::new(),
            },
            pods: self.pods.clone(),
            masquerade_all: self.masquerade_all,
            node_ports_at: self.node_ports_at.clone(),
        };
        let (source, health) = (Source::default(), Health::default());
        let exclude = |servers| source.exclude_api_servers(servers);
        until(&stop, async {
            tokio::select! {
                () = source.follow(&client, &self.node, all_nodes) => {}
                () = sync::keep(&source, &settings, &health, guard) => {}
                () = health.serve() => {}
                () = source.follow_local_dns(dns) => {}
                () = heartbeat::send(source.dns_heartbeat.subscribe()) => {}
                () = heartbeat::send(source.api_heartbeat.subscribe()) => {}
                () = probe::run(source.api_servers.subscribe(), exclude) => {}
            }
            Ok(())
        })
        .await
    }
}

/// Removes all rules that this proxy or Kubernetes' kube-proxy has left on this host.
///
/// # Errors
///
/// If nftables rejects the change.
pub fn cleanup() -> Result<(), nftables::Error> {
    for family in [Family::Ip, Family::Ip6] {
        let table = Table::new(family, table::NAME);
        if nftables::exists(&table)? {
            let mut batch = Batch::default();
            batch.remove_table(&table);
            nftables::apply(&batch)?;
        }
    }
    Ok(())
}
