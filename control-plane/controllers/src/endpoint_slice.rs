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

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::{Node, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::{Client, ResourceExt};
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::batch::Batcher;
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
pub struct EndpointSlices {
    informers: SharedInformers,
}

impl EndpointSlices {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }

    async fn sync(&self, client: &Client, events: &Recorder, key: Key) -> Result<Next, Error> {
        let SharedInformers {
            services,

            nodes,
            slices,
            ..
        } = &self.informers;
        let pods = self.informers.pod_summaries();
        // The slices of a service that is gone are collected as its dependents.
        let Some(service) = services.get(&key) else {
            return Ok(Next::Done);
        };
        let spec = service.spec.clone().unwrap_or_default();
        let Some(selector) = spec
            .selector
            .filter(|_| spec.type_.as_deref() != Some("ExternalName"))
        else {
            return Ok(Next::Done);
        };
        let pods = pods.selected_by(&key.namespace, &selector);
        let node = |name: &str| nodes.find("", name);
        let mut existing = pack::existing(slices, &key, MANAGER);
        existing.retain(|slice| slice.metadata.deletion_timestamp.is_none());
        let types = endpoint::address_types(&service);
        let mut plan = pack::Plan::default();
        for kind in &types {
            let mut wanted = endpoint::wanted(&service, &pods, node, kind);
            if topology::is_enabled(&service) {
                topology::add_hints(&mut wanted, nodes.all().iter().map(|it| &*it.1));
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
        if let Err(error) = plan.apply(client, slices).await {
            if error.is_namespace_terminating() {
                return Ok(Next::Done);
            }
            let name = format!("{}/{}", key.namespace, key.name);
            let message = format!("Error updating Endpoint Slices for Service {name}: {error}");
            events.record(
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
            services,

            nodes,
            slices,
            ..
        } = &self.informers;
        let pods = self.informers.pod_summaries();
        let queue = Arc::new(Queue::default().named("endpoint_slice"));
        let add = queue.clone();
        let _services = services.listen(&client, move |change| add.add(change.key.clone()));
        let (add, all) = (queue.clone(), services.clone());
        let batcher = Batcher::default();
        let _pods = pods.listen(&client, move |change| {
            on_pod_change(change, &all, &batcher, &add)
        });
        let add = queue.clone();
        let _slices = slices.listen(&client, move |change: &Change<EndpointSlice>| {
            for slice in change.states() {
                if let Some(key) = pack::service(slice, MANAGER) {
                    add.add(key);
                }
            }
        });
        let (add, all, placed) = (queue.clone(), services.clone(), pods.clone());
        let _nodes = nodes.listen(&client, move |change: &Change<Node>| {
            let weight = |node: &Option<Arc<Node>>| topology::Weight::of(node.as_ref()?);
            if weight(&change.old) != weight(&change.new) {
                for (key, _) in all
                    .all()
                    .into_iter()
                    .filter(|it| topology::is_enabled(&it.1))
                {
                    add.add(key);
                }
            }
            let zone = |node: &Arc<Node>| node.labels().get(endpoint::ZONE).cloned();
            if change.old.as_ref().map(zone) != change.new.as_ref().map(zone) {
                for pod in placed.on_node(&change.key.name) {
                    enqueue_selecting(&pod, &all, &add, Duration::ZERO);
                }
            }
        });
        tokio::join!(
            services.synced(),
            pods.synced(),
            nodes.synced(),
            slices.synced()
        );
        let events = Recorder::new(&client, "endpoint-slice-controller");
        let keys = || services.keys();
        work(&stop, &queue, WORKERS, NAME, keys, |key| {
            self.sync(&client, &events, key)
        })
        .await
    }
}

/// Enqueues the Services that select or selected a pod, if the change affects their endpoints.
pub(crate) fn on_pod_change(
    change: &Change<PodSummary>,
    services: &SharedInformer<Service>,
    batcher: &Batcher,
    queue: &Queue<Key>,
) {
    let delay = batcher.delay(change, Instant::now());
    let [old, new] =
        [&change.old, &change.new].map(|pod| pod.as_deref().map(endpoint::relevant_fields));
    if old == new {
        return;
    }
    for pod in change.states() {
        enqueue_selecting(pod, services, queue, delay);
    }
}

fn enqueue_selecting(
    pod: &PodSummary,
    services: &SharedInformer<Service>,
    queue: &Queue<Key>,
    delay: Duration,
) {
    for service in services.selecting(pod) {
        queue.add_after(shared_informer::key(&*service), delay);
    }
}
