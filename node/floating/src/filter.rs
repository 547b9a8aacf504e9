//! The nftables table that limits each floating address to its own ports.
//!
//! A floating address is a local one, so without the table it would lead to every wildcard socket, node port and host
//! port of its holder.
//!
//! ```text
//! prerouting, before DNAT ─▶ only ICMP and the claimed ports, from the claimed sources
//! first in the NAT hooks ──▶ the ports of the API and the gateway stay theirs, whatever a Service or a pod asks for
//! input, after DNAT ───────▶ a Service's connection that no rule has forwarded reaches no socket
//! ```

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use nftables::{
    Batch, Chain, Element, Expression, Family, Field, Hook, Prefix, Rule, Set, SetUse, Table, Type,
    priority,
};

use crate::host::Owner;
use crate::plan::{Claim, Plan, Port, Purpose};

const ICMP: [u8; 2] = [1, 58];
/// After conntrack, and before the rules of kube-proxy and of host ports.
const PRIORITY: i32 = priority::DSTNAT - 20;
const PREROUTING: &str = "prerouting";
const INPUT: &str = "input";
const NAT_CHAINS: [(&str, Hook); 2] = [
    ("nat-prerouting", Hook::Prerouting),
    ("nat-output", Hook::Output),
];

/// The content of the table.
#[derive(Default, PartialEq, Eq)]
pub(crate) struct Filter {
    pub(crate) open: Plan,
    /// Addresses that the machine may still have, although they have left the plan.
    pub(crate) closed: BTreeSet<IpAddr>,
}

pub(crate) fn exists(owner: Owner) -> Result<bool, nftables::Error> {
    nftables::exists(&table(owner))
}

impl Filter {
    pub(crate) fn is_empty(&self) -> bool {
        self.open.is_empty() && self.closed.is_empty()
    }

    /// Rewrites the table in one transaction. An empty filter removes it.
    pub(crate) fn apply(&self, owner: Owner) -> Result<(), nftables::Error> {
        let table = table(owner);
        let mut batch = Batch::default();
        if self.is_empty() {
            if !exists(owner)? {
                return Ok(());
            }
            batch.remove_table(&table);
            return nftables::apply(&batch);
        }
        batch.rewrite_table(&table);
        add_chains(&mut batch, &table);
        for (address, claim) in &self.open {
            add_claim(&mut batch, &table, *address, claim);
        }
        for address in self.open.keys().chain(&self.closed) {
            batch.add_rule(&table, PREROUTING, &to(*address).drop());
        }
        nftables::apply(&batch)
    }
}

fn table(owner: Owner) -> Table {
    Table::new(Family::Inet, &format!("pintle-addresses-{owner}"))
}

fn add_chains(batch: &mut Batch, table: &Table) {
    for (name, hook) in [(PREROUTING, Hook::Prerouting), (INPUT, Hook::Input)] {
        batch.add_chain(table, &Chain::filter(name, hook, PRIORITY));
        let is_known = Rule::new().has(Field::State, Field::ESTABLISHED | Field::RELATED);
        batch.add_rule(table, name, &is_known.accept());
        for protocol in ICMP {
            batch.add_rule(
                table,
                name,
                &Rule::new().is(Field::Protocol, protocol).accept(),
            );
        }
    }
    // What pods send to another holder is for that one to judge.
    let is_forwarded = Rule::new().is_not(Field::DestinationKind, Field::LOCAL);
    batch.add_rule(table, PREROUTING, &is_forwarded.accept());
    for (name, hook) in NAT_CHAINS {
        batch.add_chain(table, &Chain::nat(name, hook, PRIORITY));
    }
}

fn add_claim(batch: &mut Batch, table: &Table, address: IpAddr, claim: &Claim) {
    let guests = to_ports(address, &claim.guest_ports);
    for rule in admitted(address, claim).into_iter().chain(guests.clone()) {
        batch.add_rule(table, PREROUTING, &rule.accept());
    }
    let is_service = claim.purpose == Purpose::Service;
    if let Some(unforwarded) = if is_service {
        Some(to(address))
    } else {
        guests
    } {
        let is_tcp = unforwarded.clone().is(Field::Protocol, nftables::TCP);
        batch.add_rule(table, INPUT, &is_tcp.step(Expression::Reset));
        batch.add_rule(table, INPUT, &unforwarded.drop());
    }
    if is_service {
        return;
    }
    for port in &claim.ports {
        // A connection is translated only once, here to what it already is.
        let rule = to(address)
            .is(Field::Protocol, port.protocol)
            .is(Field::DestinationPort, port.number)
            .dnat(SocketAddr::new(address, port.number));
        for (name, _) in NAT_CHAINS {
            batch.add_rule(table, name, &rule);
        }
    }
}

/// The matches of the connections that a claim admits.
fn admitted(address: IpAddr, claim: &Claim) -> Vec<Rule> {
    let Some(rule) = to_ports(address, &claim.ports) else {
        return Vec::new();
    };
    if claim.source_ranges.is_empty() {
        return vec![rule];
    }
    let ranges = claim
        .source_ranges
        .iter()
        .filter_map(|it| it.trim().parse::<Prefix>().ok());
    let of_family = ranges.filter(|it| it.is_ipv6() == address.is_ipv6());
    of_family.map(|range| rule.clone().from(&range)).collect()
}

/// `None` without ports.
fn to_ports(address: IpAddr, ports: &BTreeSet<Port>) -> Option<Rule> {
    ports.first()?;
    let set = Set::new("", &[Type::Protocol, Type::Port]);
    let elements = ports
        .iter()
        .map(|it| Element::new((it.protocol, it.number)));
    let ports = SetUse::Inline(Box::new(set), elements.collect());
    Some(to(address).is_in(&[Field::Protocol, Field::DestinationPort], ports))
}

fn to(address: IpAddr) -> Rule {
    let (family, field) = match address {
        IpAddr::V4(_) => (Family::Ip, Field::Ip4Destination),
        IpAddr::V6(_) => (Family::Ip6, Field::Ip6Destination),
    };
    Rule::new()
        .is(Field::Family, family as u8)
        .is(field, address)
}
