//! Endpoints controller: maintains the legacy `Endpoints` object of each Service.
//!
//! Source of the rules: Kubernetes, `pkg/controller/endpoint`. The last-change trigger time is not recorded.

pub(crate) mod subsets;

use std::sync::Arc;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::{Endpoints, Service};
use kube::core::ObjectMeta;
use kube::{Client, ResourceExt};
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::batch::{self, Batcher};
use crate::endpoint_slice::endpoint::{is_headless, publishes_all, selector};
use crate::endpoint_slice::{affected_services, pack::HEADLESS};
use crate::own_updates::OwnUpdates;
use crate::pacing::{Pacer, Trend};
use crate::pod_summary::PodSummary;
use crate::shared_informer::Grace;
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};
use crate::{history, template};

const NAME: &str = "endpoints-controller";
const MANAGED_BY: &str = "endpoints.kubernetes.io/managed-by";
const OVER_CAPACITY: &str = "endpoints.kubernetes.io/over-capacity";
/// Marks a legacy leader election lock, which has no Service.
const LEADER: &str = "control-plane.alpha.kubernetes.io/leader";

/// The controller of legacy Endpoints objects.
#[derive(Debug)]
pub(crate) struct EndpointsController {
    informers: SharedInformers,
}

impl EndpointsController {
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
    pacer: &'a Pacer,
}

impl Sync<'_> {
    async fn sync(&self, key: Key) -> Result<Next, Error> {
        let client = &self.client;
        let informer = &self.informers.endpoints;
        let known = informer.get(&key);
        let Some(service) = self.informers.services.get(&key) else {
            self.informers
                .services
                .check_decodable(|it| Key::of(it) == key)?;
            if let Some(known) = known {
                match informer.delete(client, &*known, Grace::Own).await {
                    Err(error) if !error.is_not_found() => return Err(error),
                    Ok(()) | Err(_) => {}
                }
            }
            return Ok(Next::Done);
        };
        let Some(selector) = selector(&service) else {
            return Ok(Next::Done);
        };
        let pods = self.informers.pods.selected_by(&key.namespace, selector);
        let known = known.map(|it| it.unpack()).transpose()?;
        let wanted = endpoints(&service, known.as_ref(), subsets::build(&service, &pods));
        let (written, reason, what) = match &known {
            Some(known) if *known == wanted => return Ok(Next::Done),
            Some(known) => {
                self.pacer
                    .record(&key, trend(known, &wanted, &pods), Instant::now());
                let requeue = || self.queue.add(key.clone());
                let written = self
                    .updates
                    .replace(client, informer, &wanted, requeue)
                    .await;
                (written, "FailedToUpdateEndpoint", "update endpoint")
            }
            None => {
                let written = informer.create(client, &wanted).await.map(drop);
                (
                    written,
                    "FailedToCreateEndpoint",
                    "create endpoint for service",
                )
            }
        };
        match written {
            Err(error) if error.is_namespace_terminating() => Ok(Next::Done),
            Err(error) => {
                let name = format!("{}/{}", key.namespace, key.name);
                let message = format!("Failed to {what} {name}: {error}");
                self.events
                    .record(&wanted, EventType::Warning, reason, message);
                Err(error)
            }
            Ok(()) => Ok(Next::Done),
        }
    }
}

#[async_trait]
impl Controller for EndpointsController {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let services = &self.informers.services;
        let endpoints = &self.informers.endpoints;
        let pods = &self.informers.pods;
        let queue = Arc::new(Queue::default().named("endpoint"));
        let add = queue.clone();
        let _services = services.listen(&client, move |change| add.add(change.key.clone()));
        let (add, all) = (queue.clone(), services.clone());
        let batcher = Batcher::default();
        let pacer = Arc::new(Pacer::default());
        let recent_writes = pacer.clone();
        let _pods = pods.listen(&client, move |change| {
            let now = Instant::now();
            let burst_delay = batcher.delay(change, now);
            for key in affected_services(change, &all, publishes_all) {
                if batch::is_starting(change) {
                    let delay = burst_delay.max(recent_writes.delay(&key, now));
                    add.add_after(key, delay);
                } else {
                    add.add(key);
                }
            }
        });
        let (add, all) = (queue.clone(), services.clone());
        let updates = Arc::new(OwnUpdates::default());
        let in_flight = updates.clone();
        let _endpoints = endpoints.listen(&client, move |change| {
            // A user may create Endpoints before their Service, and they must not be deleted.
            if all.get(&change.key).is_some() && !in_flight.covers(change) {
                add.add(change.key.clone());
            }
        });
        tokio::join!(services.synced(), pods.synced(), endpoints.synced());
        // Endpoints whose Service was deleted while the controller was not running.
        for (key, left) in endpoints.all() {
            let annotations = left.metadata.annotations.as_ref();
            if services.get(&key).is_none()
                && !annotations.is_some_and(|it| it.contains_key(LEADER))
            {
                queue.add(key);
            }
        }
        queue.move_to_backlog(|key| endpoints.get(key).is_none());
        let sync = Sync {
            events: Recorder::new(&client, "endpoint-controller"),
            client,
            informers: &self.informers,
            queue: &queue,
            updates: &updates,
            pacer: &pacer,
        };
        let keys = || services.keys();
        work(&stop, &queue, WORKERS, NAME, keys, |key| sync.sync(key)).await
    }
}

/// What an update reports. No address waits while a Service has none, or has pods of several templates.
fn trend(old: &Endpoints, new: &Endpoints, pods: &[Arc<PodSummary>]) -> Trend {
    let ready = |endpoints: &Endpoints| {
        let subsets = endpoints.subsets.iter().flatten();
        subsets.flat_map(|it| it.addresses.iter().flatten()).count()
    };
    let differ_in = |label: &str| {
        let mut pairs = pods.windows(2);
        pairs.any(|pair| pair[0].labels.get(label) != pair[1].labels.get(label))
    };
    if ready(new) == 0 || differ_in(template::HASH) || differ_in(history::HASH) {
        Trend::Urgent
    } else if ready(new) < ready(old) {
        Trend::Loss
    } else {
        Trend::Other
    }
}

/// The object with these subsets.
fn endpoints(service: &Service, known: Option<&Endpoints>, subsets: subsets::Subsets) -> Endpoints {
    let new = || ObjectMeta {
        name: service.metadata.name.clone(),
        namespace: service.metadata.namespace.clone(),
        ..ObjectMeta::default()
    };
    let mut wanted = Endpoints {
        metadata: known.map_or_else(new, |known| known.metadata.clone()),
        subsets: None,
    };
    let mut labels = service.labels().clone();
    labels.remove(HEADLESS);
    if is_headless(service) {
        labels.insert(HEADLESS.to_owned(), String::new());
    }
    labels.insert(MANAGED_BY.to_owned(), "endpoint-controller".to_owned());
    wanted.metadata.labels = Some(labels);
    let mut annotations = wanted.metadata.annotations.take().unwrap_or_default();
    annotations.remove(OVER_CAPACITY);
    if subsets.is_cut {
        annotations.insert(OVER_CAPACITY.to_owned(), "truncated".to_owned());
    }
    wanted.metadata.annotations = Some(annotations).filter(|all| !all.is_empty());
    wanted.subsets = Some(subsets.all).filter(|all| !all.is_empty());
    wanted
}
