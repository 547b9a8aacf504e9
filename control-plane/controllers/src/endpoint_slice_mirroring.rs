//! EndpointSlice mirroring controller: copies the user-managed Endpoints of selectorless Services into EndpointSlices,
//! which are all that consumers watch today.
//!
//! Source of the rules: Kubernetes, `pkg/controller/endpointslicemirroring`.

#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::sync::Arc;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::{EndpointAddress, EndpointSubset, Endpoints, Service};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointConditions, EndpointPort, EndpointSlice};
use kube::core::ObjectMeta;
use kube::{Client, ResourceExt};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use tokio_util::sync::CancellationToken;

use crate::endpoint_slice::pack::{self, MANAGED_BY, Packing, Plan, SERVICE, Wanted};
use crate::own_updates::OwnUpdates;
use crate::owner;
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};

const NAME: &str = "endpointslice-mirroring-controller";
const MANAGER: &str = "endpointslicemirroring-controller.k8s.io";
const SKIP: &str = "endpointslice.kubernetes.io/skip-mirror";
/// The annotations that are not mirrored.
const OWN_ANNOTATIONS: [&str; 2] = [
    "endpoints.kubernetes.io/last-change-trigger-time",
    "kubectl.kubernetes.io/last-applied-configuration",
];
const LEADER: &str = "control-plane.alpha.kubernetes.io/leader";
/// The most addresses of one subset that are mirrored.
const MAX_ADDRESSES: usize = 1000;

/// The EndpointSlice mirroring controller.
#[derive(Debug)]
pub(crate) struct EndpointSliceMirroring {
    informers: SharedInformers,
}

impl EndpointSliceMirroring {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }

    async fn sync(
        &self,
        client: &Client,
        queue: &Queue<Key>,
        updates: &OwnUpdates,
        key: Key,
    ) -> Result<Next, Error> {
        let services = &self.informers.services;
        let endpoints = &self.informers.endpoints;
        let slices = &self.informers.slices;
        let existing = pack::existing(slices, &key, MANAGER)?;
        services.check_decodable(|it| Key::of(it) == key)?;
        endpoints.check_decodable(|it| Key::of(it) == key)?;
        let service = services.get(&key);
        let endpoints = endpoints
            .get(&key)
            .filter(|it| is_mirrored(&it.metadata, service.as_deref()));
        let mut plan = Plan::default();
        if let Some(endpoints) = endpoints {
            let endpoints = endpoints.unpack()?;
            for kind in ["IPv4", "IPv6"] {
                let packing = Packing {
                    kind,
                    wanted: wanted(&endpoints, kind),
                    template: template(&endpoints, kind),
                    keeps_empty: false,
                };
                let of_kind = existing.iter().filter(|slice| slice.address_type == kind);
                plan.extend(packing.plan(&of_kind.cloned().collect::<Vec<_>>()));
            }
        } else {
            plan.delete = existing;
        }
        let requeue = || queue.add(key.clone());
        match plan.apply(client, slices, updates, requeue).await {
            Err(error) if !error.is_namespace_terminating() => Err(error),
            Ok(()) | Err(_) => Ok(Next::Done),
        }
    }
}

#[async_trait]
impl Controller for EndpointSliceMirroring {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let services = &self.informers.services;
        let endpoints = &self.informers.endpoints;
        let slices = &self.informers.slices;
        let queue = Arc::new(Queue::default().named("endpoint_slice_mirroring"));
        let add = queue.clone();
        let _services = services.listen(&client, move |change| add.add(change.key.clone()));
        let add = queue.clone();
        let all = services.clone();
        let _endpoints = endpoints.listen(&client, move |change| {
            if !all.get(&change.key).is_some_and(|it| has_selector(&it)) {
                add.add(change.key.clone());
            }
        });
        let updates = Arc::new(OwnUpdates::default());
        let on_slice = pack::enqueue_services(queue.clone(), updates.clone(), MANAGER);
        let _slices = slices.listen(&client, on_slice);
        tokio::join!(services.synced(), endpoints.synced(), slices.synced());
        let keys = || services.keys();
        work(&stop, &queue, WORKERS, NAME, keys, |key| {
            self.sync(&client, &queue, &updates, key)
        })
        .await
    }
}

/// Whether the Endpoints are mirrored; not if the EndpointSlice controller handles their Service.
fn is_mirrored(endpoints: &ObjectMeta, service: Option<&Service>) -> bool {
    let skip = endpoints.labels.as_ref().and_then(|all| all.get(SKIP));
    let is_skipped = skip.is_some_and(|skip| skip == "true");
    let is_election = endpoints
        .annotations
        .as_ref()
        .is_some_and(|all| all.contains_key(LEADER));
    service.is_some_and(|service| !has_selector(service)) && !is_skipped && !is_election
}

fn has_selector(service: &Service) -> bool {
    let spec = service.spec.as_ref();
    spec.is_some_and(|spec| spec.selector.is_some())
}

fn template(endpoints: &Endpoints, kind: &str) -> EndpointSlice {
    let mut labels = endpoints.labels().clone();
    labels.insert(SERVICE.to_owned(), endpoints.name_any());
    labels.insert(MANAGED_BY.to_owned(), MANAGER.to_owned());
    let mut annotations = endpoints.annotations().clone();
    annotations.retain(|key, _| !OWN_ANNOTATIONS.contains(&key.as_str()));
    EndpointSlice {
        address_type: kind.to_owned(),
        metadata: ObjectMeta {
            generate_name: Some(format!("{}-", endpoints.name_any())),
            namespace: endpoints.namespace(),
            labels: Some(labels),
            annotations: Some(annotations),
            owner_references: Some(vec![owner::reference(endpoints)]),
            ..ObjectMeta::default()
        },
        ..EndpointSlice::default()
    }
}

fn wanted(endpoints: &Endpoints, kind: &str) -> Vec<Wanted> {
    let mut all: Vec<Wanted> = Vec::new();
    for subset in endpoints.subsets.iter().flatten() {
        let ports = ports(subset);
        let of = |addresses: &Option<Vec<EndpointAddress>>, ready: bool| -> Vec<Endpoint> {
            let addresses = addresses.iter().flatten();
            addresses
                .filter_map(|address| endpoint(address, kind, ready))
                .collect()
        };
        let mut found = of(&subset.addresses, true);
        found.extend(of(&subset.not_ready_addresses, false));
        found.truncate(MAX_ADDRESSES);
        if found.is_empty() {
            continue;
        }
        match all.iter_mut().find(|wanted| wanted.ports == ports) {
            Some(wanted) => wanted.endpoints.extend(found),
            None => all.push(Wanted {
                ports,
                endpoints: found,
            }),
        }
    }
    all
}

fn ports(subset: &EndpointSubset) -> Vec<EndpointPort> {
    let ports = subset.ports.iter().flatten().map(|port| EndpointPort {
        app_protocol: port.app_protocol.clone(),
        name: Some(port.name.clone().unwrap_or_default()),
        port: Some(port.port),
        protocol: Some(port.protocol.clone().unwrap_or_else(|| "TCP".to_owned())),
    });
    ports.collect()
}

fn endpoint(address: &EndpointAddress, kind: &str, ready: bool) -> Option<Endpoint> {
    let ip: IpAddr = address.ip.parse().ok()?;
    (ip.is_ipv4() == (kind == "IPv4")).then(|| Endpoint {
        addresses: vec![ip.to_string()],
        conditions: Some(EndpointConditions {
            ready: Some(ready),
            ..EndpointConditions::default()
        }),
        hostname: address.hostname.clone().filter(|name| !name.is_empty()),
        node_name: address.node_name.clone(),
        target_ref: address.target_ref.clone(),
        ..Endpoint::default()
    })
}
