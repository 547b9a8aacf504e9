//! nftables rule generation for one Service: a pure function that returns comparable data.
//!
//! ```text
//! packet ─▶ service-ips: address, protocol, port ─▶ cluster-…  any endpoint
//!                                                └▶ local-…    one on this node
//!        ─▶ service-nodeports: protocol, port ───▶ external-…  masquerades, then one of the above
//! ```
//! There is one chain per Service port and traffic policy, and none per endpoint (except with session affinity): a rule
//! picks a random number and looks the endpoint up in an anonymous map. So a Service costs the kernel one lookup and one
//! chain, however many endpoints it has.

mod affinity;
mod heartbeat;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use nftables::{Data, Element, Field, Prefix, Rule, Set, SetUse, Type, UDP, Value, Verdict};

use crate::endpoint::{Choice, NodeTopology, Slice, choose};
use crate::layout::{MASQUERADE, Map, REJECT};
use crate::service::{Port, Service};

/// The settings that apply to all Services on this node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Settings {
    pub(crate) topology: NodeTopology,
    /// The cluster's pod CIDRs. Traffic from outside them is masqueraded.
    pub(crate) pods: Vec<Prefix>,
    /// Masquerade traffic from pods as well.
    pub(crate) masquerade_all: bool,
    /// The addresses of this node that have node ports; all but the loopback if empty.
    pub(crate) node_ports_at: Vec<Prefix>,
}

/// An element of one of the table's maps and sets.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Entry {
    pub(crate) map: Map,
    pub(crate) key: Value,
}

/// A Service's chains, sets and elements in the table of one IP family.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ServiceRules {
    pub(crate) chains: BTreeMap<String, Vec<Rule>>,
    /// The sets that packets update, for session affinity and the DNS heartbeat.
    pub(crate) dynamic_sets: BTreeMap<String, Set>,
    pub(crate) entries: BTreeMap<Entry, Option<Data>>,
    /// The valid UDP endpoints of each Service address, for conntrack cleanup.
    pub(crate) datagrams: Datagrams,
}

/// Endpoints by the address, or the port of this node, that clients use.
pub(crate) type Datagrams = BTreeMap<(Option<IpAddr>, u16), BTreeSet<SocketAddr>>;

/// Computes a Service's rules. `name` is its namespace and name, for people who read the ruleset.
pub(crate) fn service_rules<'a>(
    name: &str,
    service: &Service,
    slices: impl IntoIterator<Item = &'a Slice> + Clone,
    settings: &Settings,
    ipv6: bool,
) -> ServiceRules {
    let mut service_rules = ServiceRules::default();
    for port in &service.ports {
        let mut choice = choose(slices.clone(), port, &settings.topology, ipv6);
        let mut standby = service.standby_api_servers.clone();
        standby.retain(|other| other.is_ipv6() == ipv6);
        if let Some(own) = service.local_dns.and_then(|dns| dns.target(port, ipv6)) {
            standby = std::mem::replace(&mut choice.cluster, vec![own]);
            standby.retain(|other| other.ip() != own.ip());
            (choice.local, choice.anywhere) = (vec![own], true);
        }
        let one = OnePort {
            service,
            port,
            choice,
            standby,
            settings,
            ipv6,
            name: port_name(name, port),
        };
        one.write(&mut service_rules);
    }
    service_rules
}

/// As `default/web/tcp/http`.
fn port_name(service: &str, port: &Port) -> String {
    let protocol = match port.protocol {
        nftables::TCP => "tcp",
        UDP => "udp",
        _ => "sctp",
    };
    if port.name.is_empty() {
        format!("{service}/{protocol}/{}", port.port)
    } else {
        format!("{service}/{protocol}/{}", port.name)
    }
}

struct OnePort<'a> {
    service: &'a Service,
    port: &'a Port,
    choice: Choice,
    /// The endpoints that replace this node's DNS or API server while it is down.
    standby: Vec<SocketAddr>,
    settings: &'a Settings,
    ipv6: bool,
    name: String,
}

impl OnePort<'_> {
    fn write(&self, service_rules: &mut ServiceRules) {
        let ours = |ips: &[IpAddr]| -> Vec<IpAddr> {
            ips.iter()
                .filter(|ip| ip.is_ipv6() == self.ipv6)
                .copied()
                .collect()
        };
        let internal = ours(&self.service.cluster_ips);
        let mut balancers = ours(&self.service.balancer_ips);
        let mut external = ours(&self.service.external_ips);
        for ips in [&mut balancers, &mut external] {
            let excluded = &self.service.excluded;
            ips.retain(|ip| !excluded.contains(&(*ip, self.port.protocol, self.port.port)));
        }
        external.extend(&balancers);
        if internal.is_empty() && external.is_empty() {
            // A Service of the other family has no node ports in this one either.
            return;
        }
        for ip in &internal {
            service_rules.entries.insert(
                Entry {
                    map: Map::ClusterIps,
                    key: (*ip).into(),
                },
                None,
            );
        }
        for ip in &self.choice.here {
            let key = (*ip, *ip).into();
            service_rules.entries.insert(
                Entry {
                    map: Map::Hairpins,
                    key,
                },
                None,
            );
        }
        let chosen = |local| {
            if local {
                &self.choice.local
            } else {
                &self.choice.cluster
            }
        };
        let (inside, outside) = (self.service.internal_local, self.service.external_local);
        let no_endpoints = self.reject_verdict();
        // Within the cluster.
        if chosen(inside).is_empty() {
            self.map_addresses(service_rules, Map::NoEndpointIps, &internal, &no_endpoints);
        } else {
            let chain = self.policy(service_rules, inside);
            self.map_addresses(
                service_rules,
                Map::ServiceIps,
                &internal,
                &Verdict::Goto(chain),
            );
        }
        // From outside. Pods and this node itself may use all endpoints even if others may not.
        let is_open = !external.is_empty() || self.port.node_port.is_some();
        if is_open && self.choice.anywhere {
            let chain = self.external(service_rules);
            let verdict = Verdict::Goto(chain);
            self.map_addresses(service_rules, Map::ServiceIps, &external, &verdict);
            self.map_node_port(service_rules, Map::NodePorts, &verdict);
        }
        if chosen(outside).is_empty() {
            self.map_addresses(service_rules, Map::NoEndpointIps, &external, &no_endpoints);
            self.map_node_port(service_rules, Map::NoEndpointPorts, &no_endpoints);
        }
        self.firewall(service_rules, &balancers);
        if chosen(outside).is_empty() {
            self.keep_from_host_ports(service_rules, &external);
        }
        self.datagrams(service_rules, internal.iter().chain(&external));
    }

    /// Rejects if there are no endpoints. Drops if there are some on other nodes, so that load balancers fail over.
    fn reject_verdict(&self) -> Verdict {
        if self.choice.anywhere {
            Verdict::Drop
        } else {
            Verdict::Goto(REJECT.to_owned())
        }
    }

    fn map_addresses(
        &self,
        service_rules: &mut ServiceRules,
        map: Map,
        ips: &[IpAddr],
        verdict: &Verdict,
    ) {
        for ip in ips {
            let key = (*ip, self.port.protocol, self.port.port).into();
            let entry = Entry { map, key };
            service_rules
                .entries
                .insert(entry, Some(verdict.clone().into()));
        }
    }

    fn map_node_port(&self, service_rules: &mut ServiceRules, map: Map, verdict: &Verdict) {
        if let Some(port) = self.port.node_port {
            let key = (self.port.protocol, port).into();
            let entry = Entry { map, key };
            service_rules
                .entries
                .insert(entry, Some(verdict.clone().into()));
        }
    }

    /// The chain that balances over the local endpoints, or over all.
    fn policy(&self, service_rules: &mut ServiceRules, local: bool) -> String {
        let (kind, targets) = if local {
            ("local", &self.choice.local)
        } else {
            ("cluster", &self.choice.cluster)
        };
        let chain = format!("{kind}-{}", self.name);
        let protocol = self.port.protocol;
        let mut rules = match self.service.affinity {
            Some(time) => affinity::rules(
                service_rules,
                &self.name,
                protocol,
                targets,
                time,
                self.ipv6,
            ),
            None => spread(Rule::new(), protocol, targets, self.ipv6),
        };
        if !self.standby.is_empty()
            && let Some((server, cluster_ip)) = self.local_server()
        {
            let failover =
                heartbeat::failover(service_rules, server, cluster_ip, protocol, &self.standby);
            rules.splice(..0, failover);
        }
        service_rules.chains.insert(chain.clone(), rules);
        chain
    }

    /// The name of the server that the standby replaces, and the cluster IP of its heartbeat.
    fn local_server(&self) -> Option<(&'static str, IpAddr)> {
        if let Some(dns) = self.service.local_dns {
            return Some(("dns", dns.cluster_ip));
        }
        let cluster_ip = *self.service.cluster_ips.first()?;
        (cluster_ip.is_ipv6() == self.ipv6).then_some(("api", cluster_ip))
    }

    fn external(&self, service_rules: &mut ServiceRules) -> String {
        let mut rules = Vec::new();
        if self.service.external_local {
            if !self.choice.cluster.is_empty() {
                let all = self.policy(service_rules, false);
                for pods in self
                    .settings
                    .pods
                    .iter()
                    .filter(|pods| pods.is_ipv6() == self.ipv6)
                {
                    rules.push(
                        Rule::new()
                            .from(pods)
                            .goto(&all)
                            .comment("pods may go anywhere"),
                    );
                }
                let own = Rule::new().from_this_host().mark(MASQUERADE).goto(&all);
                rules.push(own.comment("so may this node"));
            }
            if !self.choice.local.is_empty() {
                rules.push(Rule::new().goto(self.policy(service_rules, true)));
            }
        } else {
            // The endpoint may be on another node, whose reply must return through this one.
            rules.push(
                Rule::new()
                    .mark(MASQUERADE)
                    .goto(self.policy(service_rules, false)),
            );
        }
        let chain = format!("external-{}", self.name);
        service_rules.chains.insert(chain.clone(), rules);
        chain
    }

    fn firewall(&self, service_rules: &mut ServiceRules, balancers: &[IpAddr]) {
        let ranges = &self.service.source_ranges;
        // An outside load balancer sends to the node port, perhaps from an address of its own.
        let covers_node_port = self.port.node_port.is_some() && !self.service.has_outside_balancer;
        if ranges.is_empty() || (balancers.is_empty() && !covers_node_port) {
            return;
        }
        let ours = ranges.iter().filter(|range| range.is_ipv6() == self.ipv6);
        let mut rules: Vec<Rule> = ours
            .map(|range| Rule::new().from(range).return_())
            .collect();
        rules.push(Rule::new().drop());
        let chain = format!("firewall-{}", self.name);
        service_rules.chains.insert(chain.clone(), rules);
        let verdict = Verdict::Goto(chain);
        self.map_addresses(service_rules, Map::FirewallIps, balancers, &verdict);
        if covers_node_port {
            self.map_node_port(service_rules, Map::FirewallPorts, &verdict);
        }
    }

    /// Without an endpoint a packet is not translated here, and would reach a pod's host port of the same number.
    fn keep_from_host_ports(&self, service_rules: &mut ServiceRules, external: &[IpAddr]) {
        let is_contested = |port| self.service.contested.contains(&(self.port.protocol, port));
        if is_contested(self.port.port) {
            self.map_addresses(service_rules, Map::FirewallIps, external, &Verdict::Drop);
        }
        if self.port.node_port.is_some_and(is_contested) {
            self.map_node_port(service_rules, Map::FirewallPorts, &Verdict::Drop);
        }
    }

    fn datagrams<'a>(
        &self,
        service_rules: &mut ServiceRules,
        ips: impl Iterator<Item = &'a IpAddr>,
    ) {
        if self.port.protocol != UDP {
            return;
        }
        let both = self.choice.cluster.iter().chain(&self.choice.local);
        let endpoints: BTreeSet<SocketAddr> = both.copied().collect();
        for ip in ips {
            let key = (Some(*ip), self.port.port);
            service_rules.datagrams.insert(key, endpoints.clone());
        }
        if let Some(port) = self.port.node_port {
            service_rules.datagrams.insert((None, port), endpoints);
        }
    }
}

/// The types of an endpoint's address and port, joined.
fn target_types(ipv6: bool) -> [Type; 2] {
    [if ipv6 { Type::Ip6 } else { Type::Ip4 }, Type::Port]
}

/// A map from numbers to endpoints, in the rule that uses it.
fn numbered(targets: &[SocketAddr], ipv6: bool) -> SetUse {
    let set = Set::map("", &[Type::Number], &target_types(ipv6));
    let elements = (0_u32..)
        .zip(targets)
        .map(|(number, target)| Element::new(number).to((target.ip(), target.port())));
    SetUse::Inline(Box::new(set), elements.collect())
}

/// The number of endpoints, as the modulus of the random choice.
fn count(targets: usize) -> u32 {
    u32::try_from(targets).unwrap_or(u32::MAX).max(1)
}

/// Sends the connections that match `rule` to a random endpoint.
///
/// The kernel empties a replaced rule's map while packets may still be in that rule. The last rule has no map, and
/// sends those packets to the first endpoint.
fn spread(rule: Rule, protocol: u8, targets: &[SocketAddr], ipv6: bool) -> Vec<Rule> {
    let rule = rule.is(Field::Protocol, protocol);
    let mut rules = Vec::new();
    if targets.len() > 1 {
        let random = [Field::Random(count(targets.len()))];
        rules.push(rule.clone().dnat_by(&random, numbered(targets, ipv6), ipv6));
    }
    rules.extend(targets.first().map(|first| rule.dnat(*first)));
    rules
}
