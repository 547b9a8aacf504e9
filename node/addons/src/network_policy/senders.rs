//! Keeps a pod from posing as another, since policies know pods by their addresses.
//!
//! A container has `NET_RAW` by default and can send any frame, and an IPv6 socket needs no privilege to choose its
//! source. The receiver may be on another node, so every node checks its pods while the cluster has a policy.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv6Addr;
use std::time::Duration;

use nftables::{Batch, Chain, Element, Field, Hook, Prefix, Rule, Set, Table, Type, Value};

use super::ruleset::Sender;
use super::table::{ICMPV6, LINK_LOCAL};

/// The label, with the value `true`, of a namespace whose pods are not checked. No role in a namespace can set it.
pub(super) const EXEMPTION_LABEL: &str = "pintle.io/allow-forged-sources";
/// The set of the ports that have sent a forged frame within [`REMEMBERED_FOR`].
pub(super) const FORGERS: &str = "forgers";
const REMEMBERED_FOR: Duration = Duration::from_secs(60);
const CHAIN: &str = "sources";
const FORGED_CHAIN: &str = "forged";
const IPV4: u16 = 0x0800;
const ARP: u16 = 0x0806;
const IPV6: u16 = 0x86dd;
/// Its ICMPv6 type and code, which are where other protocols have the source port.
const NEIGHBOR_ADVERTISEMENT: u16 = u16::from_be_bytes([136, 0]);

/// Adds the checks of these pods, by the names of their ports, to a table of the `bridge` family.
pub(super) fn check(
    batch: &mut Batch,
    table: &Table,
    priority: i32,
    pods: &BTreeMap<String, Sender>,
) {
    add_sets(batch, table, pods);
    batch.add_set(
        table,
        &Set::new(FORGERS, &[Type::Interface]).dynamic(REMEMBERED_FOR),
    );
    batch.add_chain(table, &Chain::new(FORGED_CHAIN));
    let port = Field::InputInterface;
    batch.add_rule(
        table,
        FORGED_CHAIN,
        &Rule::new().update_set(&[port], FORGERS, None),
    );
    batch.add_rule(table, FORGED_CHAIN, &Rule::new().count().drop());

    let frames = |kind: u16| Rule::new().is(Field::EtherType, kind);
    // The IP table admits only neighbor discovery from these.
    let link_local: Prefix = LINK_LOCAL.parse().expect("the CIDR is valid");
    let advertisements = frames(IPV6)
        .is(Field::Protocol, ICMPV6)
        .is(Field::SourcePort, NEIGHBOR_ADVERTISEMENT);
    let forged = [
        // A frame with the VLAN tag 0 passes no IP table, and yet its receiver takes it.
        [IPV4, ARP, IPV6]
            .into_iter()
            .fold(Rule::new(), |rule, kind| {
                rule.is_not(Field::EtherType, kind)
            }),
        frames(IPV4).is_not_in(&[port, Field::Ip4Source], "owners"),
        frames(IPV6)
            .not_from(&link_local)
            .is_not_in(&[port, Field::Ip6Source], "owners6"),
        // With each of these three, a pod would get what is sent to another.
        frames(ARP).is_not_in(&[port, Field::ArpSender], "owners"),
        advertisements
            .not_within(Field::NeighborTarget, &link_local)
            .is_not_in(&[port, Field::NeighborTarget], "owners6"),
        Rule::new()
            .is_in(&[Field::SourceMac], "macs")
            .is_not_in(&[port, Field::SourceMac], "mac-owners"),
    ];
    batch.add_chain(table, &Chain::filter(CHAIN, Hook::Prerouting, priority));
    batch.add_rule(
        table,
        CHAIN,
        &Rule::new().is_not_in(&[port], "senders").accept(),
    );
    // The kernel sends these while an interface comes up, so they are not reported.
    let unspecified = frames(IPV6).is(Field::Ip6Source, Ipv6Addr::UNSPECIFIED);
    batch.add_rule(table, CHAIN, &unspecified.drop());
    for rule in forged {
        batch.add_rule(table, CHAIN, &rule.goto(FORGED_CHAIN));
    }
}

fn add_sets(batch: &mut Batch, table: &Table, pods: &BTreeMap<String, Sender>) {
    let mut add = |name: &str, key: &[Type], keys: BTreeSet<Value>| {
        let set = Set::new(name, key);
        batch.add_set(table, &set);
        batch.add_elements(
            table,
            &set,
            &Vec::from_iter(keys.into_iter().map(Element::new)),
        );
    };
    let ports = || pods.iter().map(|(name, pod)| (Value::interface(name), pod));
    let checked = ports().filter(|it| it.1.is_checked);
    add(
        "senders",
        &[Type::Interface],
        checked.map(|it| it.0).collect(),
    );
    for (name, kind, ipv6) in [("owners", Type::Ip4, false), ("owners6", Type::Ip6, true)] {
        let mut owners = BTreeSet::new();
        for (port, pod) in ports() {
            let ips = pod.ips.iter().copied().filter(|it| it.is_ipv6() == ipv6);
            owners.extend(ips.map(|ip| Value::from((port.clone(), ip))));
        }
        add(name, &[Type::Interface, kind], owners);
    }
    let macs = || ports().filter_map(|(port, pod)| Some((port, Value::mac(pod.mac?))));
    add("macs", &[Type::Mac], macs().map(|it| it.1).collect());
    add(
        "mac-owners",
        &[Type::Interface, Type::Mac],
        macs().map(Value::from).collect(),
    );
}
