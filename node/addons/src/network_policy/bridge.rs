//! The rules that need to know a pod's bridge port, which only a table of the `bridge` family sees.
//!
//! A broadcast or multicast packet names no receiver: the bridge makes a copy for each port. The packet mark tells the
//! IP table whom a copy is for, and a copy that the bridge's table has not marked is dropped.
//!
//! ```text
//! IP prerouting ─▶ bridge forward, for each copy ────────▶ IP forward
//! "flooded"        "open", or an isolated pod's number     accept, or ingress-<pod IP>
//! ```

use std::collections::BTreeSet;
use std::net::IpAddr;

use nftables::{
    Batch, Chain, Element, Family, Field, Hook, Rule, Set, Table, Type, Value, Verdict,
};

use super::ruleset::Ruleset;
use super::senders;
use super::table::{BRIDGES, FLOODED_CHAIN, group_packets, pod_chain, table};

/// After conntrack in an IP table, and before `br_netfilter` in a bridge table.
const PRIORITY: i32 = -150;

/// Adds the removal of a family's bridge table to a batch.
pub(super) fn remove(batch: &mut Batch, ipv6: bool) {
    batch.remove_table(&bridge_table(ipv6));
}

/// Completes the batch of [`super::table::batch`].
pub(super) fn write(batch: &mut Batch, ruleset: &Ruleset, ipv6: bool) {
    if !is_needed(ruleset, ipv6) {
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
    let ingress = ports_of(&isolation.ingress);
    let bridge = &bridge_table(ipv6);
    batch.rewrite_table(bridge);
    if !ipv6 {
        senders::check(batch, bridge, PRIORITY, &ports.senders);
    }
    if ruleset.is_bridge_unfiltered {
        separate(batch, bridge, &ingress, &ports_of(&isolation.egress));
    }
    if ruleset.isolates(ipv6) {
        sort_copies(batch, &ingress, ports.only_open.as_ref(), ipv6);
    }
}

/// Whether the ruleset needs this family's table. That of IPv4 checks the senders of both.
pub(super) fn is_needed(ruleset: &Ruleset, ipv6: bool) -> bool {
    ruleset.isolates(ipv6) || (ruleset.checks_senders && !ipv6)
}

/// Whether the table is gone that [`write()`] makes of this ruleset. It blocks.
pub(super) fn is_missing(ruleset: &Ruleset, ipv6: bool) -> bool {
    let is_written = is_needed(ruleset, ipv6) && ruleset.ports.is_some();
    is_written && !nftables::exists(&bridge_table(ipv6)).unwrap_or(false)
}

/// Whether the kernel shows bridged packets to the IP tables.
pub(super) fn is_filtered() -> bool {
    ["iptables", "ip6tables"].into_iter().all(|tables| {
        std::fs::read_to_string(format!("/proc/sys/net/bridge/bridge-nf-call-{tables}"))
            .is_ok_and(|it| it.trim() != "0")
    })
}

/// The ports whose frames were lately dropped as forged. It blocks.
pub(super) fn forgers() -> Vec<String> {
    nftables::interfaces_in(&bridge_table(false), senders::FORGERS).unwrap_or_default()
}

struct Port {
    address: IpAddr,
    name: Value,
}

fn bridge_table(ipv6: bool) -> Table {
    let name = if ipv6 {
        "pintle-policy6"
    } else {
        "pintle-policy"
    };
    Table::new(Family::Bridge, name)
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
    let bridge = &bridge_table(ipv6);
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

/// Without `br_netfilter` no policy sees what one pod of the bridge sends to another, so isolated pods get none of it.
fn separate(batch: &mut Batch, bridge: &Table, ingress: &[Port], egress: &[Port]) {
    let chain = "unfiltered";
    batch.add_chain(bridge, &Chain::filter(chain, Hook::Forward, PRIORITY));
    for (field, ports) in [
        (Field::OutputInterface, ingress),
        (Field::InputInterface, egress),
    ] {
        for port in ports {
            let rule = Rule::new().is(field, port.name.clone());
            batch.add_rule(bridge, chain, &rule.count().drop());
        }
    }
}
