//! The watches that a joined node has besides that of its pods. What they receive is discarded.
//!
//! `tests/operate/node_load.rs` compares them with those of a joined node.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use addons::informer::{Changes, on_demand};
use addons::network_policy::Subscription;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use k8s_openapi::api::core::v1::{ConfigMap, Namespace, Node, PersistentVolume, Secret, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::api::ApiResource;
use kube::core::{DynamicResourceScope, ObjectMeta};
use kube::runtime::watcher::Config;
use kube::{Api, Client, Resource};
use reconcile::informer::{self, Store, config};
use reconcile::list_watch;
use serde::{Deserialize, Deserializer};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::clients::Clients;
use crate::pod::Reference;

/// Runs the watches that do not depend on the node's pods. One node, `is_first`, sets `has_policies` for all.
pub(crate) async fn run(
    clients: &Clients,
    node: &str,
    has_policies: &watch::Sender<bool>,
    is_first: bool,
) {
    let Clients { kubelet, proxy } = clients;
    let _watches = JoinSet::from_iter([
        all::<Service>(kubelet, config()),
        all::<EndpointSlice>(proxy, config()),
        all::<Namespace>(proxy, config()),
        all::<Node>(proxy, config()),
        all::<PersistentVolume>(proxy, config().labels("pintle.io/local-volume")),
        one::<ConfigMap>(proxy, "kube-system", "kube-dns"),
        one::<ConfigMap>(proxy, "kube-system", addons::switches::NAME),
        match is_first {
            true => track_policies(proxy.clone(), has_policies.clone()).boxed(),
            false => all::<NetworkPolicy>(proxy, config()),
        },
    ]);
    let (mut is_needed, mut peers) = (has_policies.subscribe(), None);
    is_needed.mark_changed();
    while is_needed.changed().await.is_ok() {
        let start = || Subscription::start(node, kubelet.clone(), None, Changes::default());
        on_demand(&mut peers, *is_needed.borrow_and_update(), start);
    }
}

/// A watch for each ConfigMap and Secret that the node's pods refer to.
#[derive(Default)]
pub(crate) struct Referenced(BTreeMap<Reference, JoinSet<()>>);

impl Referenced {
    pub(crate) fn sync(&mut self, kubelet: &Client, mut wanted: BTreeSet<&Reference>) {
        self.0.retain(|reference, _| wanted.remove(reference));
        for reference in wanted {
            let watch = match reference {
                Reference::ConfigMap(key) => one::<ConfigMap>(kubelet, &key.namespace, &key.name),
                Reference::Secret(key) => one::<Secret>(kubelet, &key.namespace, &key.name),
            };
            self.0
                .insert(reference.clone(), JoinSet::from_iter([watch]));
        }
    }
}

async fn track_policies(client: Client, has_policies: watch::Sender<bool>) {
    let store = Store::default();
    let publish =
        |_| _ = has_policies.send_if_modified(|it| std::mem::replace(it, !store.is_empty()) != *it);
    informer::follow(
        Api::<NetworkPolicy>::all(client),
        config(),
        store.clone(),
        drop,
        publish,
    )
    .await;
}

fn all<K: Resource<DynamicType = ()>>(client: &Client, config: Config) -> BoxFuture<'static, ()> {
    discard(
        Api::all_with(client.clone(), &ApiResource::erase::<K>(&())),
        config,
    )
}

fn one<K: Resource<DynamicType = ()>>(
    client: &Client,
    namespace: &str,
    name: &str,
) -> BoxFuture<'static, ()> {
    let api = Api::namespaced_with(client.clone(), namespace, &ApiResource::erase::<K>(&()));
    discard(api, config().fields(&format!("metadata.name={name}")))
}

fn discard(api: Api<VersionOnly>, config: Config) -> BoxFuture<'static, ()> {
    list_watch::run(api, config, drop).boxed()
}

/// An object of which only the resource version is decoded, from which a watch resumes.
#[derive(Deserialize)]
struct VersionOnly {
    #[serde(deserialize_with = "version_only")]
    metadata: ObjectMeta,
}

fn version_only<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ObjectMeta, D::Error> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Metadata {
        resource_version: Option<String>,
    }
    let Metadata { resource_version } = Metadata::deserialize(deserializer)?;
    Ok(ObjectMeta {
        resource_version,
        ..ObjectMeta::default()
    })
}

impl Resource for VersionOnly {
    type DynamicType = ApiResource;
    type Scope = DynamicResourceScope;

    fn kind(resource: &ApiResource) -> Cow<'_, str> {
        Cow::from(&resource.kind)
    }

    fn group(resource: &ApiResource) -> Cow<'_, str> {
        Cow::from(&resource.group)
    }

    fn version(resource: &ApiResource) -> Cow<'_, str> {
        Cow::from(&resource.version)
    }

    fn plural(resource: &ApiResource) -> Cow<'_, str> {
        Cow::from(&resource.plural)
    }

    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}
