//! The informers. Only Ingresses, Gateways and GatewayClasses are watched until one of them is Pintle's.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use addons::informer::{Changes, Informer, in_process};
use k8s_openapi::api::core::v1::Namespace;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, ListParams};
use kube::runtime::watcher::Config;
use kube::{Api, Client, Resource, ResourceExt as _};
use reconcile::informer::{Key, Store};
use serde::de::DeserializeOwned;

use crate::backend::{Backends, ServiceInfo, Slice};
use crate::install::CLASS;
use crate::names::Names;
use crate::objects::data::{ConfigMapData, SecretData, TLS_TYPE};
use crate::objects::gateway::{BackendTlsPolicy, Gateway, GatewayClass, ReferenceGrant};
use crate::objects::ingress::{self, Ingress};
use crate::objects::ingress_class::IngressClass;
use crate::objects::route::{self, Route};
use crate::objects::{self, Object};
use crate::settings::{self, Settings};
use crate::{Apis, CONTROLLER, GROUP};

/// After this time without a first list, a custom kind is checked for whether it can be listed at all.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);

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
    pub(crate) secrets: Objects<SecretData>,
    pub(crate) config_maps: Objects<ConfigMapData>,
    pub(crate) settings: Arc<Settings>,
    /// The Ingresses whose class does not exist, and which no other controller has given an address.
    pub(crate) classless: Vec<Arc<Object<Ingress>>>,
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
}

/// An informer that may not have been started.
struct Slot<T>(Option<Informer<T>>);

impl<T: PartialEq + Send + Sync + 'static> Slot<T> {
    /// Starts it if needed, and then waits for its first list. A table without it would replace a complete one that a
    /// daemon still serves.
    async fn ensure<K>(
        &mut self,
        (changes, client): (&Changes, &Client),
        config: Config,
        extract: fn(K) -> T,
    ) where
        K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug + Send + Sync + 'static,
    {
        if self.0.is_none() {
            let informer = changes.watch(Api::all(client.clone()), config, extract);
            self.0.insert(informer).synced().await;
        }
    }

    /// The same for a kind of Gateway API, which counts as empty while its CRD is missing or broken.
    async fn ensure_custom(
        &mut self,
        (changes, client): (&Changes, &Client),
        (version, plural): (&str, &str),
        extract: fn(DynamicObject) -> T,
    ) {
        if self.0.is_some() {
            return;
        }
        let api = custom(client, version, plural);
        let informer = self
            .0
            .insert(changes.watch(api.clone(), in_process(), extract));
        while tokio::time::timeout(SYNC_TIMEOUT, informer.synced())
            .await
            .is_err()
        {
            let listed = api.list(&ListParams::default().limit(1)).await;
            if matches!(listed, Err(kube::Error::Api(status)) if ![429, 503, 504].contains(&status.code))
            {
                return;
            }
        }
    }

    fn take_dirty(&self) -> bool {
        self.0.as_ref().is_some_and(Informer::take_dirty)
    }

    fn all<C: FromIterator<(Key, Arc<T>)>>(&self) -> C {
        self.0.as_deref().into_iter().flat_map(Store::all).collect()
    }
}

impl Source {
    pub(crate) fn new(client: &Client, apis: Apis) -> Self {
        Self {
            ingresses: Slot(None),
            classes: Slot(None),
            gateways: Slot(None),
            ingress_classes: Slot(None),
            http_routes: Slot(None),
            grpc_routes: Slot(None),
            grants: Slot(None),
            tls_policies: Slot(None),
            namespaces: Slot(None),
            services: Slot(None),
            secrets: Slot(None),
            slices: Slot(None),
            client: client.clone(),
            changes: Changes::default(),
            apis,
            is_current: false,
            names: Names::new(),
            host_owners: Arc::default(),
            other_secrets: Slot(None),
            config_maps: Slot(None),
            settings: Slot(None),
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
                    .ensure_custom(with, ("v1", "gateways"), objects::parse),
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
        let selected = self.select_ingresses(with).await;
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
        if !gateways.is_empty() || !selected.ingresses.is_empty() {
            self.ensure_backends(with).await;
            self.ensure_data(with, &selected.ingresses).await;
        }
        Some(Snapshot {
            classes,
            gateways,
            routes: [self.http_routes.all::<Vec<_>>(), self.grpc_routes.all()]
                .into_iter()
                .flatten()
                .collect(),
            grants: self.grants.all(),
            tls_policies: self.tls_policies.all(),
            namespaces: self.namespaces.all(),
            services: self.services.all(),
            secrets: [self.other_secrets.all::<Vec<_>>(), self.secrets.all()]
                .into_iter()
                .flatten()
                .collect(),
            config_maps: self.config_maps.all(),
            settings: self.settings(),
            host_owners: self.host_owners.clone(),
            addresses: self.names.addresses(),
            ..selected
        })
    }

    /// A snapshot with only the Ingresses and their class.
    async fn select_ingresses(&mut self, with: (&Changes, &Client)) -> Snapshot {
        let (all, mut snapshot) = (self.ingresses.all::<Vec<_>>(), Snapshot::default());
        if !all.is_empty() {
            self.ingress_classes
                .ensure(with, in_process(), IngressClass::of)
                .await;
        }
        let classes: Vec<_> = self.ingress_classes.all();
        let named = |name: &str| classes.iter().find(|it| it.0.name == name).map(|it| &it.1);
        let has_default = classes.iter().any(|it| it.1.is_pintle && it.1.is_default);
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
        snapshot
    }

    async fn ensure_backends(&mut self, with: (&Changes, &Client)) {
        let secrets = in_process().fields(&format!("type={TLS_TYPE}"));
        tokio::join!(
            self.services.ensure(with, in_process(), ServiceInfo::of),
            self.slices.ensure(with, in_process(), Slice::of),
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
        let is_missing = |key: &Key| {
            self.secrets
                .0
                .as_ref()
                .is_some_and(|it| it.get(key).is_none())
        };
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
            self.namespaces.ensure(with, in_process(), labels),
        );
    }

    /// Updates the endpoints of backends if they have changed, or if `is_forced`.
    pub(crate) fn refresh_endpoints(&self, backends: &Backends, is_forced: bool) {
        if self.slices.take_dirty() || is_forced {
            backends.refresh(&self.slices.all::<Vec<_>>());
        }
    }
}

fn custom(client: &Client, version: &str, plural: &str) -> Api<DynamicObject> {
    let kind = GroupVersionKind::gvk(GROUP, version, "");
    Api::all_with(
        client.clone(),
        &ApiResource::from_gvk_with_plural(&kind, plural),
    )
}
