//! The built-in HTTP proxy, which serves Ingresses and Gateway API's routes from one routing table.
//!
//! ```text
//! informers ─▶ build ─┬▶ table, swapped atomically ─▶ proxy: one thread per core ─▶ endpoints
//!                     └▶ outcome ─▶ status, on the leader ◀── the ports that each server has opened
//! ```
//! It runs on servers, so that the Secrets of certificates never reach other nodes. Until an Ingress or a Gateway of
//! its class exists, it has no socket and no thread.

mod backend;
mod build;
mod certificate;
mod filter;
#[cfg(test)]
mod fixtures;
mod guard;
mod host;
mod install;
mod objects;
mod proxy;
mod rule;
mod source;
mod status;
mod table;

use std::collections::BTreeMap;
use std::sync::Arc;

use addons::annotations::NodeAnnotations;
use addons::informer::RETRY_INTERVAL;
use api::ingress::CONTROLLER;
use async_trait::async_trait;
use kube::Client;
use reconcile::{Controller, Error, run::until};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use backend::Backends;
pub use install::{INGRESS_CLASS, install_gateway_api};
use proxy::Proxy;
use source::Source;

const GROUP: &str = "gateway.networking.k8s.io";
/// The Node annotation with a [`PortReport`].
const ANNOTATION: &str = "pintle.io/gateway-ports";

/// For each port, why it could not be opened; empty if it was.
type PortReport = BTreeMap<u16, String>;

/// The APIs that are served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Apis {
    /// Ingresses.
    pub ingress: bool,
    /// Gateways, HTTPRoutes and GRPCRoutes.
    pub gateway_api: bool,
}

/// The gateway of one server.
pub struct Gateway {
    /// What it serves.
    pub apis: Apis,
    /// Receives the report of this server's node. Without a node there is no proxy.
    pub annotations: Option<NodeAnnotations>,
    /// The ports of Pintle itself, which are never opened.
    pub reserved_ports: Vec<u16>,
    /// Whether this server writes the status.
    pub leading: watch::Receiver<bool>,
}

impl Gateway {
    async fn serve(&self, client: &Client, outcomes: watch::Sender<Arc<build::Outcome>>) {
        let mut source = Source::new(client, self.apis);
        let mut backends = Backends::default();
        let mut proxy = Proxy::new(self.reserved_ports.clone());
        loop {
            if let Some(snapshot) = source.changed_snapshot().await {
                let (table, outcome) = build::build(&snapshot, &mut backends);
                // Before the swap, so that a new route has its endpoints.
                source.refresh_endpoints(&backends, true);
                proxy.set_table(table);
                outcomes.send_replace(Arc::new(outcome));
            }
            source.refresh_endpoints(&backends, false);
            let mut retry = None;
            if let Some(annotations) = &self.annotations {
                let report = proxy.sync_ports();
                retry = report
                    .values()
                    .any(|it| !it.is_empty())
                    .then_some(RETRY_INTERVAL);
                annotations.set(ANNOTATION, Some(&report).filter(|it| !it.is_empty()));
            }
            source.changes.wait(retry).await;
        }
    }
}

#[async_trait]
impl Controller for Gateway {
    fn name(&self) -> &'static str {
        "gateway"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let (sender, outcomes) = watch::channel(Arc::default());
        let work = async {
            let writing = status::write(&client, outcomes, self.leading.clone());
            tokio::join!(self.serve(&client, sender), writing);
            Ok(())
        };
        until(&stop, work).await
    }
}
