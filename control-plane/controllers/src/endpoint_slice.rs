//! EndpointSlice controller: publishes the pods that a Service selects as EndpointSlices.
//!
//! ```text
//! Service, pods, nodes ─▶ endpoint: one per pod ─▶ pack: slices of up to 100 ─▶ writes
//! ```
//!
//! Source of the rules: Kubernetes, `pkg/controller/endpointslice` and `k8s.io/endpointslice`.

pub(crate) mod endpoint;
pub(crate) mod pack;
mod topology;
mod trigger;

use std::collections::BTreeSet;
use std::sync::Arc;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::{Node, Service};
use kube::{Client, ResourceExt};
use parking_lot::Mutex;
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::batch::Batcher;
use crate::own_updates::OwnUpdates;
use crate::pod_summary::PodSummary;
use crate::shared_informer::{self, Change, SharedInformer};
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};
use pack::Packing;

const NAME: &str = "endpointslice-controller";
/// The `managed-by` label value of this controller's slices.
const MANAGER: &str = "endpointslice-controller.k8s.io";

/// The EndpointSlice controller.
#[derive(Debug)]
pub(crate) struct EndpointSlices {
    informers: SharedInformers,
}

impl EndpointSlices {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }
}

struct Sync<'a> {
    client: Client,
    events: Recorder,
    informers: &'a SharedInformers,
    queue: &'a Queue<Key>,
    updates: &'a OwnUpdates,
    zones: &'a Mutex<topology::Zones>,
}

impl Sync<'_> {
    async fn sync(&self, key: Key) -> Result<Next, Error> {
        let SharedInformers {
            services, nodes, ..
        } = &self.informers;
        let slices = &self.informers.slices;
        let pods = &self.informers.pods;
        // The slices of a service that is gone are collected as its dependents.
        let Some(service) = services.get(&key) else {
            return Ok(Next::Done);
        };
        let Some(selector) = endpoint::selector(&service) else {
            return Ok(Next::Done);
        };
        let pods = pods.selected_by(&key.namespace, selector);
        let node = |name: &str| nodes.find("", name);
        let existing = pack::existing(slices, &key, MANAGER)?;
        let types = endpoint::address_types(&service);
        let mut plan = pack::Plan::default();
        for kind in &types {
            let mut wanted = endpoint::wanted(&service, &pods, node, kind);
            if topology::is_enabled(&service) {
                topology::add_hints(&mut wanted, &self.zones.lock());
            }
            let packing = Packing {
                kind,
                wanted,
                template: endpoint::template(&service, MANAGER, kind),
                keeps_empty: true,
            };
            let of_kind = existing.iter().filter(|slice| slice.address_type == *kind);
            plan.extend(packing.plan(&of_kind.cloned().collect::<Vec<_>>()));
        }
        let others = existing
            .iter()
            .filter(|slice| !types.contains(&slice.address_type));
        plan.delete.extend(others.cloned());
        trigger::annotate(&mut plan, &service, &pods, &existing);
        let requeue = || self.queue.add(key.clone());
        if let Err(error) = plan
            .apply(&self.client, slices, self.updates, requeue)
            .await
        {
            if error.is_namespace_terminating() {
                return Ok(Next::Done);
            }
            let name = format!("{}/{}", key.namespace, key.name);
            let message = format!("Error updating Endpoint Slices for Service {name}: {error}");
            self.events.record(
                &*service,
                EventType::Warning,
                "FailedToUpdateEndpointSlices",
                message,
            );
            return Err(error);
        }
        Ok(Next::Done)
    }
}

#[async_trait]
impl Controller for EndpointSlices {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let SharedInformers {
            services, nodes, ..
        } = &self.informers;
        let slices = &self.informers.slices;
        let pods = &self.informers.pods;
        let queue = Arc::new(Queue::default().named("endpoint_slice"));
        let add = queue.clone();
        // The Services whose hints depend on all nodes.
        let topology_aware = Arc::new(Mutex::new(BTreeSet::new()));
        let tracked = topology_aware.clone();
        let _services = services.listen(&client, move |change| {
            if change.new.as_deref().is_some_and(topology::is_enabled) {
                tracked.lock().insert(change.key.clone());
            } else {
                tracked.lock().remove(&change.key);
            }
            add.add(change.key.clone());
        });
        let (add, all) = (queue.clone(), services.clone());
        let batcher = Batcher::default();
        let _pods = pods.listen(&client, move |change| {
            let delay = batcher.delay(change, Instant::now());
            for key in affected_services(change, &all, |_| true) {
                add.add_after(key, delay);
            }
        });
        let updates = Arc::new(OwnUpdates::default());
        let on_slice = pack::enqueue_services(queue.clone(), updates.clone(), MANAGER);
        let _slices = slices.listen(&client, on_slice);
        let (add, all, placed) = (queue.clone(), services.clone(), pods.clone());
        let zones = Arc::new(Mutex::new(topology::Zones::default()));
        let sums = zones.clone();
        let _nodes = nodes.listen(&client, move |change: &Change<Node>| {
            let weight = |node: &Option<Arc<Node>>| topology::Weight::of(node.as_ref()?);
            if weight(&change.old) != weight(&change.new) {
                sums.lock()
                    .replace(weight(&change.old), weight(&change.new));
                for key in &*topology_aware.lock() {
                    add.add(key.clone());
                }
            }
            let zone = |node: &Arc<Node>| node.labels().get(endpoint::ZONE).cloned();
            if change.old.as_ref().map(zone) != change.new.as_ref().map(zone) {
                for pod in placed.on_node(&change.key.name) {
                    for service in all.selecting(&pod) {
                        add.add(shared_informer::key(&*service));
                    }
                }
            }
        });
        tokio::join!(
            services.synced(),
            pods.synced(),
            nodes.synced(),
            slices.synced()
        );
        queue.move_to_backlog(|key| {
            let label = (pack::SERVICE, key.name.as_str());
            slices.labeled(&key.namespace, [label]).is_empty()
        });
        let sync = Sync {
            events: Recorder::new(&client, "endpoint-slice-controller"),
            client,
            informers: &self.informers,
            queue: &queue,
            updates: &updates,
            zones: &zones,
        };
        let keys = || services.keys();
        work(&stop, &queue, WORKERS, NAME, keys, |key| sync.sync(key)).await
    }
}

/// The Services that list or listed a pod, if the change affects their endpoints.
pub(crate) fn affected_services(
    change: &Change<PodSummary>,
    services: &SharedInformer<Service>,
    lists_terminating: fn(&Service) -> bool,
) -> BTreeSet<Key> {
    let mut keys = BTreeSet::new();
    let [old, new] =
        [&change.old, &change.new].map(|pod| pod.as_deref().map(endpoint::relevant_fields));
    if old == new {
        return keys;
    }
    for pod in change.states().filter(|pod| endpoint::is_listed(pod, true)) {
        for service in services.selecting(pod) {
            if endpoint::is_listed(pod, lists_terminating(&service)) {
                keys.insert(shared_informer::key(&*service));
            }
        }
    }
    keys
}
