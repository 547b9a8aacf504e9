//! Keeps the external addresses of Services off the ports that the cluster's machines use themselves.
//!
//! Any writer of a Service chooses its `externalIPs`, and their rules apply before any socket sees a packet. Only a
//! node knows what listens on it, so each decides for its own addresses, and leaves those of other nodes to them. By the
//! same rule it adds its further addresses, such as a VPN's, to the built-in load balancers.

mod host;
mod owners;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use k8s_openapi::api::core::v1::ObjectReference;
use nftables::{Prefix, TCP, UDP};
use reconcile::FailureLog;
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;

use crate::routes::VXLAN_PORT;
use crate::service::{Port, Service};
use crate::source::{Machines, ServiceInputs, Source};
use host::Host;
pub use owners::HostPortSource;
use owners::{Owners, PortId};

/// What the `externalIPs` and load balancer addresses of Services may not take, beside the ports that programs on the
/// node listen on.
#[derive(Clone, Default)]
pub struct Reserved {
    ports: Vec<u16>,
    networks: Vec<Prefix>,
    host_ports: Option<HostPortSource>,
}

impl Reserved {
    /// `ports` are Pintle's TCP ports, which it may not have opened yet. `networks` are the Service and pod CIDRs.
    #[must_use]
    pub fn new(ports: Vec<u16>, networks: Vec<Prefix>) -> Self {
        Self {
            ports,
            networks,
            host_ports: None,
        }
    }

    /// Also reserves the host ports that pods had before a Service, from node ports too.
    #[must_use]
    pub fn with_host_ports(mut self, source: HostPortSource) -> Self {
        self.host_ports = Some(source);
        self
    }
}

/// An address, protocol and port of a Service that gets no rule here, with the cause if users need to know it.
type Exclusions = BTreeMap<(IpAddr, u8, u16), Option<Cause>>;

/// What this node makes of a Service's external addresses.
#[derive(Default, PartialEq, Eq)]
struct Decision {
    /// Further load balancer addresses.
    aliases: Vec<IpAddr>,
    exclusions: Exclusions,
    /// The node ports that pods had first.
    lost: BTreeSet<PortId>,
    /// The ports that pods have asked for later.
    contested: BTreeSet<PortId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Cause {
    #[error("the port is reserved for Pintle")]
    Reserved,
    #[error("a program on the node listens there")]
    InUse,
    #[error("a pod had it first, as its host port")]
    HostPort,
    #[error("the address is in the Service or pod CIDR")]
    ClusterNetwork,
}

/// The Services with external addresses or node ports, and what is withheld from them.
pub(crate) struct Guard {
    reserved: Reserved,
    node: String,
    events: Recorder,
    failures: FailureLog,
    host: Host,
    owners: Owners,
    machines: Arc<Machines>,
    exposed: BTreeMap<Key, (Arc<Service>, Decision)>,
    /// Limits the aliases, as it does node ports.
    node_ports_at: Vec<Prefix>,
}

impl Guard {
    pub(crate) fn new(reserved: Reserved, proxy: &crate::Proxy, client: &kube::Client) -> Self {
        let node = &proxy.node;
        Self {
            node_ports_at: proxy.node_ports_at.clone(),
            reserved,
            node: node.to_owned(),
            events: Recorder::on_node(client, "kube-proxy", node),
            failures: FailureLog::default(),
            host: Host::default(),
            owners: Owners::default(),
            machines: Arc::default(),
            exposed: BTreeMap::new(),
        }
    }

    /// Marks the exclusions in the `changed` Services, and adds the Services whose exclusions have changed. `is_all` if
    /// there are no others, and `is_due` to read the host's sockets even if nothing has changed.
    pub(crate) async fn restrict(
        &mut self,
        source: &Source,
        changed: &mut BTreeMap<Key, ServiceInputs>,
        is_all: bool,
        is_due: bool,
    ) {
        let is_stale = self.track(changed, is_all) || is_due;
        if self.exposed.is_empty() {
            if is_all || self.owners.has_services() {
                self.refresh_owners().await;
            }
            return;
        }
        if is_stale {
            let read = self.host.refresh().await;
            let action = "list the addresses and sockets of node";
            self.failures.track(action, &self.node, &read);
        }
        let machines = source.machines(&self.node);
        if is_stale || !Arc::ptr_eq(&machines, &self.machines) {
            self.machines = machines;
            self.refresh_owners().await;
            let allowed = crate::node_ports::resolve(&self.node_ports_at, &source.node_ips());
            for key in self.review(&allowed) {
                // Not the source's Service, which may be newer than the one that was reviewed.
                let service = Some(self.exposed[&key].0.clone());
                let slices = source.slices_of(&key);
                changed.entry(key).or_insert((service, slices));
            }
        }
        for (key, (service, _)) in changed {
            let decision = self.exposed.get(key).map(|it| &it.1);
            if let Some((service, decision)) = service
                .as_mut()
                .zip(decision.filter(|it| **it != Decision::default()))
            {
                let service = Arc::make_mut(service);
                service.excluded = decision.exclusions.keys().copied().collect();
                service.balancer_ips.extend(&decision.aliases);
                service.contested.clone_from(&decision.contested);
                for port in &mut service.ports {
                    port.node_port
                        .take_if(|it| decision.lost.contains(&(port.protocol, *it)));
                }
            }
        }
    }

    async fn refresh_owners(&mut self) {
        let Some(source) = &self.reserved.host_ports else {
            return;
        };
        let services = self.exposed.values();
        let wanted = services.flat_map(|it| ports_on_node(&it.0, &self.machines, &self.host));
        let wanted = wanted.collect();
        let recorded = self.owners.refresh(source, &wanted).await;
        self.failures.track(
            "record the owners of the ports of node",
            &self.node,
            &recorded,
        );
    }

    /// Returns whether an exposed Service is new or different.
    fn track(&mut self, changed: &BTreeMap<Key, ServiceInputs>, is_all: bool) -> bool {
        if is_all {
            self.exposed.retain(|key, _| changed.contains_key(key));
        }
        let mut has_news = false;
        for (key, (service, _)) in changed {
            let old = self.exposed.remove(key);
            if let Some(service) = service.as_ref().filter(|it| it.is_exposed()) {
                has_news |= old.as_ref().is_none_or(|it| it.0 != *service);
                let old = old.filter(|it| it.0.uid == service.uid);
                let decision = old.map(|it| it.1).unwrap_or_default();
                self.exposed
                    .insert(key.clone(), (service.clone(), decision));
            }
        }
        has_news
    }

    /// Updates all decisions, and returns the Services that have other ones than before.
    fn review(&mut self, allowed: &[Prefix]) -> Vec<Key> {
        let view = View {
            reserved: &self.reserved,
            machines: &self.machines,
            host: &self.host,
            owners: &self.owners,
        };
        let services = self.exposed.values().map(|it| &*it.0);
        let (spare, mut affected) = (view.spare_addresses(services, allowed), Vec::new());
        for (key, (service, known)) in &mut self.exposed {
            let decision = view.decide(service, &spare);
            if decision == *known {
                continue;
            }
            for (reason, message) in decision.events(&self.node) {
                let object = ObjectReference {
                    api_version: Some("v1".to_owned()),
                    kind: Some("Service".to_owned()),
                    namespace: Some(key.namespace.clone()),
                    name: Some(key.name.clone()),
                    uid: service.uid.clone(),
                    ..ObjectReference::default()
                };
                self.events
                    .record_ref(object, EventType::Warning, reason, message);
            }
            *known = decision;
            affected.push(key.clone());
        }
        affected
    }
}

/// The origin of a Service's address.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    ExternalIps,
    /// The add-on, which holds a socket on the node's address for each port.
    BuiltInBalancer,
    OtherBalancer,
}

/// The inputs of the decision.
struct View<'a> {
    reserved: &'a Reserved,
    machines: &'a Machines,
    host: &'a Host,
    owners: &'a Owners,
}

impl View<'_> {
    /// The host's addresses that built-in load balancers may add. One that a Service names is that Service's.
    fn spare_addresses<'a>(
        &self,
        services: impl Iterator<Item = &'a Service>,
        allowed: &[Prefix],
    ) -> BTreeSet<IpAddr> {
        let mut spare = self.host.addresses.clone();
        spare.retain(|ip| {
            let is_in = |networks: &[Prefix]| networks.iter().any(|it| it.contains(*ip));
            !crate::netlink::is_link_local(*ip)
                && !ip.is_loopback()
                && !is_in(&self.reserved.networks)
                && (allowed.is_empty() || is_in(allowed))
        });
        for ip in services.flat_map(|it| it.external_ips.iter().chain(&it.balancer_ips)) {
            spare.remove(ip);
        }
        spare
    }

    fn decide(&self, service: &Service, spare: &BTreeSet<IpAddr>) -> Decision {
        let mut exclusions = self.exclusions(service);
        let is_here = service
            .balancer_ips
            .iter()
            .any(|ip| self.machines.own.contains(ip));
        let has_aliases = is_here && service.has_built_in_balancer && !service.requests_balancer_ip;
        let is_served = |ip: &IpAddr| {
            service
                .cluster_ips
                .iter()
                .any(|it| it.is_ipv6() == ip.is_ipv6())
        };
        let aliases = Vec::from_iter(
            spare
                .iter()
                .copied()
                .filter(|ip| has_aliases && is_served(ip)),
        );
        for &ip in &aliases {
            // The add-on holds sockets only at the node's own address.
            let origin = match self.machines.own.contains(&ip) {
                true => Origin::BuiltInBalancer,
                false => Origin::ExternalIps,
            };
            let taken = service
                .ports
                .iter()
                .filter(|port| self.exclusion(ip, port, origin).is_some());
            exclusions.extend(taken.map(|port| ((ip, port.protocol, port.port), None)));
        }
        let wanted = ports_on_node(service, self.machines, self.host);
        Decision {
            aliases,
            exclusions,
            lost: node_ports(service)
                .filter(|it| self.owners.is_a_pods(*it))
                .collect(),
            contested: wanted
                .into_iter()
                .filter(|it| self.owners.is_contested(*it))
                .collect(),
        }
    }

    fn exclusions(&self, service: &Service) -> Exclusions {
        let balancer = match service.has_built_in_balancer {
            true => Origin::BuiltInBalancer,
            false => Origin::OtherBalancer,
        };
        let mut origins = BTreeMap::new();
        origins.extend(
            service
                .external_ips
                .iter()
                .map(|ip| (*ip, Origin::ExternalIps)),
        );
        // The add-on has reserved the ports, whichever field names the address.
        for ip in &service.balancer_ips {
            if balancer == Origin::BuiltInBalancer || !origins.contains_key(ip) {
                origins.insert(*ip, balancer);
            }
        }
        let mut exclusions = Exclusions::new();
        for (ip, origin) in origins {
            for port in &service.ports {
                let exclusion = self.exclusion(ip, port, origin);
                exclusions.extend(exclusion.map(|it| ((ip, port.protocol, port.port), it)));
            }
        }
        exclusions
    }

    fn exclusion(&self, ip: IpAddr, port: &Port, origin: Origin) -> Option<Option<Cause>> {
        let (machines, address) = (self.machines, SocketAddr::new(ip, port.port));
        let is_external_ip = origin == Origin::ExternalIps;
        let is_reserved = match port.protocol {
            TCP => {
                self.reserved.ports.contains(&port.port) || machines.api_servers.contains(&address)
            }
            UDP => port.port == VXLAN_PORT || Some(port.port) == self.host.wireguard_port,
            _ => false,
        };
        // A load balancer such as kube-vip puts its own address on an interface, and all its ports are the Service's.
        let is_on_interface = is_external_ip && self.host.addresses.contains(&ip);
        if machines.own.contains(&ip) || ip.is_loopback() || is_on_interface {
            let is_in_use = match origin {
                Origin::BuiltInBalancer => self.host.listens_everywhere(port.protocol, port.port),
                _ => self.host.listens_at(port.protocol, address),
            };
            let is_a_pods = self.owners.is_a_pods_at(port.protocol, address);
            let cause = is_reserved.then_some(Cause::Reserved);
            let cause = cause.or(is_in_use.then_some(Cause::InUse));
            return cause.or(is_a_pods.then_some(Cause::HostPort)).map(Some);
        }
        if machines.internal.contains(&ip) {
            return (is_reserved || origin != Origin::BuiltInBalancer).then_some(None);
        }
        // After the nodes, whose own network may overlap the Service CIDR.
        if is_external_ip && self.reserved.networks.iter().any(|it| it.contains(ip)) {
            return Some(Some(Cause::ClusterNetwork));
        }
        let is_server = || machines.api_servers.iter().any(|it| it.ip() == ip);
        (is_reserved && (machines.external.contains(&ip) || is_server()))
            .then_some(Some(Cause::Reserved))
    }
}

impl Decision {
    /// The reasons and messages of its Events.
    fn events(&self, node: &str) -> impl Iterator<Item = (&'static str, String)> {
        let lost = self.lost.first().map(|port| {
            let (port, cause) = (port_name(*port), Cause::HostPort);
            format!("Node {node} does not forward the node port {port}: {cause}")
        });
        let contested = self.contested.first().map(|port| {
            let port = port_name(*port);
            format!(
                "A pod on node {node} does not get its host port {port}: this Service had it first"
            )
        });
        let unavailable = describe(&self.exclusions, node).into_iter().chain(lost);
        let unavailable = unavailable.map(|it| ("PortUnavailable", it));
        unavailable.chain(contested.map(|it| ("HostPortUnavailable", it)))
    }
}

fn node_ports(service: &Service) -> impl Iterator<Item = PortId> {
    let ports = service.ports.iter();
    ports.filter_map(|it| Some((it.protocol, it.node_port?)))
}

/// The ports that a Service asks for at the node's own addresses.
fn ports_on_node(service: &Service, machines: &Machines, host: &Host) -> Vec<PortId> {
    let mut ips = service.external_ips.iter().chain(&service.balancer_ips);
    let is_here = ips.any(|ip| machines.own.contains(ip))
        || service
            .external_ips
            .iter()
            .any(|ip| host.addresses.contains(ip));
    let ports = service.ports.iter().filter(|_| is_here);
    ports
        .map(|it| (it.protocol, it.port))
        .chain(node_ports(service))
        .collect()
}

fn port_name((protocol, port): PortId) -> String {
    match protocol {
        TCP => format!("TCP/{port}"),
        UDP => format!("UDP/{port}"),
        _ => format!("SCTP/{port}"),
    }
}

/// The message of the Event about external addresses.
fn describe(exclusions: &Exclusions, node: &str) -> Option<String> {
    let mut causes = exclusions
        .iter()
        .filter_map(|(key, it)| Some((*key, (*it)?)));
    let ((ip, protocol, port), cause) = causes.next()?;
    let port = port_name((protocol, port));
    let more = match causes.count() {
        0 => String::new(),
        count => format!(" (and {count} more)"),
    };
    Some(format!(
        "Node {node} does not forward port {port} of {ip}: {cause}{more}"
    ))
}
