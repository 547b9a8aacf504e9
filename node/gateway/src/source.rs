//! The informers. Only Ingresses, Gateways and GatewayClasses are watched until one of them is Pintle's.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use addons::informer::{Changes, Informer, in_process};
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::networking::v1::IngressClass;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, ListParams};
use kube::runtime::watcher::Config;
use kube::{Api, Client, Resource, ResourceExt as _};
use reconcile::informer::{Key, Store};
use serde::de::DeserializeOwned;

use crate::backend::{self, Backends, PortInfo, Slice};
use crate::certificate::Certificate;
use crate::objects::gateway::{BackendTlsPolicy, Gateway, GatewayClass, ReferenceGrant};
use crate::objects::ingress::{self, Ingress};
use crate::objects::route::{self, Route};
use crate::objects::{self, Object};
use crate::{Apis, CONTROLLER, GROUP};

/// After this time without a first list, a custom kind is checked for whether it can be listed at all.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);

/// Objects by key.
pub(crate) type Objects<T> = BTreeMap<Key, Arc<T>>;

/// What a table is built from.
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
    pub(crate) services: Objects<Vec<PortInfo>>,
    pub(crate) secrets: Objects<Result<Certificate, String>>,
}

pub(crate) struct Source {
    pub(crate) changes: Changes,
    client: Client,
    apis: Apis,
    is_started: bool,
    ingresses: Slot<Object<Ingress>>,
    /// For Pintle's, whether it is the default.
    ingress_classes: Slot<Option<bool>>,
    classes: Slot<Object<GatewayClass>>,
    gateways: Slot<Object<Gateway>>,
    http_routes: Slot<Object<Route>>,
    grpc_routes: Slot<Object<Route>>,
    grants: Slot<Object<ReferenceGrant>>,
    tls_policies: Slot<Object<BackendTlsPolicy>>,
    namespaces: Slot<BTreeMap<String, String>>,
    services: Slot<Vec<PortInfo>>,
    secrets: Slot<Result<Certificate, String>>,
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
            is_started: false,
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
            !std::mem::replace(&mut self.is_started, true),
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
        ];
        if !is_dirty.contains(&true) {
            return None;
        }
        let mut ingresses: Objects<Object<Ingress>> = self.ingresses.all();
        if !ingresses.is_empty() {
            self.ingress_classes
                .ensure(with, in_process(), ingress_class)
                .await;
            let classes: Objects<Option<bool>> = self.ingress_classes.all();
            ingresses.retain(|_, ingress| {
                classes
                    .iter()
                    .any(|(key, class)| match &ingress.spec.class {
                        Some(name) => *name == key.name && class.is_some(),
                        None => **class == Some(true),
                    })
            });
        }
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
        if !gateways.is_empty() || !ingresses.is_empty() {
            let secrets = in_process().fields("type=kubernetes.io/tls");
            tokio::join!(
                self.services.ensure(with, in_process(), backend::ports),
                self.slices.ensure(with, in_process(), Slice::of),
                self.secrets.ensure(with, secrets, Certificate::of),
            );
        }
        Some(Snapshot {
            ingresses,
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
            secrets: self.secrets.all(),
        })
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
            self.tls_policies
                .ensure_custom(with, ("v1", "backendtlspolicies"), objects::parse),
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

fn ingress_class(class: IngressClass) -> Option<bool> {
    let is_default = class
        .annotations()
        .get(crate::install::DEFAULT_CLASS)
        .is_some_and(|it| it == "true");
    (class.spec?.controller? == CONTROLLER).then_some(is_default)
}
