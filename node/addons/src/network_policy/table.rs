//! Renders a [`Ruleset`] as one nftables transaction for each IP family.
//!
//! ```text
//! forward, input ─▶ map by source ──────▶ egress-<pod IP> ──▶ egress-policy-N … ─▶ drop
//! forward ────────▶ map by destination ─▶ ingress-<pod IP> ─▶ ingress-policy-N … ─▶ drop
//! ```
//! Each direction has its own base chain, so a packet must be accepted by both. They run after Services' DNAT.
//! Traffic from the node itself, such as probes, passes neither.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use nftables::expression::{Comparison, Header};
use nftables::{
    Batch, Chain, Element, Expression, Family, Field, Hook, Prefix, Register, Rule, Set, SetUse,
    Table, Type, Value, Verdict, priority,
};

use super::ruleset::{Allowed, DNS_PORT, Resolved, Ruleset};

const NAME: &str = "pintle-policy";
/// The built-in bridge, and that of the CNI plugin `bridge`.
pub(super) const BRIDGES: [&str; 2] = ["pintle0", "cni0"];
/// Accepts the copies of broadcast and multicast packets that a pod may get. [`super::bridge`] fills it.
pub(super) const FLOODED_CHAIN: &str = "flooded";
pub(super) const LINK_LOCAL: &str = "fe80::/10";
/// `RTN_BROADCAST`
const BROADCAST: u32 = 3;
pub(super) const ICMPV6: u8 = 58;
/// The ICMPv6 types of neighbor solicitations and advertisements, and of the multicast reports that they depend on,
/// each with the hop limit that keeps it on the link.
const NEIGHBOR_DISCOVERY: [(u8, u8); 4] = [(135, 255), (136, 255), (131, 1), (143, 1)];
/// The set of [`Ruleset::gateways`].
const GATEWAYS: &str = "gateways";

pub(super) fn table(ipv6: bool) -> Table {
    Table::new(if ipv6 { Family::Ip6 } else { Family::Ip }, NAME)
}

/// Rewrites the table, or removes it if there is nothing to enforce.
pub(super) fn batch(ruleset: &Ruleset, ipv6: bool) -> Batch {
    let mut writer = Writer::new(ipv6);
    if ruleset.is_empty() {
        writer.batch.remove_table(&writer.table);
        return writer.batch;
    }
    writer.batch.rewrite_table(&writer.table);
    let (source, destination) = (writer.source, writer.destination);
    if ruleset.admits_gateway() {
        let set = Set::new(GATEWAYS, &[writer.address]);
        let own = ruleset.gateways.iter().filter(|it| it.is_ipv6() == ipv6);
        let elements = Vec::from_iter(own.map(|it| Element::new(*it)));
        writer.batch.add_set(&writer.table, &set);
        writer.batch.add_elements(&writer.table, &set, &elements);
    }
    writer.direction("egress", &ruleset.egress, destination);
    writer.direction("ingress", &ruleset.ingress, source);
    writer
        .batch
        .add_chain(&writer.table, &Chain::new(FLOODED_CHAIN));
    if !ruleset.ingress.is_empty() {
        writer.filter_group_packets();
    }
    for (name, hook, map, pod) in [
        ("forward-egress", Hook::Forward, "egress", source),
        ("input-egress", Hook::Input, "egress", source),
        ("forward-ingress", Hook::Forward, "ingress", destination),
    ] {
        let Writer { batch, table, .. } = &mut writer;
        batch.add_chain(table, &Chain::filter(name, hook, priority::FILTER));
        let known = Rule::new().has(Field::State, Field::ESTABLISHED | Field::RELATED);
        batch.add_rule(table, name, &known.accept());
        if ipv6 {
            for rule in link_rules() {
                batch.add_rule(table, name, &rule);
            }
        }
        batch.add_rule(table, name, &Rule::new().verdict_by(&[pod], map));
    }
    writer.batch
}

pub(super) fn pod_chain(direction: &str, ip: IpAddr) -> String {
    format!("{direction}-{ip}").replace(':', "-")
}

/// The continuations of a rule that together match broadcast and multicast packets.
pub(super) fn group_packets(start: Rule, ipv6: bool) -> Vec<Rule> {
    let multicast = if ipv6 { "ff00::/8" } else { "224.0.0.0/4" };
    let multicast = multicast.parse().expect("the CIDR is valid");
    let mut rules = vec![start.clone().to(&multicast)];
    if !ipv6 {
        // The state spares most packets the route lookup.
        let start = start.lacks(Field::State, Field::ESTABLISHED);
        rules.push(start.is(Field::DestinationKind, BROADCAST));
    }
    rules
}

struct Writer {
    batch: Batch,
    table: Table,
    ipv6: bool,
    address: Type,
    source: Field,
    destination: Field,
}

impl Writer {
    fn new(ipv6: bool) -> Self {
        let (address, source, destination) = match ipv6 {
            true => (Type::Ip6, Field::Ip6Source, Field::Ip6Destination),
            false => (Type::Ip4, Field::Ip4Source, Field::Ip4Destination),
        };
        let (batch, table) = (Batch::default(), table(ipv6));
        Self {
            batch,
            table,
            ipv6,
            address,
            source,
            destination,
        }
    }

    /// It has a base chain of its own, since a reply of one receiver must not open the way to the others.
    fn filter_group_packets(&mut self) {
        let Self { batch, table, .. } = self;
        batch.add_chain(table, &Chain::new("group"));
        let mut rules = if self.ipv6 { link_rules() } else { Vec::new() };
        rules.extend([Rule::new().jump(FLOODED_CHAIN), Rule::new().count().drop()]);
        for rule in &rules {
            batch.add_rule(table, "group", rule);
        }
        batch.add_chain(
            table,
            &Chain::filter("forward-group", Hook::Forward, priority::FILTER),
        );
        for bridge in BRIDGES {
            let to_pods = Rule::new().is(Field::OutputInterface, Value::interface(bridge));
            for copy in group_packets(to_pods, self.ipv6) {
                batch.add_rule(table, "forward-group", &copy.goto("group"));
            }
        }
    }

    /// Adds the chains of policies and pods, and the map named `direction` that leads to them.
    fn direction(&mut self, direction: &str, policies: &[Resolved], peer: Field) {
        let mut pods: BTreeMap<IpAddr, Vec<Rule>> = BTreeMap::new();
        for (number, policy) in policies.iter().enumerate() {
            let chain = format!("{direction}-policy-{number}");
            self.batch.add_chain(&self.table, &Chain::new(&chain));
            for (index, allowed) in policy.allowed.iter().enumerate() {
                self.allow(&chain, &format!("{chain}-peers-{index}"), allowed, peer);
            }
            let jump = Rule::new().jump(chain).comment(policy.policy.to_string());
            for ip in policy
                .isolated
                .iter()
                .filter(|ip| ip.is_ipv6() == self.ipv6)
            {
                pods.entry(*ip).or_default().push(jump.clone());
            }
        }
        let mut elements = Vec::new();
        for (ip, jumps) in pods {
            let chain = pod_chain(direction, ip);
            self.batch.add_chain(&self.table, &Chain::new(&chain));
            for rule in jumps.iter().chain([&Rule::new().count().drop()]) {
                self.batch.add_rule(&self.table, &chain, rule);
            }
            elements.push(Element::new(ip).to(Verdict::Goto(chain)));
        }
        let map = Set::verdicts(direction, &[self.address]);
        self.batch.add_set(&self.table, &map);
        self.batch.add_elements(&self.table, &map, &elements);
    }

    fn allow(&mut self, chain: &str, set_name: &str, allowed: &Allowed, peer: Field) {
        let named = allowed
            .named
            .iter()
            .filter(|it| it.0.is_ipv6() == self.ipv6);
        let named: Vec<Element> = named.map(|it| Element::new(*it)).collect();
        let mut rules = Vec::new();
        let gateway = allowed.has_gateway.then(|| {
            // This node has forwarded the packet once. One that a server has forwarded too has less.
            let remaining = api::ingress::GATEWAY_HOP_LIMIT - 1;
            with_hop_limit(Rule::new().is_in(&[peer], GATEWAYS), self.ipv6, remaining)
        });
        for from_peer in self
            .match_peers(set_name, allowed, peer)
            .into_iter()
            .chain(gateway)
        {
            if allowed.ports.is_none() {
                rules.push(from_peer.clone());
            }
            for &(protocol, first, last) in allowed.ports.iter().flatten() {
                let rule = from_peer.clone().is(Field::Protocol, protocol);
                let rule = rule.compare(Field::DestinationPort, Comparison::AtLeast, first);
                rules.push(rule.compare(Field::DestinationPort, Comparison::AtMost, last));
            }
            if !named.is_empty() {
                let set = Set::new("", &[self.address, Type::Protocol, Type::Port]);
                let fields = [self.destination, Field::Protocol, Field::DestinationPort];
                rules.push(from_peer.is_in(&fields, SetUse::Inline(Box::new(set), named.clone())));
            }
        }
        let original = match self.ipv6 {
            true => Field::OriginalDestination6,
            false => Field::OriginalDestination4,
        };
        for &(ip, protocol) in allowed.dns.iter().filter(|it| it.0.is_ipv6() == self.ipv6) {
            let rule = Rule::new().is(Field::Protocol, protocol).is(original, ip);
            rules.push(rule.is(Field::OriginalPort, DNS_PORT));
        }
        for rule in rules {
            self.batch.add_rule(&self.table, chain, &rule.accept());
        }
    }

    /// The starts of rules that together match the peers of this family.
    fn match_peers(&mut self, set_name: &str, allowed: &Allowed, peer: Field) -> Vec<Rule> {
        let Some(ranges) = &allowed.peers else {
            return vec![Rule::new()];
        };
        let ranges = ranges.iter().filter(|it| it.0 == self.ipv6);
        let ranges = ranges.map(|it| (self.value(it.1), self.value(it.2)));
        if !allowed.has_peer_set() {
            let between = |(first, last)| {
                let rule = Rule::new().compare(peer, Comparison::AtLeast, first);
                rule.compare(peer, Comparison::AtMost, last)
            };
            return ranges.map(between).collect();
        }
        let elements: Vec<Element> = ranges.map(|it| Element::range(it.0, it.1)).collect();
        if elements.is_empty() {
            return Vec::new();
        }
        let set = Set::new(set_name, &[self.address]).intervals();
        self.batch.add_set(&self.table, &set);
        self.batch.add_elements(&self.table, &set, &elements);
        vec![Rule::new().is_in(&[peer], set_name)]
    }

    fn value(&self, number: u128) -> Value {
        match u32::try_from(number) {
            Ok(number) if !self.ipv6 => Ipv4Addr::from_bits(number).into(),
            _ => Ipv6Addr::from_bits(number).into(),
        }
    }
}

/// Continues a rule for the packets with this TTL or hop limit.
fn with_hop_limit(rule: Rule, ipv6: bool, hop_limit: u8) -> Rule {
    rule.step(Expression::Payload {
        to: Register(0),
        header: Header::Network,
        offset: if ipv6 { 7 } else { 8 },
        length: 1,
    })
    .step(Expression::Compare {
        from: Register(0),
        by: Comparison::Equal,
        value: hop_limit.into(),
    })
}

/// Lets neighbor discovery pass, as ARP does, and drops the pods' other link-local traffic: no pod's status lists those
/// addresses, so they would bypass the policies.
fn link_rules() -> Vec<Rule> {
    let discovery = NEIGHBOR_DISCOVERY.map(|(kind, hop_limit)| {
        // The type and code are where other protocols have this port.
        let icmp = Rule::new().is(Field::Protocol, ICMPV6);
        let icmp = icmp.is(Field::SourcePort, u16::from_be_bytes([kind, 0]));
        with_hop_limit(icmp, true, hop_limit).accept()
    });
    let mut rules = discovery.to_vec();
    let [unicast, multicast] =
        [LINK_LOCAL, "ff02::/16"].map(|it| it.parse::<Prefix>().expect("the CIDR is valid"));
    for bridge in BRIDGES {
        let pods = || Rule::new().is(Field::InputInterface, Value::interface(bridge));
        rules.extend(
            [
                pods().from(&unicast),
                pods().to(&unicast),
                pods().to(&multicast),
            ]
            .map(|it| it.drop()),
        );
    }
    rules
}
