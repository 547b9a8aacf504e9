//! LoadBalancer Services on the nodes' own addresses.
//!
//! Each node's [`PortHolder`] reserves the Services' ports and reports those that a program on the host has. The
//! [`LoadBalancers`] controller writes the addresses of the other nodes to the status, and kube-proxy forwards them.

mod assign;
mod controller;
mod ports;

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ObjectReference, Service};
use kube::Resource as _;
use kube::runtime::watcher::Config;
use reconcile::informer::Key;

use crate::host_ports::LOAD_BALANCER_ANNOTATION as ANNOTATION;
pub use controller::LoadBalancers;
pub use ports::PortHolder;

const FIELD_MANAGER: &str = "pintle-load-balancer";
/// The most ports of all Services, so that a node's report fits the 256 KiB that its annotations share.
const MAX_PORTS: usize = 10_000;

/// For each port, such as `TCP/80`, why it could not be reserved; empty if it was.
type PortReport = BTreeMap<String, String>;

/// A Service of the type LoadBalancer.
#[derive(Clone, Debug, Default, PartialEq)]
struct Balancer {
    reference: ObjectReference,
    created: Option<Timestamp>,
    /// It has a class, or another controller has written its addresses.
    is_foreign: bool,
    ports: BTreeSet<String>,
    /// `externalTrafficPolicy` is `Local`.
    is_local: bool,
    requested_ip: Option<String>,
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

    fn of(service: Service) -> Self {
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
        Self {
            reference,
            created: service.metadata.creation_timestamp.map(|it| it.0),
            is_foreign: spec.load_balancer_class.is_some() || !(is_ours || ingress.is_empty()),
            ports: ports.collect(),
            is_local: spec.external_traffic_policy.as_deref() == Some("Local"),
            requested_ip: spec.load_balancer_ip.filter(|it| !it.is_empty()),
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

fn only_load_balancers(config: Config) -> Config {
    config.fields("spec.type=LoadBalancer")
}
