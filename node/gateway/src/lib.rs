//! The built-in HTTP proxy, which serves Ingresses and Gateway API's routes from one routing table.
//!
//! ```text
//! informers ─▶ build ─┬▶ table ─▶ update ─▶ proxy, in a daemon: one thread per core ─▶ endpoints
//!                     └▶ outcome ─▶ status, on the leader ◀── the ports that each server has opened
//! ```
//! It runs on servers, so that the Secrets of certificates never reach other nodes. Until an Ingress or a Gateway of
//! its class exists, it has no socket and no process.

// Modules by layer, from the top. They have no cycles, and none imports from a layer above its own.

// The controller.
mod build;
#[cfg(test)]
mod fixtures;
mod install;
mod names;
mod objects;
mod source;
mod status;
pub mod upgrade;

// The proxy and its daemon.
mod lookalike;
mod metrics;
mod ports;
mod proxy;
mod proxy_host;
mod update;

// The routing table.
mod backend;
mod backend_tls;
mod filter;
mod guard;
mod policy;
mod rule;
mod table;

// Basic types and utilities.
mod addressing;
mod certificate;
mod host;
mod password;
mod path;
mod plain;
mod regexes;
mod settings;
mod trust;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use addons::annotations::NodeAnnotations;
use addons::host_ports::{GATEWAY_ANNOTATION as ANNOTATION, HostPorts};
use addons::informer::RETRY_INTERVAL;
use api::ingress::CONTROLLER;
use async_trait::async_trait;
use daemon::Supervisor;
use kube::Client;
use reconcile::{Controller, Error, run::until};
use tokio::sync::{Mutex, watch};
use tokio_util::sync::CancellationToken;

use backend::Backends;
pub use install::{INGRESS_CLASS, install_gateway_api};
pub use metrics::record_statistics;
use ports::Ports;
pub use proxy::workers;
use proxy_host::ProxyHost;
pub use proxy_host::run_daemon;
use source::Source;
use update::Encoder;

const GROUP: &str = "gateway.networking.k8s.io";

/// The Node's annotation: for each port, why it could not be opened; empty if it was.
type PortReport = BTreeMap<u16, String>;

/// The Node's annotation with an [`AddressReport`].
const ADDRESS_ANNOTATION: &str = "pintle.io/gateway-addresses";

/// For each floating address that a server's proxy knows, the Service of the entry point that it leads to.
type AddressReport = BTreeMap<IpAddr, String>;

/// The APIs that are served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Apis {
    /// Ingresses.
    pub ingress: bool,
    /// Gateways, HTTPRoutes, GRPCRoutes and TLSRoutes.
    pub gateway_api: bool,
}

/// The gateway of one server.
pub struct Gateway {
    /// The APIs to serve.
    pub apis: Apis,
    /// Receives the report of this server's node. Without a node there is no proxy.
    pub annotations: Option<NodeAnnotations>,
    /// The ports of Pintle itself, which are never opened.
    pub reserved_ports: Vec<u16>,
    /// Whether this server writes the status.
    pub leading: watch::Receiver<bool>,
}

/// A gateway whose proxy is a daemon.
struct InDaemon {
    gateway: Gateway,
    daemon: Mutex<Supervisor>,
    owners: HostPorts,
}

impl Gateway {
    /// This gateway, with its proxy in a daemon that runs [`run_daemon`] and outlives the controller. It opens only the
    /// ports that `owners` assigns to it.
    #[must_use]
    pub fn in_daemon(self, daemon: Supervisor, owners: HostPorts) -> impl Controller {
        InDaemon {
            gateway: self,
            daemon: Mutex::new(daemon),
            owners,
        }
    }

    async fn run_in(
        &self,
        (host, owners): (ProxyHost<'_>, &HostPorts),
        client: &Client,
        stop: &CancellationToken,
    ) -> Result<(), Error> {
        let (sender, outcomes) = watch::channel(Arc::default());
        let work = async {
            let writing = status::write(client, outcomes, self.leading.clone());
            tokio::join!(self.serve(host, owners, client, sender), writing);
            Ok(())
        };
        until(stop, work).await
    }

    async fn serve(
        &self,
        mut host: ProxyHost<'_>,
        owners: &HostPorts,
        client: &Client,
        outcomes: watch::Sender<Arc<build::Outcome>>,
    ) {
        let mut source = Source::new(client, self.apis);
        let (mut backends, mut encoder) = (Backends::default(), Encoder::default());
        let mut table = Arc::<table::Table>::default();
        let reserved = &self.reserved_ports;
        let ports = Ports { reserved, owners };
        owners.restored().await;
        let mut is_first = true;
        loop {
            let outcome = source.changed_snapshot().await.map(|snapshot| {
                let (built, outcome) = build::build(&snapshot, &mut backends);
                table = Arc::new(built);
                metrics::set_table(&table);
                outcome
            });
            if let Some(outcome) = &outcome {
                source.host_owners = Arc::new(outcome.hosts.owners.clone());
                source.names.follow(&outcome.names, &source.changes);
                // A daemon may still serve these names, and must not lose their addresses.
                if std::mem::take(&mut is_first) && !outcome.names.is_empty() {
                    source.names.resolved().await;
                    source.is_current = false;
                    continue;
                }
            }
            source.refresh_endpoints(&backends, outcome.is_some());
            let mut retry = None;
            if let Some(annotations) = &self.annotations {
                let mut report = ports.sync(&table.port_numbers(), host.sockets());
                let is_served = host.update(&table, &mut encoder).await;
                ports.release(&report);
                for cause in report.values_mut().filter(|it| it.is_empty() && !is_served) {
                    "the gateway does not start; see the node's log".clone_into(cause);
                }
                let has_failed = report.values().any(|it| !it.is_empty());
                retry = (has_failed || ports::lacks_ipv6(host.sockets())).then_some(RETRY_INTERVAL);
                let routed = routed_addresses(&table);
                let routed = Some(&routed).filter(|it| is_served && !it.is_empty());
                annotations.set(ADDRESS_ANNOTATION, routed);
                annotations.set(ANNOTATION, Some(&report).filter(|it| !it.is_empty()));
            }
            // After the update, so that a route is served by the time its status says so.
            if let Some(outcome) = outcome {
                outcomes.send_replace(Arc::new(outcome));
            }
            tokio::select! {
                () = source.changes.wait(retry) => {}
                () = host.exited() => {}
            }
        }
    }
}

#[async_trait]
impl Controller for Gateway {
    fn name(&self) -> &'static str {
        "gateway"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let owners = HostPorts::default();
        self.run_in((ProxyHost::local(), &owners), &client, &stop)
            .await
    }
}

#[async_trait]
impl Controller for InDaemon {
    fn name(&self) -> &'static str {
        self.gateway.name()
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let mut daemon = self.daemon.lock().await;
        daemon.forget_updates();
        let host = (ProxyHost::Daemon(&mut daemon), &self.owners);
        self.gateway.run_in(host, &client, &stop).await
    }
}

fn routed_addresses(table: &table::Table) -> AddressReport {
    let routed = table.addressing.routed();
    routed
        .map(|(address, entry)| (address, objects::entry_service::name(entry)))
        .collect()
}
