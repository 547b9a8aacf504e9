//! The informers, and `resolv.conf`, from which the updates of a server are made.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use ipnet::IpNet;
use k8s_openapi::api::core::v1::{ConfigMap, Namespace, Node, Service as ServiceObject};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::{Api, Client};
use parking_lot::Mutex;
use reconcile::Error;
use reconcile::informer::{self, Change, Key, Store};
use tokio::sync::Notify;

use crate::forward::resolv;
use crate::model::{Service, Slice};
use crate::update::{Settings, Update, ZoneChange};
use crate::zone::Zone;
use crate::{Dns, config, model};

/// How long a handover waits for the ConfigMap and the Nodes, which a node may not be allowed to read.
const CONFIG_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct Source {
    /// There is a new update.
    pub(crate) changed: Notify,
    /// Notified when the `kube-dns` Service or its EndpointSlices change.
    pub(crate) published: Notify,
    /// The same, for the task that deletes the EndpointSlices of failed servers.
    pub(crate) peers_changed: Notify,
    settings: Settings,
    resolv_conf: PathBuf,
    /// The addresses of this server, which it never forwards to.
    own: [SocketAddr; 2],
    services: Store<Service>,
    slices: Store<Slice>,
    namespaces: Store<()>,
    config_maps: Store<ConfigMap>,
    /// Only a server that other nodes fall back to needs their addresses.
    nodes: Option<Store<Vec<IpAddr>>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// What has changed since the last update.
    pending: Update,
    config: Option<config::Data>,
    resolvers: Vec<SocketAddr>,
    /// By name; `None` until they have been listed.
    nodes: Option<BTreeMap<String, Vec<IpAddr>>>,
    have_nodes_changed: bool,
}

impl Source {
    pub(crate) fn new(dns: &Dns, pods: Option<Vec<IpNet>>) -> Result<Self, Error> {
        let invalid =
            |error| Error::Malformed(format!("invalid cluster domain {:?}: {error}", dns.zone));
        Zone::new(&dns.zone, dns.cluster_ip).map_err(invalid)?;
        let source = Self {
            changed: Notify::new(),
            published: Notify::new(),
            peers_changed: Notify::new(),
            settings: Settings {
                zone: dns.zone.clone(),
                cluster_ip: dns.cluster_ip,
                pods,
            },
            resolv_conf: dns.resolv_conf.clone(),
            own: [dns.listen, SocketAddr::new(dns.cluster_ip, resolv::PORT)],
            services: Store::default(),
            slices: Store::default(),
            namespaces: Store::default(),
            config_maps: Store::default(),
            nodes: None,
            state: Mutex::default(),
        };
        source.read_resolvers();
        Ok(source)
    }

    /// For a server that other nodes fall back to. One that refuses no client needs no addresses.
    pub(crate) fn admit_nodes(&mut self) {
        self.nodes = self.settings.pods.is_some().then(Store::default);
    }

    /// Follows the zone and the host's resolvers for as long as it is polled.
    pub(crate) async fn follow(&self, client: &Client) {
        tokio::join!(
            informer::follow(
                Api::<ServiceObject>::all(client.clone()),
                informer::config(),
                self.services.clone(),
                Service::of,
                |change| self.record(change, service_change),
            ),
            informer::follow(
                Api::<EndpointSlice>::all(client.clone()),
                informer::config(),
                self.slices.clone(),
                Slice::of,
                |change| self.record(change, slice_change),
            ),
            informer::follow(
                Api::<Namespace>::all(client.clone()),
                informer::config(),
                self.namespaces.clone(),
                |_| (),
                |change| self.record(change, namespace_change),
            ),
            async {
                loop {
                    tokio::time::sleep(resolv::RELOAD_INTERVAL).await;
                    self.read_resolvers();
                }
            },
        );
    }

    /// Follows the ConfigMap for as long as it is polled.
    pub(crate) async fn follow_config(&self, client: &Client, node: &str) {
        let apply = |data: config::Data| {
            let mut state = self.state.lock();
            (state.config, state.pending.config) = (Some(data.clone()), Some(data));
            self.changed.notify_one();
        };
        config::follow(client, node, &self.config_maps, apply).await;
    }

    /// Follows the nodes' addresses, after [`Self::admit_nodes`].
    pub(crate) async fn follow_nodes(&self, client: &Client) {
        let Some(store) = &self.nodes else {
            return;
        };
        let addresses = |node: Node| -> Vec<IpAddr> {
            let all = node
                .status
                .and_then(|it| it.addresses)
                .into_iter()
                .flatten();
            all.filter_map(|it| it.address.parse().ok()).collect()
        };
        let apply = |change: Change<Vec<IpAddr>>| {
            let mut state = self.state.lock();
            let is_new = match (change, &mut state.nodes) {
                (Change::Synced, nodes) => {
                    let all = store.all().into_iter();
                    *nodes = Some(all.map(|(key, it)| (key.name, it.to_vec())).collect());
                    true
                }
                (Change::Applied(key, new), Some(nodes)) => {
                    nodes.insert(key.name, new.to_vec()).as_ref() != Some(&*new)
                }
                (Change::Deleted(key, _), Some(nodes)) => nodes.remove(&key.name).is_some(),
                (_, None) => false,
            };
            if is_new {
                state.have_nodes_changed = true;
                self.changed.notify_one();
            }
        };
        let api = Api::all(client.clone());
        informer::follow(api, informer::config(), store.clone(), addresses, apply).await;
    }

    /// Waits for the initial lists.
    pub(crate) async fn synced(&self) {
        self.services.synced().await;
        self.slices.synced().await;
        self.namespaces.synced().await;
    }

    /// Waits for the ConfigMap and the nodes' addresses, for a limited time.
    pub(crate) async fn configured(&self) {
        let listing = async {
            self.config_maps.synced().await;
            if let Some(nodes) = &self.nodes {
                nodes.synced().await;
            }
        };
        _ = tokio::time::timeout(CONFIG_TIMEOUT, listing).await;
    }

    /// What has changed since the last call, or all there is. The zone must be [`Self::synced`].
    pub(crate) fn take(&self, is_whole: bool) -> Update {
        let mut state = self.state.lock();
        let mut update = std::mem::take(&mut state.pending);
        if std::mem::take(&mut state.have_nodes_changed) || is_whole {
            let nodes = state.nodes.as_ref();
            update.nodes = nodes.map(|it| it.values().flatten().copied().collect());
        }
        if is_whole {
            let all = whole(&self.services, service_change)
                .chain(whole(&self.slices, slice_change))
                .chain(whole(&self.namespaces, namespace_change));
            update.changes = all.collect();
            update.settings = Some(self.settings.clone());
            update.config.clone_from(&state.config);
            update.resolvers = Some(state.resolvers.clone());
        }
        update
    }

    fn read_resolvers(&self) {
        let resolvers = resolv::read(&self.resolv_conf, &self.own);
        let mut state = self.state.lock();
        if state.resolvers != resolvers {
            state.pending.resolvers = Some(resolvers.clone());
            state.resolvers = resolvers;
            self.changed.notify_one();
        }
    }

    fn record<T>(&self, change: Change<T>, convert: Convert<T>) {
        let change = match change {
            Change::Applied(key, object) => convert(key, &object, true),
            Change::Deleted(key, object) => convert(key, &object, false),
            Change::Synced => return,
        };
        if let ZoneChange::Service {
            namespace,
            name: service,
            ..
        }
        | ZoneChange::Slice {
            namespace, service, ..
        } = &change
            && namespace == model::NAMESPACE
            && service == model::NAME
        {
            self.published.notify_one();
            self.peers_changed.notify_one();
        }
        // The first update is a whole one.
        if self.services.is_synced() && self.slices.is_synced() && self.namespaces.is_synced() {
            self.state.lock().pending.changes.push(change);
            self.changed.notify_one();
        }
    }
}

/// Takes an object, and whether it exists.
type Convert<T> = fn(Key, &T, bool) -> ZoneChange;

fn whole<T>(store: &Store<T>, convert: Convert<T>) -> impl Iterator<Item = ZoneChange> {
    let all = store.all().into_iter();
    all.map(move |(key, object)| convert(key, &object, true))
}

fn service_change(key: Key, service: &Service, exists: bool) -> ZoneChange {
    ZoneChange::Service {
        namespace: key.namespace,
        name: key.name,
        service: exists.then(|| service.clone()),
    }
}

fn slice_change(key: Key, slice: &Slice, exists: bool) -> ZoneChange {
    ZoneChange::Slice {
        namespace: key.namespace,
        name: key.name,
        service: slice.service.clone(),
        slice: exists.then(|| slice.clone()),
    }
}

fn namespace_change(key: Key, (): &(), exists: bool) -> ZoneChange {
    let name = key.name;
    ZoneChange::Namespace { name, exists }
}
