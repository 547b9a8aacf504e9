//! Topology-aware routing: zone hints for Services with the annotation `topology-mode: Auto`.
//!
//! A zone is expected to send traffic in proportion to its nodes' CPU. An endpoint serves its own zone, unless another
//! would be overloaded without it. If that cannot be avoided there are no hints, and all nodes use all endpoints.

use std::collections::BTreeMap;

use api::quantity::Quantity;
use k8s_openapi::api::core::v1::{Node, Service};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointHints, ForZone};
use kube::ResourceExt as _;

use super::endpoint::ZONE;
use super::pack::Wanted;

/// The first takes precedence.
const ANNOTATIONS: [&str; 2] = [
    "service.kubernetes.io/topology-aware-hints",
    "service.kubernetes.io/topology-mode",
];
/// The most that an endpoint may get of its even share of the traffic.
const MAX_LOAD_PERCENT: u128 = 120;

/// What a node adds to the traffic of its zone.
#[derive(PartialEq)]
pub(super) struct Weight {
    zone: Option<String>,
    millicores: Option<u64>,
}

impl Weight {
    /// `None` for a node that runs no applications. Kubernetes uses the control plane's label, but servers run pods.
    pub(super) fn of(node: &Node) -> Option<Self> {
        let status = node.status.as_ref()?;
        let is_ready = status
            .conditions
            .iter()
            .flatten()
            .any(|it| it.type_ == "Ready" && it.status == "True");
        let mut taints = node.spec.iter().flat_map(|it| it.taints.iter().flatten());
        let cpu = status
            .allocatable
            .as_ref()
            .and_then(|it| Quantity::parse(&it.get("cpu")?.0).ok());
        (is_ready && !taints.any(|it| it.key == "node-role.kubernetes.io/control-plane")).then(
            || Self {
                zone: node.labels().get(ZONE).cloned().filter(|it| !it.is_empty()),
                millicores: cpu
                    .and_then(|it| it.milli_value().try_into().ok())
                    .filter(|it| *it > 0),
            },
        )
    }
}

/// The sums of the nodes' weights.
#[derive(Default)]
pub(super) struct Zones {
    millicores: BTreeMap<String, u128>,
    /// The nodes without a zone or without CPU, each of which rules out all hints.
    incomplete_nodes: usize,
}

impl Zones {
    /// Records that a node has another weight. `None` stands for none.
    pub(super) fn replace(&mut self, old: Option<Weight>, new: Option<Weight>) {
        match new.map(|it| it.zone.zip(it.millicores)) {
            Some(Some((zone, cpu))) => *self.millicores.entry(zone).or_default() += u128::from(cpu),
            Some(None) => self.incomplete_nodes += 1,
            None => {}
        }
        match old.map(|it| it.zone.zip(it.millicores)) {
            Some(Some((zone, cpu))) => *self.millicores.entry(zone).or_default() -= u128::from(cpu),
            Some(None) => self.incomplete_nodes -= 1,
            None => {}
        }
        self.millicores.retain(|_, sum| *sum > 0);
    }
}

pub(super) fn is_enabled(service: &Service) -> bool {
    let mode = ANNOTATIONS
        .iter()
        .find_map(|it| service.annotations().get(*it));
    mode.is_some_and(|it| it == "Auto" || it == "auto")
}

/// Replaces the hints of the ready endpoints.
pub(super) fn add_hints(wanted: &mut [Wanted], cluster: &Zones) {
    let is_ready = |endpoint: &&mut Endpoint| {
        endpoint
            .conditions
            .as_ref()
            .is_some_and(|it| it.ready == Some(true))
    };
    let mut ready = Vec::from_iter(
        wanted
            .iter_mut()
            .flat_map(|it| &mut it.endpoints)
            .filter(is_ready),
    );
    // The same endpoints are lent in every reconcile.
    ready.sort_by(|one, other| one.addresses.cmp(&other.addresses));
    let zones: Option<Vec<String>> = ready.iter().map(|it| it.zone.clone()).collect();
    let assigned = zones.and_then(|zones| assign(zones, cluster));
    let mut assigned = assigned.into_iter().flatten();
    for endpoint in ready {
        endpoint.hints = assigned.next().map(|name| EndpointHints {
            for_zones: Some(vec![ForZone { name }]),
            for_nodes: None,
        });
    }
}

/// The zone that each endpoint serves, given the one that it is in.
fn assign(mut endpoints: Vec<String>, cluster: &Zones) -> Option<Vec<String>> {
    let cpu = &cluster.millicores;
    if cluster.incomplete_nodes > 0 || cpu.len() < 2 {
        return None;
    }
    let (total, count) = (
        cpu.values().sum::<u128>(),
        u128::try_from(endpoints.len()).ok()?,
    );
    let minimum = |share: u128| (count * share * 100).div_ceil(total * MAX_LOAD_PERCENT);
    let mut lacking = BTreeMap::from_iter(
        cpu.iter()
            .map(|(zone, share)| (zone.clone(), minimum(*share))),
    );
    let mut spare = Vec::new();
    for zone in &mut endpoints {
        match lacking.get_mut(zone).filter(|it| **it > 0) {
            Some(number) => *number -= 1,
            None => spare.push(zone),
        }
    }
    for (zone, number) in lacking {
        for _ in 0..number {
            spare.pop()?.clone_from(&zone);
        }
    }
    Some(endpoints)
}

#[test]
fn endpoints_are_lent_to_zones_that_would_be_overloaded() {
    for (nodes, endpoints, expected) in [
        ("abc", "abc", Some("abc")),
        ("ab", "aaab", Some("aabb")),
        ("aaab", "abbb", Some("abaa")),
        ("ab", "aab", None),
        ("aa", "aa", None),
    ] {
        let weight = |zone: Option<char>| Weight {
            zone: zone.map(String::from),
            millicores: Some(1000),
        };
        let mut zones = Zones::default();
        for zone in nodes.chars() {
            zones.replace(None, Some(weight(None)));
            zones.replace(Some(weight(None)), Some(weight(Some('z'))));
            zones.replace(Some(weight(Some('z'))), Some(weight(Some(zone))));
        }
        let assigned = assign(endpoints.chars().map(String::from).collect(), &zones);
        assert_eq!(
            assigned.map(|it| it.concat()).as_deref(),
            expected,
            "{nodes} {endpoints}"
        );
    }
}
