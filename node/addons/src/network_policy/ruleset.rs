//! Resolves the selectors of policies to addresses and ports, for the pods of one node.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use nftables::{Prefix, TCP, UDP};
use reconcile::informer::Key;

use super::model::{Labels, Peer, PodInfo, Policy, PolicyRule, Port, selects};

pub(super) const DNS_PORT: u16 = 53;

/// What the node enforces.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Ruleset {
    pub(super) ingress: Vec<Resolved>,
    pub(super) egress: Vec<Resolved>,
}

/// One direction of a policy that selects pods of this node.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Resolved {
    pub(super) policy: Key,
    /// The addresses of those pods.
    pub(super) isolated: BTreeSet<IpAddr>,
    pub(super) allowed: Vec<Allowed>,
}

/// The traffic of one rule.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Allowed {
    /// Sorted, disjoint ranges; `None` for all addresses.
    pub(super) peers: Option<Vec<Range>>,
    /// Protocol, first and last port; `None` for all traffic.
    pub(super) ports: Option<Vec<(u8, u16, u16)>>,
    /// Destination, protocol and number of the named ports.
    pub(super) named: BTreeSet<(IpAddr, u8, u16)>,
    /// The protocols by which the DNS Service may be reached, with its cluster IP.
    pub(super) dns: Vec<(IpAddr, u8)>,
}

/// Whether the addresses are IPv6, the first and the last.
pub(super) type Range = (bool, u128, u128);

impl Ruleset {
    pub(super) fn is_empty(&self) -> bool {
        self.ingress.is_empty() && self.egress.is_empty()
    }

    /// Whether an address of this family is isolated.
    pub(super) fn isolates(&self, ipv6: bool) -> bool {
        let all = self.ingress.iter().chain(&self.egress);
        all.flat_map(|it| &it.isolated)
            .any(|ip| ip.is_ipv6() == ipv6)
    }
}

/// What selectors are matched against.
pub(super) struct Cluster<'a> {
    pub(super) pods: Vec<Arc<PodInfo>>,
    pub(super) namespaces: BTreeMap<String, Arc<Labels>>,
    pub(super) node: &'a str,
    pub(super) dns: IpAddr,
}

impl Cluster<'_> {
    pub(super) fn ruleset(&self, policies: &[(Key, Arc<Policy>)]) -> Ruleset {
        let pods = self.pods.iter().map(Arc::as_ref);
        let local: Vec<&PodInfo> = pods.filter(|it| it.node == self.node).collect();
        let mut ruleset = Ruleset::default();
        for (key, policy) in policies {
            let mut selected = local.clone();
            selected
                .retain(|pod| pod.namespace == key.namespace && selects(&policy.pods, &pod.labels));
            let isolated: BTreeSet<IpAddr> =
                selected.iter().flat_map(|it| it.ips.clone()).collect();
            if isolated.is_empty() {
                continue;
            }
            let resolve = |rules: &Vec<PolicyRule>, targets: Option<&[&PodInfo]>| Resolved {
                policy: key.clone(),
                isolated: isolated.clone(),
                allowed: rules
                    .iter()
                    .map(|it| self.allowed(&key.namespace, it, targets))
                    .collect(),
            };
            let ingress = policy.ingress.iter();
            ruleset
                .ingress
                .extend(ingress.map(|it| resolve(it, Some(&selected))));
            ruleset
                .egress
                .extend(policy.egress.iter().map(|it| resolve(it, None)));
        }
        ruleset
    }

    /// Named ports are those of the destination: of `targets` for ingress, and of the peers for egress.
    fn allowed(&self, namespace: &str, rule: &PolicyRule, targets: Option<&[&PodInfo]>) -> Allowed {
        let pods = self.pods.iter().map(Arc::as_ref);
        let mut allowed = Allowed::default();
        if let Some(peers) = &rule.peers {
            let mut ranges = Vec::new();
            for peer in peers {
                if let Peer::Block { cidr, except } = peer {
                    ranges.extend(subtract(range(cidr), except));
                    continue;
                }
                let matching = pods
                    .clone()
                    .filter(|pod| self.is_peer(namespace, peer, pod));
                let ips = matching.flat_map(|pod| &pod.ips);
                ranges.extend(ips.map(|ip| (ip.is_ipv6(), number(*ip), number(*ip))));
            }
            allowed.peers = Some(merge(ranges));
        }
        allowed.ports = rule.ports.as_ref().map(|_| Vec::new());
        for port in rule.ports.iter().flatten() {
            match port {
                &Port::Range(protocol, first, last) => {
                    allowed
                        .ports
                        .get_or_insert_default()
                        .push((protocol, first, last));
                }
                Port::Named(protocol, name) => {
                    let destinations =
                        targets.map_or_else(|| pods.clone().collect(), <[_]>::to_vec);
                    for pod in destinations {
                        let ports = pod
                            .ports
                            .iter()
                            .filter(|it| it.0 == *name && it.1 == *protocol);
                        let pairs = ports.flat_map(|it| pod.ips.iter().map(|ip| (*ip, it.1, it.2)));
                        allowed.named.extend(pairs);
                    }
                }
            }
        }
        if targets.is_none() {
            allowed.dns = self.dns_protocols(namespace, rule);
        }
        allowed
    }

    fn is_peer(&self, namespace: &str, peer: &Peer, pod: &PodInfo) -> bool {
        match peer {
            Peer::Block { cidr, except } => {
                let is_inside = |ip: &IpAddr| !except.iter().any(|it| it.contains(*ip));
                pod.ips.iter().any(|ip| cidr.contains(*ip) && is_inside(ip))
            }
            Peer::Pods { namespaces, pods } => {
                let in_namespace = match namespaces {
                    None => pod.namespace == namespace,
                    Some(selector) => {
                        let labels = self.namespaces.get(&pod.namespace);
                        labels.is_some_and(|labels| selects(selector, labels))
                    }
                };
                in_namespace && selects(pods, &pod.labels)
            }
        }
    }

    /// The built-in DNS server is not a pod. Policies are written for CoreDNS, so it matches as that pod would.
    fn dns_protocols(&self, namespace: &str, rule: &PolicyRule) -> Vec<(IpAddr, u8)> {
        let server = PodInfo {
            namespace: "kube-system".to_owned(),
            labels: [("k8s-app".to_owned(), "kube-dns".to_owned())].into(),
            ips: vec![self.dns],
            ..PodInfo::default()
        };
        let is_peer =
            |peers: &Vec<Peer>| peers.iter().any(|it| self.is_peer(namespace, it, &server));
        if !rule.peers.as_ref().is_none_or(is_peer) {
            return Vec::new();
        }
        let is_allowed = |&(protocol, name): &(u8, &str)| {
            let matches = |port: &Port| match port {
                Port::Range(of, first, last) => {
                    *of == protocol && (*first..=*last).contains(&DNS_PORT)
                }
                Port::Named(of, named) => *of == protocol && named == name,
            };
            rule.ports
                .as_ref()
                .is_none_or(|ports| ports.iter().any(matches))
        };
        let ports = [(UDP, "dns"), (TCP, "dns-tcp")].into_iter();
        ports
            .filter(is_allowed)
            .map(|it| (self.dns, it.0))
            .collect()
    }
}

fn number(ip: IpAddr) -> u128 {
    match ip {
        IpAddr::V4(ip) => ip.to_bits().into(),
        IpAddr::V6(ip) => ip.to_bits(),
    }
}

fn range(cidr: &Prefix) -> Range {
    let host_bits = if cidr.is_ipv6() { 128 } else { 32 } - u32::from(cidr.length());
    let first = number(cidr.address());
    let mask = u128::MAX.checked_shr(128 - host_bits).unwrap_or(0);
    (cidr.is_ipv6(), first, first | mask)
}

fn subtract((ipv6, first, last): Range, except: &[Prefix]) -> Vec<Range> {
    let holes = except.iter().map(range);
    let holes = holes.filter(|it| it.0 == ipv6 && it.2 >= first && it.1 <= last);
    let (mut kept, mut next) = (Vec::new(), Some(first));
    for (_, start, end) in merge(holes.collect()) {
        kept.extend(
            next.filter(|next| *next < start)
                .map(|next| (ipv6, next, start - 1)),
        );
        next = end.checked_add(1);
    }
    kept.extend(
        next.filter(|next| *next <= last)
            .map(|next| (ipv6, next, last)),
    );
    kept
}

/// The kernel refuses overlapping ranges.
fn merge(mut ranges: Vec<Range>) -> Vec<Range> {
    ranges.sort_unstable();
    ranges.dedup_by(|next, kept| {
        let touches = next.0 == kept.0 && next.1 <= kept.2.saturating_add(1);
        if touches {
            kept.2 = kept.2.max(next.2);
        }
        touches
    });
    ranges
}
