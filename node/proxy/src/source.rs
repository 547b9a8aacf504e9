//! Informers for Services, EndpointSlices and Nodes, indexed by Service, with change tracking.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use futures::future::join3;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, Service as ServiceObject};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::{Api, Client};
use parking_lot::Mutex;
use reconcile::informer::{self, Change, Key, Store};
use tokio::sync::{Notify, watch};

use crate::endpoint::Slice;
use crate::local_dns::{self, LocalDns};
use crate::probe;
use crate::service::Service;

/// The label selector that excludes headless Services and those of other proxies.
const PROXIED_SELECTOR: &str =
    "!service.kubernetes.io/service-proxy-name,!service.kubernetes.io/headless";
const ZONE: &str = "topology.kubernetes.io/zone";

/// The informers' state, and the Services that changed since the last sync.
#[derive(Default)]
pub(crate) struct Source {
    services: Store<Service>,
    slices: Store<Slice>,
    nodes: Store<NodeInfo>,
    state: Mutex<SourceState>,
    /// Notified on every change.
    pub(crate) changed: Notify,
    /// The ready endpoints of the `kubernetes` Service.
    pub(crate) api_servers: watch::Sender<BTreeSet<SocketAddr>>,
    /// The cluster IP of DNS, while other nodes can stand in for this node's server.
    pub(crate) dns_heartbeat: watch::Sender<Option<IpAddr>>,
    /// The same for the `kubernetes` Service.
    pub(crate) api_heartbeat: watch::Sender<Option<IpAddr>>,
}

/// The addresses of the cluster's machines, as the API has them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Machines {
    /// Those of this node.
    pub(crate) own: BTreeSet<IpAddr>,
    /// The InternalIPs of other nodes.
    pub(crate) internal: BTreeSet<IpAddr>,
    /// The ExternalIPs of other nodes, which may be behind NAT.
    pub(crate) external: BTreeSet<IpAddr>,
    pub(crate) api_servers: BTreeSet<SocketAddr>,
}

/// A Service, or `None` if it was deleted, and its EndpointSlices.
pub(crate) type ServiceInputs = (Option<Arc<Service>>, Vec<Arc<Slice>>);

#[derive(Debug, PartialEq, Eq)]
struct NodeInfo {
    zone: String,
    internal: Vec<IpAddr>,
    external: Vec<IpAddr>,
}

#[derive(Default)]
struct SourceState {
    services: BTreeMap<Key, Arc<Service>>,
    /// By Service, then by the name of the slice.
    slices: BTreeMap<Key, BTreeMap<String, Arc<Slice>>>,
    nodes: BTreeMap<String, Arc<NodeInfo>>,
    /// The result of [`Source::machines`], until a Node changes.
    machines: Option<Arc<Machines>>,
    own_node: Option<Arc<NodeInfo>>,
    dirty: BTreeSet<Key>,
    /// The triggers of changed slices. `None` until the first sync, whose slices may have changed long ago.
    triggers: Option<Vec<(bool, Timestamp)>>,
    /// The API servers that have failed their probe.
    excluded: BTreeSet<SocketAddr>,
    local_dns: Option<LocalDns>,
}

impl Source {
    /// Follows the server for as long as it is polled. Other Nodes than `node` are watched only with `all_nodes`.
    pub(crate) async fn follow(&self, client: &Client, node: &str, all_nodes: bool) {
        let ours = || informer::config().labels(PROXIED_SELECTOR);
        let nodes = match all_nodes {
            true => informer::config(),
            false => informer::config().fields(&format!("metadata.name={node}")),
        };
        join3(
            informer::follow(
                Api::<ServiceObject>::all(client.clone()),
                ours(),
                self.services.clone(),
                Service::of,
                |change| self.service(change),
            ),
            informer::follow(
                Api::<EndpointSlice>::all(client.clone()),
                ours(),
                self.slices.clone(),
                Slice::of,
                |change| self.slice(change),
            ),
            informer::follow(
                Api::<Node>::all(client.clone()),
                nodes,
                self.nodes.clone(),
                NodeInfo::of,
                |change| self.node(change, node),
            ),
        )
        .await;
    }

    /// Waits for the initial lists. Rules from a partial state would break working Services.
    pub(crate) async fn synced(&self) {
        self.services.synced().await;
        self.slices.synced().await;
        self.nodes.synced().await;
    }

    /// The Services that have changed since the last call, with their EndpointSlices.
    pub(crate) fn take(&self) -> BTreeMap<Key, ServiceInputs> {
        let mut state = self.state.lock();
        let dirty = std::mem::take(&mut state.dirty);
        dirty.into_iter().map(|key| state.inputs(key)).collect()
    }

    /// The [triggers](Slice::trigger) of the slices that have changed since the last call.
    pub(crate) fn take_triggers(&self) -> Vec<(bool, Timestamp)> {
        self.state
            .lock()
            .triggers
            .replace(Vec::new())
            .unwrap_or_default()
    }

    /// All Services. This also clears the pending changes.
    pub(crate) fn all(&self) -> BTreeMap<Key, ServiceInputs> {
        let mut state = self.state.lock();
        state.dirty.clear();
        let mut keys: Vec<Key> = state.services.keys().cloned().collect();
        keys.extend(state.local_dns.map(|_| key_of(local_dns::SERVICE)));
        keys.into_iter().map(|key| state.inputs(key)).collect()
    }

    /// The EndpointSlices of a Service.
    pub(crate) fn slices_of(&self, service: &Key) -> Vec<Arc<Slice>> {
        let (_, (_, slices)) = self.state.lock().inputs(service.clone());
        slices
    }

    /// The addresses of the API servers and of the Nodes, of which `own` is this one.
    pub(crate) fn machines(&self, own: &str) -> Arc<Machines> {
        let mut state = self.state.lock();
        let api_servers = state.ready_endpoints(probe::SERVICE);
        if let Some(known) = state
            .machines
            .as_ref()
            .filter(|it| it.api_servers == api_servers)
        {
            return known.clone();
        }
        let mut machines = Machines {
            api_servers,
            ..Machines::default()
        };
        for (name, node) in &state.nodes {
            if name == own {
                machines
                    .own
                    .extend(node.internal.iter().chain(&node.external));
            } else {
                machines.internal.extend(&node.internal);
                machines.external.extend(&node.external);
            }
        }
        state.machines.insert(Arc::new(machines)).clone()
    }

    /// The zone of this node; empty if it has none.
    pub(crate) fn zone(&self) -> String {
        let node = self.state.lock().own_node.clone();
        node.map(|it| it.zone.clone()).unwrap_or_default()
    }

    /// The addresses of this node, the internal ones first.
    pub(crate) fn node_ips(&self) -> Vec<IpAddr> {
        let node = self.state.lock().own_node.clone();
        node.map(|it| [it.internal.as_slice(), it.external.as_slice()].concat())
            .unwrap_or_default()
    }

    /// Sets the endpoints of the `kubernetes` Service that get no new connections.
    pub(crate) fn exclude_api_servers(&self, excluded: BTreeSet<SocketAddr>) {
        let mut state = self.state.lock();
        state.excluded = excluded;
        state.dirty.insert(key_of(probe::SERVICE));
        self.changed.notify_one();
    }

    /// Records this node's DNS server, and tracks it for as long as the result is polled. The first sync may be polled
    /// earlier, and its rules would reject the queries to a server that it does not know.
    pub(crate) fn follow_local_dns(
        &self,
        mut server: watch::Receiver<Option<LocalDns>>,
    ) -> impl Future<Output = ()> {
        self.set_local_dns(*server.borrow_and_update());
        async move {
            while server.changed().await.is_ok() {
                self.set_local_dns(*server.borrow_and_update());
            }
            std::future::pending().await
        }
    }

    fn set_local_dns(&self, server: Option<LocalDns>) {
        let mut state = self.state.lock();
        state.local_dns = server;
        state.dirty.insert(key_of(local_dns::SERVICE));
        self.update_checks(&state);
        self.changed.notify_one();
    }

    /// Updates the targets of the probes and of the heartbeat.
    fn update_checks(&self, state: &SourceState) {
        let servers = state.ready_endpoints(probe::SERVICE);
        if *self.api_servers.borrow() != servers {
            self.api_servers.send_replace(servers);
        }
        let service = state.services.get(&key_of(probe::SERVICE));
        let cluster_ip = service.and_then(|it| it.cluster_ips.first().copied());
        let target = cluster_ip.filter(|_| !state.standby_api_servers().is_empty());
        self.api_heartbeat.send_replace(target);
        let published = state.ready_endpoints(local_dns::SERVICE);
        let has_standby = |dns: &LocalDns| published.iter().any(|it| it.ip() != dns.udp.ip());
        let target = state.local_dns.filter(has_standby);
        self.dns_heartbeat
            .send_replace(target.map(|dns| dns.cluster_ip));
    }

    fn service(&self, change: Change<Service>) {
        let mut state = self.state.lock();
        match change {
            Change::Applied(key, service) => {
                state.dirty.insert(key.clone());
                state.services.insert(key, service);
            }
            Change::Deleted(key, _) => {
                state.services.remove(&key);
                state.dirty.insert(key);
            }
            Change::Synced => {}
        }
        self.update_checks(&state);
        self.changed.notify_one();
    }

    fn slice(&self, change: Change<Slice>) {
        let mut state = self.state.lock();
        match change {
            Change::Applied(key, slice) => {
                let service = owner(&key, &slice);
                let slices = state.slices.entry(service.clone()).or_default();
                let old = slices.insert(key.name, slice.clone());
                if let Some(triggers) = &mut state.triggers
                    && old.as_ref() != Some(&slice)
                {
                    triggers.extend(slice.trigger);
                }
                state.dirty.insert(service);
            }
            Change::Deleted(key, slice) => {
                let service = owner(&key, &slice);
                if let Some(slices) = state.slices.get_mut(&service) {
                    slices.remove(&key.name);
                    if slices.is_empty() {
                        state.slices.remove(&service);
                    }
                }
                state.dirty.insert(service);
            }
            Change::Synced => {}
        }
        self.update_checks(&state);
        self.changed.notify_one();
    }

    fn node(&self, change: Change<NodeInfo>, own: &str) {
        let (key, node) = match change {
            Change::Applied(key, node) => (key, Some(node)),
            Change::Deleted(key, _) => (key, None),
            Change::Synced => return,
        };
        let mut state = self.state.lock();
        if state.nodes.get(&key.name) == node.as_ref() {
            return;
        }
        state.machines = None;
        if key.name == own {
            state.own_node.clone_from(&node);
            state.dirty.insert(key_of(probe::SERVICE));
            self.update_checks(&state);
        }
        match node {
            Some(node) => state.nodes.insert(key.name, node),
            None => state.nodes.remove(&key.name),
        };
        self.changed.notify_one();
    }
}

impl NodeInfo {
    fn of(node: Node) -> Self {
        let addresses = node.status.and_then(|it| it.addresses).unwrap_or_default();
        let of_type = |name: &str| {
            let matching = addresses.iter().filter(|it| it.type_ == name);
            matching.filter_map(|it| it.address.parse().ok()).collect()
        };
        let zone = node.metadata.labels.and_then(|mut it| it.remove(ZONE));
        Self {
            zone: zone.unwrap_or_default(),
            internal: of_type("InternalIP"),
            external: of_type("ExternalIP"),
        }
    }
}

impl SourceState {
    fn inputs(&self, key: Key) -> (Key, ServiceInputs) {
        let mut service = self.services.get(&key).cloned();
        let slices = self.slices.get(&key).into_iter();
        let mut slices: Vec<Arc<Slice>> = slices.flat_map(BTreeMap::values).cloned().collect();
        match (key.namespace.as_str(), key.name.as_str()) {
            probe::SERVICE => {
                self.drop_excluded(&mut slices);
                if let Some(service) = &mut service {
                    Arc::make_mut(service).standby_api_servers = self.standby_api_servers();
                }
            }
            local_dns::SERVICE => {
                let local = self.local_dns;
                let local = local.and_then(|dns| dns.override_service(service.as_deref()));
                service = local.map(Arc::new).or(service);
            }
            _ => {}
        }
        (key, (service, slices))
    }

    /// The other API servers, if this machine has one. Excluded ones count only if no other is left.
    fn standby_api_servers(&self) -> Vec<SocketAddr> {
        let Some(node) = &self.own_node else {
            return Vec::new();
        };
        let is_own =
            |it: &SocketAddr| node.internal.contains(&it.ip()) || node.external.contains(&it.ip());
        let mut servers = self.ready_endpoints(probe::SERVICE);
        if !servers.iter().any(is_own) {
            return Vec::new();
        }
        servers.retain(|it| !is_own(it));
        if !servers.is_subset(&self.excluded) {
            servers.retain(|it| !self.excluded.contains(it));
        }
        servers.into_iter().collect()
    }

    /// Removes the excluded API servers, unless the endpoints have changed so that none would be left.
    fn drop_excluded(&self, slices: &mut [Arc<Slice>]) {
        if self
            .ready_endpoints(probe::SERVICE)
            .is_subset(&self.excluded)
        {
            return;
        }
        for slice in slices {
            let Slice {
                ports, endpoints, ..
            } = Arc::make_mut(slice);
            endpoints.retain(|endpoint| {
                let mut addresses = ports
                    .iter()
                    .map(|it| SocketAddr::new(endpoint.address, it.2));
                !addresses.any(|address| self.excluded.contains(&address))
            });
        }
    }

    /// The ready endpoints of a Service, at its first port.
    fn ready_endpoints(&self, service: (&str, &str)) -> BTreeSet<SocketAddr> {
        let mut found = BTreeSet::new();
        let slices = self.slices.get(&key_of(service)).into_iter();
        for slice in slices.flat_map(BTreeMap::values) {
            if let Some((_, _, port)) = slice.ports.first() {
                let ready = slice.endpoints.iter().filter(|endpoint| endpoint.ready);
                found.extend(ready.map(|endpoint| SocketAddr::new(endpoint.address, *port)));
            }
        }
        found
    }
}

fn key_of((namespace, name): (&str, &str)) -> Key {
    Key {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    }
}

/// The Service of a slice. Its label is assumed not to change: controllers create a new slice instead.
fn owner(slice: &Key, content: &Slice) -> Key {
    Key {
        namespace: slice.namespace.clone(),
        name: content.service.clone(),
    }
}
