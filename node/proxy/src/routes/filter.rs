//! The nftables table that goes with the VXLAN device.
//!
//! VXLAN has no authentication, so the table accepts it only from nodes, and forwards none to them: a pod's packets
//! would arrive with its node's address. The rules match our VNI only, and leave other VXLAN networks alone.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use nftables::expression::{Comparison, Header};
use nftables::{
    Batch, Chain, Element, Expression, Family, Field, Hook, Register, Rule, Set, Table, Type,
    Value, priority,
};

use super::vxlan::{DEVICE, PORT, VNI};
use crate::netlink::blocking;

const NODES: &str = "nodes";
/// The offset of the VNI behind the start of the UDP header. A reserved byte follows it.
const VNI_OFFSET: u32 = 12;
/// The size of the IPv4 and TCP headers.
const TCP_OVERHEAD: u32 = 40;

/// The inputs of the rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Filter {
    /// The addresses of the other nodes.
    pub(super) nodes: BTreeSet<Ipv4Addr>,
    /// The MTU of the device.
    pub(super) mtu: u32,
}

/// Makes the table match `wanted`, or removes it. `applied` is what the last call has left.
pub(super) async fn sync(
    wanted: Option<Filter>,
    applied: &mut Option<Filter>,
) -> Result<(), nftables::Error> {
    let table = Table::new(Family::Ip, DEVICE);
    let mut batch = Batch::default();
    let queried = table.clone();
    match (&wanted, blocking(move || nftables::exists(&queried)).await?) {
        (Some(filter), exists) if !exists || wanted != *applied => filter.write(&mut batch, &table),
        (None, true) => batch.remove_table(&table),
        _ => return Ok(()),
    }
    blocking(move || nftables::apply(&batch)).await?;
    *applied = wanted;
    Ok(())
}

impl Filter {
    fn write(&self, batch: &mut Batch, table: &Table) {
        batch.replace_table(table);
        let nodes = Set::new(NODES, &[Type::Ip4]);
        let elements: Vec<Element> = self.nodes.iter().copied().map(Element::new).collect();
        batch.add_set(table, &nodes);
        batch.add_elements(table, &nodes, &elements);

        for (name, hook) in [("input", Hook::Input), ("forward", Hook::Forward)] {
            batch.add_chain(table, &Chain::filter(name, hook, priority::FILTER));
        }
        let foreign = tunneled().is_not_in(&[Field::Ip4Source], NODES);
        let foreign = foreign.count().drop().comment("VXLAN is for nodes only");
        batch.add_rule(table, "input", &foreign);
        let relayed = tunneled().is_in(&[Field::Ip4Destination], NODES);
        batch.add_rule(table, "forward", &relayed.count().drop());

        // Pods keep the MTU of the host's link, and clients outside the cluster may not receive ICMP.
        let mss = u16::try_from(self.mtu.saturating_sub(TCP_OVERHEAD)).unwrap_or(u16::MAX);
        for interface in [Field::InputInterface, Field::OutputInterface] {
            let crossing = Rule::new().is(interface, Value::interface(DEVICE));
            batch.add_rule(table, "forward", &crossing.clamp_mss(mss));
        }

        // For sockets that are bound to the node's address. It runs after kube-proxy's chain, which clears its mark.
        let chain = Chain::nat("postrouting", Hook::Postrouting, priority::SRCNAT + 1);
        batch.add_chain(table, &chain);
        let leaving = Rule::new().is(Field::OutputInterface, Value::interface(DEVICE));
        batch.add_rule(table, "postrouting", &leaving.from_this_host().masquerade());
    }
}

/// Matches the outer packets of our VXLAN network. The kernel drops those whose reserved byte is not zero.
fn tunneled() -> Rule {
    Rule::new()
        .is(Field::Protocol, nftables::UDP)
        .is(Field::DestinationPort, PORT)
        .step(Expression::Payload {
            to: Register(0),
            header: Header::Transport,
            offset: VNI_OFFSET,
            length: 4,
        })
        .step(Expression::Compare {
            from: Register(0),
            by: Comparison::Equal,
            // Numbers are compared in the host's byte order.
            value: (VNI << 8).to_be().into(),
        })
}
