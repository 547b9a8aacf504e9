//! The periodic node health monitor. It sends no request to the API server while all nodes are healthy.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Node;
use kube::{Client, ResourceExt};
use reconcile::Error;
use reconcile::events::{EventType, Recorder};
use reconcile::{call, discovery, heartbeat};

use super::health::{self, Health};
use super::zones::{self, Count, Zones};
use super::{Settings, taints};
use crate::shared_informers::SharedInformers;
use crate::{nodes, pods};

/// Where kubelets renew their leases.
const LEASES: &str = "kube-node-lease";
/// Nodes with this label do not count towards the health of their zone.
const EXCLUDED: &str = "node.kubernetes.io/exclude-disruption";
/// A check that starts this much too late shows that the process was stopped, or that the clock has jumped.
const STALL: Duration = Duration::from_secs(15);

/// The state kept between health checks.
pub(super) struct Monitor<'a> {
    client: Client,
    events: Recorder,
    informers: &'a SharedInformers,
    settings: Settings,
    known: HashMap<String, Health>,
    zones: Zones,
    /// When the last check of all nodes ended.
    checked: Option<Timestamp>,
    failures: reconcile::FailureLog,
}

/// Checks all nodes periodically, forever.
pub(super) async fn run(mut monitor: Monitor<'_>) -> Infallible {
    let mut ticks = tokio::time::interval(monitor.settings.period);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        monitor.check_nodes().await;
    }
}

impl<'a> Monitor<'a> {
    pub(super) fn new(
        client: Client,
        events: Recorder,
        informers: &'a SharedInformers,
        settings: Settings,
    ) -> Self {
        Self {
            client,
            events,
            informers,
            settings,
            known: HashMap::new(),
            zones: Zones::default(),
            checked: None,
            failures: reconcile::FailureLog::default(),
        }
    }

    /// Keeps the monitor's own absence from counting against the nodes.
    fn excuse_stall(&mut self, now: Timestamp) {
        let limit = self.settings.period.saturating_add(STALL);
        if self
            .checked
            .is_some_and(|it| it.duration_until(now).unsigned_abs() > limit)
        {
            for health in self.known.values_mut() {
                health.restart_grace(now);
            }
        }
    }

    /// Starts to track a node. One that is old at the first check got its Event from an earlier controller.
    fn register(&mut self, node: &Node, now: Timestamp) {
        let name = node.name_any();
        let created = node.creation_timestamp().map_or(now, |it| it.0);
        let is_old = created.duration_until(now).unsigned_abs() > self.settings.startup_grace;
        if self.checked.is_some() || !is_old {
            let message = format!("Node {name} event: Registered Node {name} in Controller");
            self.events
                .record(node, EventType::Normal, "RegisteredNode", message);
        }
        self.known.insert(name, Health::new(node, now));
    }

    async fn check_nodes(&mut self) {
        self.excuse_stall(Timestamp::now());
        let all = self.informers.nodes.all();
        self.known.retain(|name, _| {
            let exists = all.binary_search_by(|(key, _)| key.name.cmp(name)).is_ok();
            if !exists {
                tracing::info!(node = name, "node removed");
                let mut node = Node::default();
                node.metadata.name = Some(name.clone());
                let message = format!("Node {name} event: Removing Node {name} from Controller");
                self.events
                    .record(&node, EventType::Normal, "RemovingNode", message);
            }
            exists
        });
        let mut counts: BTreeMap<String, Count> = BTreeMap::new();
        let mut lost = Vec::new();
        for (key, node) in all {
            let node = match self.check_node(node).await {
                Ok(node) => node,
                Err(error) => {
                    self.failures.warn("monitor a node", key, error);
                    continue;
                }
            };
            let is_ready = nodes::ready(&node) == Some("True");
            if reconcile::labels::get(node.labels(), EXCLUDED).is_none() {
                let count = counts.entry(zones::of(&node)).or_default();
                *(if is_ready {
                    &mut count.ready
                } else {
                    &mut count.not_ready
                }) += 1;
            }
            if !is_ready {
                lost.push(node);
            }
        }
        let now = Timestamp::now();
        let instant = tokio::time::Instant::now().into_std();
        let any_ready = self.zones.update(&counts, &self.settings.rates, instant);
        for node in lost {
            // A node that is already tainted has its taint swapped at once; the others are rate-limited.
            let is_next = any_ready
                && nodes::ready(&node).is_some()
                && (taints::has_no_execute(&node) || self.zones.take(&zones::of(&node), instant));
            let change = |node: &Node| match any_ready {
                false => taints::without_no_execute(node),
                true if is_next => taints::with_no_execute(node, now),
                true => None,
            };
            let (name, nodes) = (node.name_any(), &self.informers.nodes);
            let changed = nodes::change_taints(&self.client, nodes, &name, change).await;
            self.failures
                .track("update the taints of a node", name, &changed);
        }
        self.checked = Some(Timestamp::now());
    }

    /// Checks one node's health and updates it and its pods; eviction is handled separately.
    async fn check_node(&mut self, node: Arc<Node>) -> Result<Arc<Node>, Error> {
        let (name, now) = (node.name_any(), Timestamp::now());
        if !self.known.contains_key(&name) {
            self.register(&node, now);
        }
        let Some(health) = self.known.get_mut(&name) else {
            return Ok(node);
        };
        let lease = self.informers.leases.find(LEASES, &name);
        health.observe_cached(&node, lease.as_deref(), now);
        let grace = match nodes::ready(&node) {
            Some(_) => self
                .settings
                .grace
                .saturating_add(extra_grace(lease.as_deref())),
            None => self.settings.startup_grace,
        };
        let mut node = node;
        if health.is_lost(grace, now)
            && let Some(unknown) = health::unknown(&node, now)
        {
            // A live read, since the informer may be stale.
            let lease = live_lease(&self.client, &name).await;
            // An overloaded server may take most of a grace period to respond.
            let now = Timestamp::now();
            // A server that cannot be read may have taken no heartbeat either.
            if let Some(lease) = lease.inspect_err(|_| health.restart_grace(now))?
                && health.is_renewed(&lease)
            {
                health.observe(&node, Some(&lease), now);
                return Ok(node);
            }
            let written = self
                .informers
                .nodes
                .replace_status(&self.client, &unknown)
                .await?;
            node = Arc::new(written);
        }
        let ready = nodes::ready(&node).unwrap_or("True");
        if health.was_ready && ready == "Unknown" {
            let message = format!("Node {name} status is now: NodeNotReady");
            self.events
                .record(&*node, EventType::Normal, "NodeNotReady", message);
        }
        // A reachable kubelet updates the conditions of its pods itself.
        if ready == "Unknown" {
            self.mark_pods(&name).await?;
        }
        if let Some(health) = self.known.get_mut(&name) {
            health.was_ready = ready == "True";
        }
        Ok(node)
    }

    /// Marks a node's pods as not ready, so that Services stop routing to them.
    async fn mark_pods(&self, node: &str) -> Result<(), Error> {
        let informer = &self.informers.pods;
        for pod in informer.on_node(node) {
            if !pods::is_ready(&pod) {
                continue;
            }
            let condition = Some(("Ready", "False", "", ""));
            match pods::set_condition(&self.client, informer, &pod, condition, None).await {
                Ok(pod) => {
                    let message = "Node is not ready";
                    self.events.record_ref(
                        pod.object_ref(),
                        EventType::Warning,
                        "NodeNotReady",
                        message,
                    );
                }
                Err(error) if error.is_not_found() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

fn extra_grace(lease: Option<&Lease>) -> Duration {
    let seconds = lease.and_then(|it| it.spec.as_ref()?.lease_duration_seconds);
    let seconds = seconds.and_then(|it| it.try_into().ok());
    heartbeat::extra_grace(Duration::from_secs(seconds.unwrap_or_default()))
}

async fn live_lease(client: &Client, name: &str) -> Result<Option<Lease>, Error> {
    let leases = discovery::Resource {
        group: "coordination.k8s.io".to_owned(),
        ..discovery::Resource::core("leases", "Lease", true)
    };
    // Not every release's role for this controller allows `get` on leases.
    let lease = call::find(client, &leases.collection(LEASES), name).await?;
    Ok(lease.and_then(|lease| reconcile::decode::from_value(lease).ok()))
}
