//! Informers that keep the DNS zone in sync with Services, EndpointSlices and Namespaces.

use std::net::IpAddr;

use futures::future::join3;
use hickory_server::proto::ProtoError;
use k8s_openapi::api::core::v1::{Namespace, Service as ServiceObject};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::{Api, Client};
use parking_lot::RwLock;
use reconcile::informer::{self, Change, Key, Store};
use tokio::sync::Notify;

use crate::model::{Service, Slice};
use crate::publish;
use crate::zone::Zone;

/// The zone, and the informer state that it is built from.
pub(crate) struct Source {
    pub(crate) zone: RwLock<Zone>,
    /// What this server has published was changed.
    pub(crate) published: Notify,
    /// The same, for the task that deletes the EndpointSlices of failed servers.
    pub(crate) peers_changed: Notify,
    services: Store<Service>,
    slices: Store<Slice>,
    namespaces: Store<()>,
}

impl Source {
    /// Creates a source with an empty zone.
    pub(crate) fn new(zone: &str, server: IpAddr) -> Result<Self, ProtoError> {
        Ok(Self {
            zone: RwLock::new(Zone::new(zone, server)?),
            published: Notify::new(),
            peers_changed: Notify::new(),
            services: Store::default(),
            slices: Store::default(),
            namespaces: Store::default(),
        })
    }

    /// Follows the server for as long as it is polled.
    pub(crate) async fn follow(&self, client: &Client) {
        join3(
            informer::follow(
                Api::<ServiceObject>::all(client.clone()),
                informer::config(),
                self.services.clone(),
                Service::of,
                |change| self.service(change),
            ),
            informer::follow(
                Api::<EndpointSlice>::all(client.clone()),
                informer::config(),
                self.slices.clone(),
                Slice::of,
                |change| self.slice(change),
            ),
            informer::follow(
                Api::<Namespace>::all(client.clone()),
                informer::config(),
                self.namespaces.clone(),
                |_| (),
                |change| match change {
                    Change::Applied(key, _) => self.zone.write().set_namespace(&key.name, true),
                    Change::Deleted(key, _) => self.zone.write().set_namespace(&key.name, false),
                    Change::Synced => {}
                },
            ),
        )
        .await;
    }

    /// Waits until all names of the start are known.
    pub(crate) async fn synced(&self) {
        self.services.synced().await;
        self.slices.synced().await;
        self.namespaces.synced().await;
    }

    fn service(&self, change: Change<Service>) {
        let (key, service) = match change {
            Change::Applied(key, service) => (key, Some(service)),
            Change::Deleted(key, _) => (key, None),
            Change::Synced => return,
        };
        self.zone.write().set_service(&key, service);
        self.update_zone(&key);
    }

    fn slice(&self, change: Change<Slice>) {
        let (key, slice, there) = match change {
            Change::Applied(key, slice) => (key, slice, true),
            Change::Deleted(key, slice) => (key, slice, false),
            Change::Synced => return,
        };
        let service = Key {
            namespace: key.namespace,
            name: slice.service.clone(),
        };
        let content = there.then(|| slice.clone());
        self.zone.write().set_slice(&service, &key.name, content);
        self.update_zone(&service);
    }

    fn update_zone(&self, service: &Key) {
        if service.namespace == publish::NAMESPACE && service.name == publish::NAME {
            self.published.notify_one();
            self.peers_changed.notify_one();
        }
    }
}
