//! The informers. Until an Ingress or a Gateway is Pintle's, only those, GatewayClasses and the gateway's own Services
//! are watched.

mod addresses;
mod pods;
mod slot;
mod tls_routes;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use addons::informer::{Changes, in_process};
use k8s_openapi::api::core::v1::Namespace;
use kube::{Client, ResourceExt as _};
use reconcile::informer::Key;

use crate::addressing::EntryName;
use crate::backend::{Backends, ForeignEndpoints, ServiceInfo, Slice, foreign_endpoints};
use crate::install::CLASS;
use crate::names::Names;
use crate::objects::data::{ConfigMapData, SecretData, TLS_TYPE};
use crate::objects::entry_service::EntryService;
use crate::objects::gateway::{BackendTlsPolicy, Gateway, GatewayClass, ReferenceGrant};
use crate::objects::ingress::{self, Ingress};
use crate::objects::ingress_class::IngressClass;
use crate::objects::route::{self, Route};
use crate::objects::{self, Object};
use crate::settings::{self, Settings};
use crate::{Apis, CONTROLLER};
use addresses::{Addresses, Ranges};
use slot::Slot;
pub(crate) use slot::custom;
use tls_routes::TlsRoutes;

/// Objects by key.
pub(crate) type Objects<T> = BTreeMap<Key, Arc<T>>;

/// The objects that a routing table is built from.
#[derive(Default)]
pub(crate) struct Snapshot {
    /// Those of Pintle's classes, as are the next two.
    pub(crate) ingresses: Objects<Object<Ingress>>,
    pub(crate) classes: Objects<Object<GatewayClass>>,
    pub(crate) gateways: Objects<Object<Gateway>>,
    pub(crate) routes: Vec<(Key, Arc<Object<Route>>)>,
    pub(crate) grants: Objects<Object<ReferenceGrant>>,
    pub(crate) tls_policies: Objects<Object<BackendTlsPolicy>>,
    pub(crate) namespaces: Objects<BTreeMap<String, String>>,
    pub(crate) services: Objects<ServiceInfo>,
    pub(crate) foreign_endpoints: ForeignEndpoints,
    pub(crate) secrets: Objects<SecretData>,
    pub(crate) config_maps: Objects<ConfigMapData>,
    pub(crate) settings: Arc<Settings>,
    /// The Ingresses whose class does not exist, and which no other controller has given an address.
    pub(crate) classless: Vec<Arc<Object<Ingress>>>,
    /// Pintle's IngressClasses, by name.
    pub(crate) ingress_classes: BTreeMap<String, Arc<IngressClass>>,
    /// The class of the Ingresses that name none.
    pub(crate) default_class: Option<String>,
    /// The floating addresses, if the cluster has a pool.
    pub(crate) pool: Option<Ranges>,
    /// The servers' own addresses and their floating ones, if there is or was a pool.
    pub(crate) node_addresses: BTreeSet<IpAddr>,
    pub(crate) held_addresses: BTreeSet<IpAddr>,
    pub(crate) entry_services: BTreeMap<EntryName, EntryService>,
    /// The Gateways and their classes could be listed, so one that is absent does not exist.
    pub(crate) is_complete: bool,
    /// The IngressClass `pintle`.
    pub(crate) own_class: Option<Arc<IngressClass>>,
    /// The namespace of each host in the previous table.
    pub(crate) host_owners: Arc<BTreeMap<String, String>>,
    /// Those of the external names that have been looked up.
    pub(crate) addresses: BTreeMap<String, Vec<IpAddr>>,
}

pub(crate) struct Source {
    pub(crate) changes: Changes,
    client: Client,
    apis: Apis,
    /// Without it, there is a snapshot even if nothing has changed.
    pub(crate) is_current: bool,
    pub(crate) names: Names,
    pub(crate) host_owners: Arc<BTreeMap<String, String>>,
    ingresses: Slot<Object<Ingress>>,
    ingress_classes: Slot<IngressClass>,
    classes: Slot<Object<GatewayClass>>,
    gateways: Slot<Object<Gateway>>,
    http_routes: Slot<Object<Route>>,
    grpc_routes: Slot<Object<Route>>,
    tls_routes: TlsRoutes,
    addresses: Addresses,
    grants: Slot<Object<ReferenceGrant>>,
    tls_policies: Slot<Object<BackendTlsPolicy>>,
    namespaces: Slot<BTreeMap<String, String>>,
    services: Slot<ServiceInfo>,
    secrets: Slot<SecretData>,
    /// Those of other types than TLS.
    other_secrets: Slot<SecretData>,
    config_maps: Slot<ConfigMapData>,
    settings: Slot<Settings>,
    slices: Slot<Slice>,
    pods: Slot<Vec<IpAddr>>,
    foreign_endpoints: ForeignEndpoints,
}

impl Source {
    pub(crate) fn new(client: &Client, apis: Apis) -> Self {
        Self {
            ingresses: Slot::default(),
            classes: Slot::default(),
            gateways: Slot::default(),
            ingress_classes: Slot::default(),
            http_routes: Slot::default(),
            grpc_routes: Slot::default(),
            tls_routes: TlsRoutes::default(),
            addresses: Addresses::default(),
            grants: Slot::default(),
            tls_policies: Slot::default(),
            namespaces: Slot::default(),
            services: Slot::default(),
            secrets: Slot::default(),
            slices: Slot::default(),
            pods: Slot::default(),
            foreign_endpoints: ForeignEndpoints::new(),
            client: client.clone(),
            changes: Changes::default(),
            apis,
            is_current: false,
            names: Names::new(),
            host_owners: Arc::default(),
            other_secrets: Slot::default(),
            config_maps: Slot::default(),
            settings: Slot::default(),
        }
    }

    /// The current objects, if any but endpoints have changed since the last call. Starts the informers they need.
    pub(crate) async fn changed_snapshot(&mut self) -> Option<Snapshot> {
        let (changes, client) = (self.changes.clone(), self.client.clone());
        let with = (&changes, &client);
        if self.apis.ingress {
            self.ingresses
                .ensure(with, in_process(), ingress::parse)
                .await;
        }
        if self.apis.gateway_api {
            tokio::join!(
                self.classes
                    .ensure_custom(with, ("v1", "gatewayclasses"), objects::parse),
                self.gateways
                    .ensure_custom(with, ("v1", "gateways"), objects::gateway::parse),
            );
        }
        let is_dirty = [
            !std::mem::replace(&mut self.is_current, true),
            self.ingresses.take_dirty(),
            self.ingress_classes.take_dirty(),
            self.classes.take_dirty(),
            self.gateways.take_dirty(),
            self.http_routes.take_dirty(),
            self.grpc_routes.take_dirty(),
            self.tls_routes.take_dirty(),
            self.addresses.take_dirty(),
            self.grants.take_dirty(),
            self.tls_policies.take_dirty(),
            self.namespaces.take_dirty(),
            self.services.take_dirty(),
            self.secrets.take_dirty(),
            self.other_secrets.take_dirty(),
            self.config_maps.take_dirty(),
            self.settings.take_dirty(),
            self.names.has_changed(),
        ];
        if !is_dirty.contains(&true) {
            return None;
        }
        Some(self.snapshot(with).await)
    }

    async fn snapshot(&mut self, with: (&Changes, &Client)) -> Snapshot {
        let mut selected = Snapshot {
            is_complete: !self.classes.is_pending() && !self.gateways.is_pending(),
            ..Snapshot::default()
        };
        self.addresses.add_services(with, &mut selected).await;
        self.select_ingresses(with, &mut selected).await;
        let mut classes: Objects<Object<GatewayClass>> = self.classes.all();
        classes.retain(|_, class| class.spec.controller_name == CONTROLLER);
        let mut gateways: Objects<Object<Gateway>> = self.gateways.all();
        gateways.retain(|_, it| {
            classes
                .keys()
                .any(|class| class.name == it.spec.gateway_class_name)
        });
        if !gateways.is_empty() {
            self.ensure_routes(with).await;
        }
        let is_used = !gateways.is_empty() || !selected.ingresses.is_empty();
        if is_used {
            self.ensure_backends(with).await;
            self.ensure_data(with, &selected.ingresses).await;
        }
        if is_used || !selected.entry_services.is_empty() {
            self.addresses.add_pool(with, &mut selected).await;
        }
        selected.routes = self.http_routes.all();
        selected.routes.extend(self.grpc_routes.all::<Vec<_>>());
        self.tls_routes.add_to(&mut selected);
        Snapshot {
            classes,
            gateways,
            grants: self.grants.all(),
            tls_policies: self.tls_policies.all(),
            namespaces: self.namespaces.all(),
            services: self.services.all(),
            foreign_endpoints: self.foreign_endpoints.clone(),
            secrets: [self.other_secrets.all::<Vec<_>>(), self.secrets.all()]
                .into_iter()
                .flatten()
                .collect(),
            config_maps: self.config_maps.all(),
            settings: self.settings(),
            host_owners: self.host_owners.clone(),
            addresses: self.names.addresses(),
            ..selected
        }
    }

    /// Adds the Ingresses and their classes.
    async fn select_ingresses(&mut self, with: (&Changes, &Client), snapshot: &mut Snapshot) {
        let all: Vec<_> = self.ingresses.all();
        if self.apis.ingress && !(all.is_empty() && snapshot.entry_services.is_empty()) {
            self.ingress_classes
                .ensure(with, in_process(), IngressClass::of)
                .await;
        }
        let classes: Vec<_> = self.ingress_classes.all();
        let named = |name: &str| classes.iter().find(|it| it.0.name == name).map(|it| &it.1);
        let own = classes.iter().filter(|it| it.1.is_pintle);
        snapshot.ingress_classes = own
            .clone()
            .map(|it| (it.0.name.clone(), it.1.clone()))
            .collect();
        // Like the API server, which gives a new Ingress the newest default class.
        let default = own
            .filter(|it| it.1.is_default || (it.1.is_default_if_alone && classes.len() == 1))
            .rev()
            .max_by_key(|it| it.1.created);
        snapshot.default_class = default.map(|it| it.0.name.clone());
        let has_default = default.is_some();
        for (key, ingress) in all {
            match ingress
                .spec
                .class
                .as_deref()
                .map_or(Some(has_default), |it| Some(named(it)?.is_pintle))
            {
                Some(true) => _ = snapshot.ingresses.insert(key, ingress),
                None if !ingress.spec.has_address => snapshot.classless.push(ingress),
                _ => {}
            }
        }
        snapshot.own_class = named(CLASS).filter(|it| it.is_pintle).cloned();
    }

    async fn ensure_backends(&mut self, with: (&Changes, &Client)) {
        let secrets = in_process().fields(&format!("type={TLS_TYPE}"));
        tokio::join!(
            self.services.ensure(with, in_process(), ServiceInfo::of),
            self.slices.ensure(with, in_process(), Slice::of),
            self.pods.ensure_with(|| pods::watch(with)),
            self.secrets.ensure(with, secrets, SecretData::of),
            self.settings
                .ensure(with, in_process().fields(settings::SELECTOR), Settings::of),
        );
        if self.apis.gateway_api {
            self.tls_policies
                .ensure_custom(with, ("v1", "backendtlspolicies"), objects::parse)
                .await;
        }
    }

    /// Watches ConfigMaps, and Secrets of other types than TLS, once something may refer to one.
    async fn ensure_data(
        &mut self,
        with: (&Changes, &Client),
        ingresses: &Objects<Object<Ingress>>,
    ) {
        let policies: Vec<_> = self.tls_policies.all();
        let has_ca_in = |kind: &str| {
            policies.iter().any(|it| {
                it.1.spec
                    .validation
                    .ca_certificate_refs
                    .iter()
                    .any(|it| it.is("", kind))
            })
        };
        let is_missing = |key: &Key| self.secrets.lacks(key);
        let lacks_secret = ingresses.iter().any(|(key, it)| {
            it.spec.secrets().any(|name| {
                is_missing(&Key {
                    namespace: key.namespace.clone(),
                    name: name.clone(),
                })
            })
        });
        if lacks_secret
            || has_ca_in("Secret")
            || self
                .settings()
                .default_certificate
                .as_ref()
                .is_some_and(is_missing)
        {
            let others = in_process().fields(&format!("type!={TLS_TYPE},type!=helm.sh/release.v1"));
            self.other_secrets
                .ensure(with, others, SecretData::of)
                .await;
        }
        if has_ca_in("ConfigMap") || ingresses.values().any(|it| it.spec.uses_config_maps()) {
            self.config_maps
                .ensure(with, in_process(), ConfigMapData::of)
                .await;
        }
    }

    fn settings(&self) -> Arc<Settings> {
        self.settings
            .all::<Vec<_>>()
            .pop()
            .map(|it| it.1)
            .unwrap_or_default()
    }

    async fn ensure_routes(&mut self, with: (&Changes, &Client)) {
        let labels = |namespace: Namespace| namespace.labels().clone();
        tokio::join!(
            self.http_routes
                .ensure_custom(with, ("v1", "httproutes"), route::parse_http),
            self.grpc_routes
                .ensure_custom(with, ("v1", "grpcroutes"), route::parse_grpc),
            self.grants
                .ensure_custom(with, ("v1beta1", "referencegrants"), objects::parse),
            self.tls_routes.ensure(with),
            self.namespaces.ensure(with, in_process(), labels),
        );
    }

    /// Updates the endpoints of backends if they have changed, or if `is_forced`. A change of those that are left out
    /// calls for a new snapshot.
    pub(crate) fn refresh_endpoints(&mut self, backends: &Backends, is_forced: bool) {
        if ![self.slices.take_dirty(), self.pods.take_dirty(), is_forced].contains(&true) {
            return;
        }
        let slices: Vec<_> = self.slices.all();
        let foreign = foreign_endpoints(
            &slices,
            &self.pods.all::<Vec<_>>(),
            &self.services.all::<Vec<_>>(),
            &self.settings().permissions,
        );
        backends.refresh(&slices, &foreign);
        if foreign != self.foreign_endpoints {
            (self.foreign_endpoints, self.is_current) = (foreign, false);
            self.changes.notify();
        }
    }
}
