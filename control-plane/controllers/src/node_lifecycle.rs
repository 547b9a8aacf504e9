//! Node lifecycle controller: marks nodes that miss their heartbeats as Unknown, taints them, and marks their pods as
//! not ready.
//!
//! ```text
//! conditions ─▶ NoSchedule taints, immediately
//! Leases, heartbeats ─▶ grace period over? ─▶ conditions Unknown ─▶ NoExecute taints, rate-limited per zone
//! ```
//!
//! Source of the rules: Kubernetes, `pkg/controller/nodelifecycle`.

pub(crate) mod health;
mod monitor;
pub(crate) mod taints;
pub(crate) mod zones;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::Node;
use kube::{Client, ResourceExt};
use reconcile::events::Recorder;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::nodes;
use crate::resync;
use crate::shared_informers::SharedInformers;
use crate::work::work;

const NAME: &str = "node-lifecycle-controller";
/// Nodes whose taints are set at the same time.
const WORKERS: usize = 8;

/// The grace periods and eviction rates of the node lifecycle controller.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// The interval between node health checks.
    pub period: Duration,
    /// How long a node may go without a heartbeat.
    pub grace: Duration,
    /// How long a new node may take to post its first status.
    pub startup_grace: Duration,
    /// The per-zone eviction rate limits.
    pub rates: zones::Rates,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            period: Duration::from_secs(5),
            grace: Duration::from_secs(40),
            startup_grace: Duration::from_secs(60),
            rates: zones::Rates::default(),
        }
    }
}

/// The node lifecycle controller.
#[derive(Debug)]
pub(crate) struct NodeLifecycle {
    informers: SharedInformers,
    settings: Settings,
}

impl NodeLifecycle {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers, settings: Settings) -> Self {
        let informers = informers.clone();
        Self {
            informers,
            settings,
        }
    }
}

#[async_trait]
impl Controller for NodeLifecycle {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let SharedInformers { nodes, leases, .. } = &self.informers;
        let pods = &self.informers.pods;
        let queue = Arc::new(Queue::default().named("node_lifecycle_controller"));
        let add = queue.clone();
        let _nodes = nodes.listen(&client, move |change| add.add(change.key.name.clone()));
        let _leases = leases.keep(&client);
        let _pods = pods.keep(&client);
        tokio::join!(nodes.synced(), leases.synced(), pods.synced());
        let monitoring = monitor::run(monitor::Monitor::new(
            client.clone(),
            Recorder::new(&client, "node-controller"),
            &self.informers,
            self.settings,
        ));
        let keys = || resync::names(nodes.keys());
        let working = work(&stop, &queue, WORKERS, NAME, keys, |name: String| {
            reconcile_node(&client, &self.informers, name)
        });
        tokio::select! {
            ended = working => ended,
            never = monitoring => match never {},
        }
    }
}

/// Syncs a node's condition taints and deprecated labels.
async fn reconcile_node(
    client: &Client,
    informers: &SharedInformers,
    name: String,
) -> Result<Next, Error> {
    let Some(node) = informers.nodes.find("", &name) else {
        return Ok(Next::Done);
    };
    let wanted = |node: &Node| taints::by_conditions(node, jiff::Timestamp::now());
    nodes::change_taints(client, &informers.nodes, &name, wanted).await?;
    let missing = taints::old_labels(node.labels());
    if !missing.is_empty() {
        let patch = json!({"metadata": {"labels": missing}});
        informers.nodes.patch(client, &*node, &patch).await?;
    }
    Ok(Next::Done)
}
