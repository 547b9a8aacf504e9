//! LoadBalancer Services on the nodes' own addresses, or on those of a pool.
//!
//! Each node's [`PortHolder`] reserves the Services' ports and reports those that a program on the host has. The
//! [`LoadBalancers`] controller writes the addresses of the other nodes to the status, and kube-proxy forwards them.
//! With a pool it writes floating addresses instead, and no port is reserved.

mod allocate;
mod allocator;
mod assign;
mod controller;
mod history;
pub(crate) mod placement;
mod ports;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use api::balancer;
use floating::pool::Pool;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ObjectReference, Service};
use kube::runtime::watcher::Config;
use kube::{Resource as _, ResourceExt as _};
use reconcile::informer::Key;

use crate::host_ports::LOAD_BALANCER_ANNOTATION as ANNOTATION;
pub use controller::LoadBalancers;
pub use ports::PortHolder;

const FIELD_MANAGER: &str = "pintle-load-balancer";
/// Marks the Services in `kube-system` whose addresses the gateway's sockets serve.
const GATEWAY_LABEL: &str = "pintle.io/gateway-address";
/// Requests addresses of the pool, separated by commas.
const IPS_ANNOTATION: &str = "pintle.io/load-balancer-ips";
/// The most ports of all Services, so that a node's report fits the 256 KiB that its annotations share.
const MAX_PORTS: usize = 10_000;

/// For each port, such as `TCP/80`, why it could not be reserved; empty if it was.
type PortReport = BTreeMap<String, String>;

/// A Service of the type LoadBalancer.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Balancer {
    pub(crate) reference: ObjectReference,
    created: Option<Timestamp>,
    /// It has a class, or another controller has written its addresses.
    pub(crate) is_foreign: bool,
    pub(crate) is_gateway: bool,
    pub(crate) source_ranges: Vec<String>,
    pub(crate) ports: BTreeSet<String>,
    /// `externalTrafficPolicy` is `Local`.
    pub(crate) is_local: bool,
    requested_ip: Option<String>,
    /// Those of [`IPS_ANNOTATION`].
    requested_ips: Vec<String>,
    /// The annotation by which it asks another load balancer for addresses, and those. Its own request goes first.
    foreign_request: Option<(&'static str, Vec<String>)>,
    sharing_key: Option<String>,
    /// It wants no public address.
    is_internal: bool,
    /// The annotation by which it keeps clients out in a way that is not supported.
    restriction: Option<String>,
    selector: BTreeMap<String, String>,
    /// `ipFamilies`, the primary first.
    families: Vec<String>,
    addresses: Vec<String>,
}

impl Balancer {
    /// The position of an address's family among those of the Service.
    fn rank(&self, address: &str) -> Option<usize> {
        let position = self
            .families
            .iter()
            .position(|it| it == crate::nodes::family(address));
        position.or(self.families.is_empty().then_some(0))
    }

    /// The addresses in its status.
    pub(crate) fn ips(&self) -> impl Iterator<Item = IpAddr> {
        self.addresses.iter().filter_map(|it| it.parse().ok())
    }

    /// Whether it is served from the pool and not by the nodes' addresses, one of which `loadBalancerIP` may name.
    fn uses(&self, pool: &Pool) -> bool {
        if self.is_gateway || (!self.requested_ips.is_empty() && !pool.is_empty()) {
            return true;
        }
        match self.requested_ip.as_ref().and_then(|it| it.parse().ok()) {
            Some(address) => pool.contains(address),
            None => self
                .pool_families()
                .into_iter()
                .any(|it| pool.has_family(it)),
        }
    }

    /// For each family that it can be served in, whether that is IPv6. The gateway listens on both in any cluster.
    fn pool_families(&self) -> Vec<bool> {
        let mut families: Vec<bool> = self.families.iter().map(|it| it == "IPv6").collect();
        if self.is_gateway && families.len() == 1 {
            families.push(!families[0]);
        }
        families
    }

    /// The addresses that it asks the pool for.
    fn requests(&self) -> Vec<&String> {
        let field = self
            .requested_ip
            .iter()
            .filter(|it| !self.requested_ips.contains(it));
        let foreign = self.foreign_request.iter().flat_map(|it| &it.1);
        self.requested_ips
            .iter()
            .chain(field)
            .chain(foreign)
            .collect()
    }

    /// Whether an address is as private as the Service has asked for.
    fn admits(&self, address: &str) -> bool {
        !self.is_internal || is_private(address)
    }

    fn has_same_pods(&self, other: &Self) -> bool {
        !self.selector.is_empty()
            && self.selector == other.selector
            && self.reference.namespace == other.reference.namespace
    }

    /// Whether the two get one address without asking for it: by a key, or as the TCP and UDP halves of one server.
    fn belongs_with(&self, other: &Self) -> bool {
        let number = |port: &String| port.rsplit('/').next().map(str::to_owned);
        let numbers = |it: &Self| BTreeSet::from_iter(it.ports.iter().filter_map(number));
        (self.sharing_key.is_some() && self.sharing_key == other.sharing_key)
            || (self.has_same_pods(other) && !numbers(self).is_disjoint(&numbers(other)))
    }

    pub(crate) fn of(service: Service) -> Self {
        let is_gateway = service.metadata.namespace.as_deref() == Some("kube-system")
            && service.labels().contains_key(GATEWAY_LABEL);
        let listed = |key: &str| {
            let listed = service.annotations().get(key).map_or("", String::as_str);
            let listed = listed.split(',').map(str::trim).filter(|it| !it.is_empty());
            Vec::from_iter(listed.map(str::to_owned))
        };
        let [requested_ips, annotated_ranges] =
            [IPS_ANNOTATION, balancer::SOURCE_RANGES].map(listed);
        let mut foreign_requests = balancer::ADDRESSES.iter().map(|key| (*key, listed(key)));
        let foreign_request = foreign_requests.find(|it| !it.1.is_empty());
        let mut keys = balancer::SHARING_KEYS
            .iter()
            .filter_map(|key| service.annotations().get(*key));
        let sharing_key = keys.find(|it| !it.is_empty()).cloned();
        let find = |asks: fn(&str, &str) -> bool| {
            service
                .annotations()
                .iter()
                .find(|it| asks(it.0, it.1))
                .map(|it| it.0.clone())
        };
        let (is_internal, restriction) = (
            find(balancer::is_internal).is_some(),
            find(balancer::closes_service),
        );
        let reference = service.object_ref(&());
        let spec = service.spec.unwrap_or_default();
        let ingress = service.status.and_then(|it| it.load_balancer?.ingress);
        let ingress = ingress.unwrap_or_default();
        let mut managers = service.metadata.managed_fields.iter().flatten();
        let is_ours = managers.any(|entry| {
            let fields = entry.fields_v1.as_ref();
            entry.manager.as_deref() == Some(FIELD_MANAGER)
                && fields
                    .is_some_and(|it| it.0.pointer("/f:status/f:loadBalancer/f:ingress").is_some())
        });
        let ports = spec.ports.iter().flatten();
        let ports =
            ports.map(|it| format!("{}/{}", it.protocol.as_deref().unwrap_or("TCP"), it.port));
        let requested_ip = spec.load_balancer_ip.filter(|it| !it.is_empty());
        Self {
            foreign_request: foreign_request
                .filter(|_| requested_ips.is_empty() && requested_ip.is_none()),
            sharing_key,
            is_internal,
            restriction,
            selector: spec.selector.unwrap_or_default(),
            reference,
            created: service.metadata.creation_timestamp.map(|it| it.0),
            is_foreign: spec.load_balancer_class.is_some() || !(is_ours || ingress.is_empty()),
            is_gateway,
            source_ranges: spec
                .load_balancer_source_ranges
                .filter(|it| !it.is_empty())
                .unwrap_or(annotated_ranges),
            requested_ips,
            ports: ports.collect(),
            is_local: spec.external_traffic_policy.as_deref() == Some("Local"),
            requested_ip,
            families: spec.ip_families.unwrap_or_default(),
            addresses: ingress.into_iter().filter_map(|it| it.ip).collect(),
        }
    }
}

/// The Services whose ports exceed [`MAX_PORTS`]. Those with the fewest come first, so a large one displaces no other.
fn over_limit<'a>(services: &[(&'a Key, &'a Balancer)]) -> BTreeSet<&'a Key> {
    let mut services = services.to_vec();
    services.sort_by_key(|(key, it)| (it.ports.len(), it.created, *key));
    let mut ports = BTreeSet::new();
    services.retain(|(_, service)| {
        let new = service.ports.iter().filter(|it| !ports.contains(it));
        let is_over = ports.len() + new.count() > MAX_PORTS;
        ports.extend(service.ports.iter().filter(|_| !is_over));
        is_over
    });
    services.into_iter().map(|it| it.0).collect()
}

/// Whether an address is unreachable from the internet, as also those of carrier-grade NAT (RFC 6598) are.
fn is_private(address: &str) -> bool {
    match address.parse() {
        Ok(IpAddr::V4(it)) => {
            it.is_private() || it.is_link_local() || matches!(it.octets(), [100, 64..=127, ..])
        }
        Ok(IpAddr::V6(it)) => it.is_unique_local(),
        Err(_) => true,
    }
}

pub(crate) fn only_load_balancers(config: Config) -> Config {
    config.fields("spec.type=LoadBalancer")
}
