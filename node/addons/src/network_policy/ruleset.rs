//! Resolves the selectors of policies to addresses and ports, for the pods of one node.
//!
//! Peers on this node are matched here, since it knows their addresses first. The others come from address groups.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use nftables::{Prefix, TCP, UDP};
use reconcile::informer::Key;

use super::budget::{Budget, CHARGED_CANDIDATES, CHARGED_RANGES, Limit};
use super::group::{GroupSpec, Groups, Member};
use super::model::{Labels, Peer, PodInfo, Policy, PolicyRule, Port, selects};

pub(super) const DNS_PORT: u16 = 53;
/// The namespace in which the built-in DNS server and the gateway count as pods.
pub(super) const SYSTEM_NAMESPACE: &str = "kube-system";
/// A few rules cost the kernel less than a set.
const MAX_RULES_WITHOUT_SET: usize = 8;

/// What the node enforces.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Ruleset {
    pub(super) ingress: Vec<Resolved>,
    pub(super) egress: Vec<Resolved>,
    /// The policies that allow nothing, because of a limit.
    pub(super) refused: Vec<(Key, Limit)>,
    /// `None` if no sandbox is known.
    pub(super) ports: Option<BridgePorts>,
    /// Whether a pod of any node may be isolated, so that [`super::senders`] applies.
    pub(super) checks_senders: bool,
    /// Whether packets between pods of the bridge miss the IP tables.
    pub(super) is_bridge_unfiltered: bool,
    /// The addresses from which the servers' gateways connect, if any policy admits those.
    pub(super) gateways: BTreeSet<IpAddr>,
}

/// Where the pods are on their bridge.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct BridgePorts {
    /// The port of each isolated address that is in use.
    pub(super) isolated: BTreeMap<IpAddr, String>,
    /// If `isolated` may be incomplete, the ports that are known not to be isolated for ingress.
    pub(super) only_open: Option<BTreeSet<String>>,
    /// The pod at each port.
    pub(super) senders: BTreeMap<String, Sender>,
}

/// The addresses of a pod on the bridge.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Sender {
    pub(super) ips: Vec<IpAddr>,
    pub(super) mac: Option<[u8; 6]>,
    /// Whether it may send only from these.
    pub(super) is_checked: bool,
}

/// The isolated addresses.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Isolation {
    pub(super) ingress: BTreeSet<IpAddr>,
    pub(super) egress: BTreeSet<IpAddr>,
}

/// One direction of a policy that selects pods of this node.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Resolved {
    pub(super) policy: Key,
    /// The addresses of those pods.
    pub(super) isolated: BTreeSet<IpAddr>,
    pub(super) allowed: Vec<Allowed>,
}

/// The traffic of the rules that have the same ports.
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
    /// Whether the gateway is a further peer.
    pub(super) has_gateway: bool,
}

/// Whether the addresses are IPv6, the first and the last.
pub(super) type Range = (bool, u128, u128);

impl Isolation {
    pub(super) fn contains(&self, ip: IpAddr) -> bool {
        self.ingress.contains(&ip) || self.egress.contains(&ip)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.ingress.is_empty() && self.egress.is_empty()
    }
}

impl Ruleset {
    pub(super) fn isolation(&self) -> Isolation {
        let addresses =
            |all: &[Resolved]| all.iter().flat_map(|it| &it.isolated).copied().collect();
        Isolation {
            ingress: addresses(&self.ingress),
            egress: addresses(&self.egress),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.ingress.is_empty() && self.egress.is_empty()
    }

    pub(super) fn admits_gateway(&self) -> bool {
        let mut all = self.ingress.iter().flat_map(|it| &it.allowed);
        all.any(|it| it.has_gateway)
    }

    /// Whether an address of this family is isolated.
    pub(super) fn isolates(&self, ipv6: bool) -> bool {
        let all = self.ingress.iter().chain(&self.egress);
        all.flat_map(|it| &it.isolated)
            .any(|ip| ip.is_ipv6() == ipv6)
    }
}

impl Resolved {
    /// It isolates these pods, and allows nothing.
    fn closed(policy: &Key, pods: &[&PodInfo]) -> Self {
        Self {
            policy: policy.clone(),
            isolated: pods.iter().flat_map(|it| &it.ips).copied().collect(),
            allowed: Vec::new(),
        }
    }
}

impl Allowed {
    /// Whether the peers are in a set. If not, each of their ranges has its own rules.
    pub(super) fn has_peer_set(&self) -> bool {
        let ranges = self.peers.as_ref().map_or(0, Vec::len);
        let rules = ranges * self.ports.as_ref().map_or(1, Vec::len);
        ranges > 1 && (rules > MAX_RULES_WITHOUT_SET || !self.named.is_empty())
    }

    fn add_named<'a>(
        &mut self,
        destinations: impl Iterator<Item = &'a PodInfo>,
        protocol: u8,
        name: &str,
        budget: &mut Budget,
    ) -> Result<(), Limit> {
        for pod in destinations {
            budget.spend(Limit::Comparisons, pod.ports.len().max(1))?;
            for port in pod
                .ports
                .iter()
                .filter(|it| it.0 == name && it.1 == protocol)
            {
                self.named
                    .extend(pod.ips.iter().map(|ip| (*ip, protocol, port.2)));
            }
        }
        Ok(())
    }

    /// Pays for what [`super::table`] makes of it.
    fn charge(&self, group: &RuleGroup<'_>, budget: &mut Budget) -> Result<(), Limit> {
        let ranges = self.peers.as_ref().map_or(1, Vec::len);
        let named = usize::from(!self.named.is_empty());
        let copies = if self.has_peer_set() { 1 } else { ranges };
        let rules = copies * (self.ports.as_ref().map_or(1, Vec::len) + named);
        let charged_ranges = ranges.min(group.block_ranges() + CHARGED_RANGES);
        budget.spend(Limit::Addresses, charged_ranges + self.named.len())?;
        budget.spend(Limit::Rules, rules + self.dns.len())?;
        budget.spend(Limit::Sets, usize::from(self.has_peer_set()) + named)
    }
}

/// The rules of a policy that have the same ports. `None` matches everything.
struct RuleGroup<'a> {
    peers: Option<Vec<&'a Peer>>,
    ports: Option<&'a [Port]>,
}

impl<'a> RuleGroup<'a> {
    fn all(rules: &'a [PolicyRule]) -> impl Iterator<Item = Self> {
        let mut groups = BTreeMap::new();
        for rule in rules {
            let peers = groups
                .entry(rule.ports.as_deref())
                .or_insert(Some(Vec::new()));
            match (peers.as_mut(), &rule.peers) {
                (Some(peers), Some(more)) => peers.extend(more),
                _ => *peers = None,
            }
        }
        groups
            .into_iter()
            .map(|(ports, peers)| Self { peers, ports })
    }

    /// The most ranges that its address blocks make.
    fn block_ranges(&self) -> usize {
        let peers = self.peers.iter().flatten();
        let ranges = peers.map(|peer| match peer {
            Peer::Block { except, .. } => 1 + except.len(),
            Peer::Pods(_) => 0,
        });
        ranges.sum()
    }
}

/// What selectors are matched against.
pub(super) struct Cluster {
    /// The pods of this node, by namespace.
    pods: BTreeMap<String, Vec<Arc<PodInfo>>>,
    /// Their namespaces, and [`SYSTEM_NAMESPACE`].
    namespaces: BTreeMap<String, Arc<Labels>>,
    local_ips: BTreeSet<IpAddr>,
    groups: Groups,
    dns: IpAddr,
}

impl Cluster {
    pub(super) fn new(
        local_pods: Vec<Arc<PodInfo>>,
        namespaces: BTreeMap<String, Arc<Labels>>,
        groups: Groups,
        dns: IpAddr,
    ) -> Self {
        let local_ips = local_pods.iter().flat_map(|it| &it.ips).copied().collect();
        let mut pods: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for pod in local_pods.into_iter().filter(|it| !it.ips.is_empty()) {
            pods.entry(pod.namespace.clone()).or_default().push(pod);
        }
        Self {
            pods,
            namespaces,
            local_ips,
            groups,
            dns,
        }
    }

    pub(super) fn ruleset(&self, policies: &[(Key, Arc<Policy>)]) -> Ruleset {
        let mut policies: Vec<_> = policies.iter().collect();
        // The smallest first, so that a large one does not use up the budget of the others.
        policies.sort_by_cached_key(|(key, policy)| (&key.namespace, policy.size(), &key.name));
        let mut ruleset = Ruleset::default();
        for policies in policies.chunk_by(|one, other| one.0.namespace == other.0.namespace) {
            self.add_namespace(&mut ruleset, policies);
        }
        ruleset
    }

    /// A policy beyond the namespace's budget isolates its pods, and allows nothing.
    fn add_namespace(&self, ruleset: &mut Ruleset, policies: &[&(Key, Arc<Policy>)]) {
        let pods = self
            .pods_of(&policies[0].0.namespace)
            .iter()
            .map(Arc::as_ref);
        let local: Vec<&PodInfo> = pods.collect();
        let (mut budget, mut group_budget) = (Budget::default(), Budget::default());
        // All such policies share one entry for each direction.
        let (mut closed_ingress, mut closed_egress) = (None, None);
        for (key, policy) in policies {
            let mut selected = local.clone();
            selected.retain(|pod| pod.is_selected_by(&key.name, policy));
            if selected.is_empty() {
                continue;
            }
            let before = budget;
            let mut resolve = |rules: &Option<Vec<PolicyRule>>, is_ingress| {
                let resolve = |rules| self.resolve(key, rules, &selected, is_ingress, &mut budget);
                rules.as_deref().map(resolve).transpose()
            };
            let ingress = self
                .check_groups(key, policy, &mut group_budget)
                .and_then(|()| resolve(&policy.ingress, true));
            match ingress.and_then(|it| Ok((it, resolve(&policy.egress, false)?))) {
                Ok((ingress, egress)) => {
                    ruleset.ingress.extend(ingress);
                    ruleset.egress.extend(egress);
                }
                Err(limit) => {
                    budget.refund(before);
                    ruleset.refused.push((key.clone(), limit));
                    for (rules, closed) in [
                        (&policy.ingress, &mut closed_ingress),
                        (&policy.egress, &mut closed_egress),
                    ] {
                        if rules.is_some() {
                            let closed = closed.get_or_insert_with(|| Resolved::closed(key, &[]));
                            closed
                                .isolated
                                .extend(selected.iter().flat_map(|it| &it.ips));
                        }
                    }
                }
            }
        }
        ruleset.ingress.extend(closed_ingress);
        ruleset.egress.extend(closed_egress);
    }

    /// Fails if the server has refused one of the policy's groups. One that it has not sent, as for a deleted pod,
    /// counts as empty.
    fn check_groups(&self, key: &Key, policy: &Policy, budget: &mut Budget) -> Result<(), Limit> {
        for spec in GroupSpec::of_policy(policy) {
            budget.spend(Limit::Groups, 1)?;
            if let Some(Err(limit)) = self.groups.0.get(&spec.id(&key.namespace)) {
                return Err(*limit);
            }
        }
        Ok(())
    }

    /// The members of a group on other nodes. It may still have an address that a new pod of this node has taken over.
    fn remote_members(
        &self,
        namespace: &str,
        spec: &GroupSpec,
        budget: &mut Budget,
    ) -> Result<Vec<Member>, Limit> {
        let Some(Ok(members)) = self.groups.0.get(&spec.id(namespace)) else {
            return Ok(Vec::new());
        };
        let mut charged = members.len();
        if spec.port.is_none() {
            charged = charged.min(CHARGED_CANDIDATES);
        }
        budget.spend(Limit::Comparisons, charged)?;
        Ok(members
            .iter()
            .filter(|it| !self.local_ips.contains(&it.0))
            .copied()
            .collect())
    }

    fn resolve(
        &self,
        key: &Key,
        rules: &[PolicyRule],
        selected: &[&PodInfo],
        is_ingress: bool,
        budget: &mut Budget,
    ) -> Result<Resolved, Limit> {
        let mut resolved = Resolved::closed(key, selected);
        budget.spend(Limit::Rules, resolved.isolated.len())?;
        for group in RuleGroup::all(rules) {
            let mut allowed = Allowed::default();
            if let Some(peers) = &group.peers {
                allowed.peers = Some(self.addresses(&key.namespace, peers, budget)?);
            }
            allowed.ports = group.ports.map(|_| Vec::new());
            for port in group.ports.into_iter().flatten() {
                match port {
                    &Port::Range(protocol, first, last) => {
                        allowed
                            .ports
                            .get_or_insert_default()
                            .push((protocol, first, last));
                    }
                    // Named ports are those of the destination.
                    Port::Named(protocol, name) if is_ingress => {
                        allowed.add_named(selected.iter().copied(), *protocol, name, budget)?;
                    }
                    Port::Named(protocol, name) => {
                        let pods = self.pods.values().flatten().map(Arc::as_ref);
                        allowed.add_named(pods, *protocol, name, budget)?;
                        for spec in GroupSpec::of_port(group.peers.clone(), *protocol, name) {
                            let members = self.remote_members(&key.namespace, &spec, budget)?;
                            allowed
                                .named
                                .extend(members.iter().map(|it| (it.0, *protocol, it.1)));
                        }
                    }
                }
            }
            if is_ingress {
                allowed.has_gateway = self.selects_gateway(&key.namespace, &group);
            } else {
                allowed.dns = self.dns_protocols(&key.namespace, &group);
            }
            allowed.charge(&group, budget)?;
            resolved.allowed.push(allowed);
        }
        Ok(resolved)
    }

    fn addresses(
        &self,
        namespace: &str,
        peers: &[&Peer],
        budget: &mut Budget,
    ) -> Result<Vec<Range>, Limit> {
        let (mut ranges, mut ips) = (Vec::new(), BTreeSet::<IpAddr>::new());
        for peer in peers {
            let selection = match peer {
                Peer::Block { cidr, except } => {
                    ranges.extend(subtract(range(cidr), except));
                    continue;
                }
                Peer::Pods(selection) => selection,
            };
            let spec = GroupSpec {
                selection: selection.clone(),
                port: None,
            };
            ips.extend(
                self.remote_members(namespace, &spec, budget)?
                    .iter()
                    .map(|it| it.0),
            );
            let (namespaces, pods) = (&selection.namespaces, &selection.pods);
            let mut names = vec![namespace];
            if let Some(selector) = namespaces {
                budget.spend(Limit::Comparisons, selector.terms * self.namespaces.len())?;
                let matching = self.namespaces.iter().filter(|it| selects(selector, it.1));
                names = matching.map(|it| it.0.as_str()).collect();
            }
            for candidates in names.into_iter().map(|it| self.pods_of(it)) {
                budget.spend(Limit::Comparisons, pods.terms * candidates.len())?;
                let matching = candidates
                    .iter()
                    .filter(|it| !it.is_deleted && selects(pods, &it.labels));
                ips.extend(matching.flat_map(|it| &it.ips));
            }
        }
        ranges.extend(
            ips.into_iter()
                .map(|ip| (ip.is_ipv6(), number(ip), number(ip))),
        );
        Ok(merge(ranges))
    }

    fn pods_of(&self, namespace: &str) -> &[Arc<PodInfo>] {
        self.pods.get(namespace).map_or(&[], Vec::as_slice)
    }

    fn is_peer(&self, namespace: &str, peer: &Peer, pod: &PodInfo) -> bool {
        match peer {
            Peer::Block { cidr, except } => {
                let is_inside = |ip: &IpAddr| !except.iter().any(|it| it.contains(*ip));
                pod.ips.iter().any(|ip| cidr.contains(*ip) && is_inside(ip))
            }
            Peer::Pods(selection) => {
                let in_namespace = match &selection.namespaces {
                    None => pod.namespace == namespace,
                    Some(selector) => {
                        let labels = self.namespaces.get(&pod.namespace);
                        labels.is_some_and(|labels| selects(selector, labels))
                    }
                };
                in_namespace && selects(&selection.pods, &pod.labels)
            }
        }
    }

    /// The gateway is not a pod. Policies are written for ingress controllers, so it matches as one would.
    fn selects_gateway(&self, namespace: &str, group: &RuleGroup<'_>) -> bool {
        let (key, value) = api::ingress::GATEWAY_LABEL;
        let gateway = PodInfo {
            namespace: SYSTEM_NAMESPACE.to_owned(),
            labels: [(key.to_owned(), value.to_owned())].into(),
            ..PodInfo::default()
        };
        let mut peers = group.peers.iter().flatten();
        peers.any(|it| self.is_peer(namespace, it, &gateway))
    }

    /// The built-in DNS server is not a pod. Policies are written for CoreDNS, so it matches as that pod would.
    fn dns_protocols(&self, namespace: &str, group: &RuleGroup<'_>) -> Vec<(IpAddr, u8)> {
        let server = PodInfo {
            namespace: SYSTEM_NAMESPACE.to_owned(),
            labels: [("k8s-app".to_owned(), "kube-dns".to_owned())].into(),
            ips: vec![self.dns],
            ..PodInfo::default()
        };
        let is_peer =
            |peers: &Vec<&Peer>| peers.iter().any(|it| self.is_peer(namespace, it, &server));
        if !group.peers.as_ref().is_none_or(is_peer) {
            return Vec::new();
        }
        let is_allowed = |&(protocol, name): &(u8, &str)| {
            let matches = |port: &Port| match port {
                Port::Range(of, first, last) => {
                    *of == protocol && (*first..=*last).contains(&DNS_PORT)
                }
                Port::Named(of, named) => *of == protocol && named == name,
            };
            group.ports.is_none_or(|ports| ports.iter().any(matches))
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
