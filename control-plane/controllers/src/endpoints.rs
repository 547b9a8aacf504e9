//! Endpoints controller: maintains the legacy `Endpoints` object of each Service.
//!
//! Source of the rules: Kubernetes, `pkg/controller/endpoint`. The last-change trigger time is not recorded.

pub mod subsets;

use std::sync::Arc;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::{Endpoints, Service};
use kube::core::ObjectMeta;
use kube::{Client, ResourceExt};
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use tokio_util::sync::CancellationToken;

use crate::batch::Batcher;
use crate::endpoint_slice::endpoint::is_headless;
use crate::endpoint_slice::{on_pod_change, pack::HEADLESS};
use crate::shared_informer::{Change, Grace};
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};

#[allow(deprecated, reason = "alias of a released name")]
pub use crate::deprecated::in_endpoints::*;

const NAME: &str = "endpoints-controller";
const MANAGED_BY: &str = "endpoints.kubernetes.io/managed-by";
const OVER_CAPACITY: &str = "endpoints.kubernetes.io/over-capacity";
/// Marks a legacy leader election lock, which has no Service.
const LEADER: &str = "control-plane.alpha.kubernetes.io/leader";

/// The controller of legacy Endpoints objects.
#[derive(Debug)]
pub struct EndpointsController {
    informers: SharedInformers,
}

impl EndpointsController {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }

    async fn sync(&self, client: &Client, events: &Recorder, key: Key) -> Result<Next, Error> {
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
        let spec = service.spec.clone().unwrap_or_default();
        let Some(selector) = spec
            .selector
            .filter(|_| spec.type_.as_deref() != Some("ExternalName"))
        else {
            return Ok(Next::Done);
        };
        let pods = self
            .informers
            .pod_summaries()
            .selected_by(&key.namespace, &selector);
        let wanted = endpoints(&service, known.as_deref(), subsets::build(&service, &pods));
        let (written, reason, what) = match &known {
            Some(known) if **known == wanted => return Ok(Next::Done),
            Some(_) => {
                let written = informer.replace(client, &wanted).await;
                (written, "FailedToUpdateEndpoint", "update endpoint")
            }
            None => {
                let written = informer.create(client, &wanted).await;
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
                events.record(&wanted, EventType::Warning, reason, message);
                Err(error)
            }
            Ok(_) => Ok(Next::Done),
        }
    }
}

#[async_trait]
impl Controller for EndpointsController {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let SharedInformers {
            services,

            endpoints,
            ..
        } = &self.informers;
        let pods = self.informers.pod_summaries();
        let queue = Arc::new(Queue::default().named("endpoint"));
        let add = queue.clone();
        let _services = services.listen(&client, move |change| add.add(change.key.clone()));
        let (add, all) = (queue.clone(), services.clone());
        let batcher = Batcher::default();
        let _pods = pods.listen(&client, move |change| {
            on_pod_change(change, &all, &batcher, &add)
        });
        let (add, all) = (queue.clone(), services.clone());
        let _endpoints = endpoints.listen(&client, move |change: &Change<Endpoints>| {
            // A user may create Endpoints before their Service, and they must not be deleted.
            if all.get(&change.key).is_some() {
                add.add(change.key.clone());
            }
        });
        tokio::join!(services.synced(), pods.synced(), endpoints.synced());
        // Endpoints whose Service was deleted while the controller was not running.
        for (key, left) in endpoints.all() {
            if services.get(&key).is_none() && !left.annotations().contains_key(LEADER) {
                queue.add(key);
            }
        }
        let events = Recorder::new(&client, "endpoint-controller");
        let keys = || services.keys();
        work(&stop, &queue, WORKERS, NAME, keys, |key| {
            self.sync(&client, &events, key)
        })
        .await
    }
}

/// The object with these subsets.
fn endpoints(service: &Service, known: Option<&Endpoints>, subsets: subsets::Subsets) -> Endpoints {
    let new = || Endpoints {
        metadata: ObjectMeta {
            name: service.metadata.name.clone(),
            namespace: service.metadata.namespace.clone(),
            ..ObjectMeta::default()
        },
        subsets: None,
    };
    let mut wanted = known.cloned().unwrap_or_else(new);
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
