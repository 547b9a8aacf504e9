//! The rules that need to know a pod's bridge port, which only a table of the `bridge` family sees.
//!
//! A broadcast or multicast packet names no receiver: the bridge makes a copy for each port. The packet mark tells the
//! IP table whom a copy is for, and a copy that the bridge's table has not marked is dropped.
//!
//! ```text
//! IP prerouting ─▶ bridge forward, for each copy ────────▶ IP forward
//! "flooded"        "open", or an isolated pod's number     accept, or ingress-<pod IP>
//! ```
//! A pod that is isolated for egress may also send only from its own address, by which its policies are found.

use std::collections::BTreeSet;
use std::net::IpAddr;

use nftables::{
    Batch, Chain, Element, Field, Hook, Prefix, Rule, Set, Table, Type, Value, Verdict,
};

use super::ruleset::Ruleset;
use super::table::{BRIDGES, FLOODED_CHAIN, LINK_LOCAL, group_packets, pod_chain, table};

/// After conntrack in an IP table, and before `br_netfilter` in a bridge table.
const PRIORITY: i32 = -150;

/// Adds the removal of a family's bridge table to a batch.
pub(super) fn remove(batch: &mut Batch, ipv6: bool) {
    batch.in_bridge_table(name(ipv6), Batch::remove_table);
}

/// Completes the batch of [`super::table::batch`].
pub(super) fn write(batch: &mut Batch, ruleset: &Ruleset, ipv6: bool) {
    if !ruleset.isolates(ipv6) {
        return remove(batch, ipv6);
    }
    // While the ports are not known, the bridge's table stays and goes on checking sources.
    let Some(ports) = &ruleset.ports else {
        return;
    };
    let ports_of = |isolated: &BTreeSet<IpAddr>| -> Vec<Port> {
        let found = ports
            .isolated
            .iter()
            .filter(|(ip, _)| ip.is_ipv6() == ipv6 && isolated.contains(ip));
        found
            .map(|(ip, name)| Port {
                address: *ip,
                name: Value::interface(name),
            })
            .collect()
    };
    let isolation = ruleset.isolation();
    batch.in_bridge_table(name(ipv6), |batch, bridge| {
        batch.rewrite_table(bridge);
        check_sources(batch, bridge, &ports_of(&isolation.egress), ipv6);
    });
    sort_copies(
        batch,
        &ports_of(&isolation.ingress),
        ports.only_open.as_ref(),
        ipv6,
    );
}

/// Whether the table is gone that [`write()`] makes of this ruleset. It blocks.
pub(super) fn is_missing(ruleset: &Ruleset, ipv6: bool) -> bool {
    let is_needed = ruleset.isolates(ipv6) && ruleset.ports.is_some();
    is_needed && !nftables::bridge_table_exists(name(ipv6)).unwrap_or(false)
}

struct Port {
    address: IpAddr,
    name: Value,
}

fn name(ipv6: bool) -> &'static str {
    if ipv6 {
        "pintle-policy6"
    } else {
        "pintle-policy"
    }
}

fn sort_copies(
    batch: &mut Batch,
    isolated: &[Port],
    only_open: Option<&BTreeSet<String>>,
    ipv6: bool,
) {
    // A bridge has at most 1,024 ports, so these marks have no bit that routes or masquerades.
    let flooded: u32 = if ipv6 { 0x0600_0000 } else { 0x0400_0000 };
    let open = flooded + 1;
    let numbered = || isolated.iter().zip(open + 1..);
    batch.in_bridge_table(name(ipv6), |batch, bridge| {
        batch.add_chain(bridge, &Chain::filter("copies", Hook::Forward, PRIORITY));
        batch.add_rule(
            bridge,
            "copies",
            &Rule::new().is_not(Field::Mark, flooded).accept(),
        );
        for (port, mark) in numbered() {
            let copy = Rule::new().is(Field::OutputInterface, port.name.clone());
            batch.add_rule(bridge, "copies", &copy.set_mark(mark).accept());
        }
        if let Some(names) = only_open {
            for port in names {
                let copy = Rule::new().is(Field::OutputInterface, Value::interface(port));
                batch.add_rule(bridge, "copies", &copy.set_mark(open).accept());
            }
        } else {
            batch.add_rule(bridge, "copies", &Rule::new().set_mark(open));
        }
    });

    let table = table(ipv6);
    batch.add_chain(
        &table,
        &Chain::filter("prerouting", Hook::Prerouting, PRIORITY),
    );
    for bridge in BRIDGES {
        let from_pod = Rule::new().is(Field::InputInterface, Value::interface(bridge));
        for rule in group_packets(from_pod, ipv6) {
            batch.add_rule(&table, "prerouting", &rule.set_mark(flooded));
        }
    }
    let to_pod = |(port, mark): (&Port, u32)| {
        Element::new(mark).to(Verdict::Goto(pod_chain("ingress", port.address)))
    };
    let mut receivers: Vec<Element> = numbered().map(to_pod).collect();
    receivers.push(Element::new(open).to(Verdict::Accept));
    let map = Set::verdicts("receivers", &[Type::Mark]);
    batch.add_set(&table, &map);
    batch.add_elements(&table, &map, &receivers);
    batch.add_rule(
        &table,
        FLOODED_CHAIN,
        &Rule::new().verdict_by(&[Field::Mark], "receivers"),
    );
}

/// An IPv6 socket needs no privilege to choose any source address.
fn check_sources(batch: &mut Batch, bridge: &Table, isolated: &[Port], ipv6: bool) {
    let (address, source) = if ipv6 {
        (Type::Ip6, Field::Ip6Source)
    } else {
        (Type::Ip4, Field::Ip4Source)
    };
    batch.add_chain(
        bridge,
        &Chain::filter("sources", Hook::Prerouting, PRIORITY),
    );
    let senders = Set::new("senders", &[Type::Interface]);
    let owners = Set::new("owners", &[Type::Interface, address]);
    batch.add_set(bridge, &senders);
    batch.add_set(bridge, &owners);
    for port in isolated {
        batch.add_elements(bridge, &senders, &[Element::new(port.name.clone())]);
        batch.add_elements(
            bridge,
            &owners,
            &[Element::new((port.name.clone(), port.address))],
        );
    }
    let mut forged = Rule::of_frames(ipv6)
        .is_in(&[Field::InputInterface], "senders")
        .is_not_in(&[Field::InputInterface, source], "owners");
    if ipv6 {
        // The IP table admits only neighbor discovery from these.
        let link_local: Prefix = LINK_LOCAL.parse().expect("the CIDR is valid");
        forged = forged.not_from(&link_local);
    }
    batch.add_rule(bridge, "sources", &forged.count().drop());
}
