//! The nftables tables that go with the VXLAN devices, one for each IP family of inner or outer packets.
//!
//! VXLAN has no authentication, so the table accepts it only from nodes, and forwards none to them: a pod's packets
//! would arrive with its node's address. The rules match our VNI only, and leave other VXLAN networks alone.

use std::collections::BTreeSet;
use std::net::IpAddr;

use nftables::expression::{Comparison, Header};
use nftables::{
    Batch, Chain, Element, Expression, Family, Field, Hook, Register, Rule, Set, Table, Type,
    Value, priority,
};

use super::Routes;
use super::vxlan::{self, DEVICE, PORT, Tunnel, VNI};
use crate::netlink::blocking;

const NODES: &str = "nodes";
/// The offset of the VNI behind the start of the UDP header. A reserved byte follows it.
const VNI_OFFSET: u32 = 12;

/// The inputs of the rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Filter {
    /// The addresses of the other nodes.
    nodes: BTreeSet<IpAddr>,
    /// The names of the devices, with their MTUs.
    devices: Vec<(&'static str, u32)>,
}

/// Makes the table match `wanted`, or removes it. `applied` is what the last call has left.
pub(super) async fn sync(
    ipv6: bool,
    wanted: Option<Filter>,
    applied: &mut Option<Filter>,
) -> Result<(), nftables::Error> {
    let table = Table::new(if ipv6 { Family::Ip6 } else { Family::Ip }, DEVICE);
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
    /// The filter of one IP family, if a tunnel uses that family.
    pub(super) fn of(ipv6: bool, tunnels: &[Tunnel], routes: &Routes) -> Option<Self> {
        let is_used = tunnels
            .iter()
            .any(|it| it.local.is_ipv6() == ipv6 || it.carries(ipv6));
        let device = |it: &Tunnel| (vxlan::name(it.local.is_ipv6()), it.mtu);
        is_used.then(|| Self {
            nodes: routes
                .values()
                .copied()
                .filter(|it| it.is_ipv6() == ipv6)
                .collect(),
            devices: tunnels.iter().map(device).collect(),
        })
    }

    fn write(&self, batch: &mut Batch, table: &Table) {
        // `headers` is the size of the IP and TCP headers.
        let (address, source, destination, headers) = match table.family {
            Family::Ip6 => (Type::Ip6, Field::Ip6Source, Field::Ip6Destination, 60),
            _ => (Type::Ip4, Field::Ip4Source, Field::Ip4Destination, 40),
        };
        batch.replace_table(table);
        let nodes = Set::new(NODES, &[address]);
        let elements: Vec<Element> = self.nodes.iter().copied().map(Element::new).collect();
        batch.add_set(table, &nodes);
        batch.add_elements(table, &nodes, &elements);

        for (name, hook) in [("input", Hook::Input), ("forward", Hook::Forward)] {
            batch.add_chain(table, &Chain::filter(name, hook, priority::FILTER));
        }
        let foreign = tunneled().is_not_in(&[source], NODES);
        let foreign = foreign.count().drop().comment("VXLAN is for nodes only");
        batch.add_rule(table, "input", &foreign);
        let relayed = tunneled().is_in(&[destination], NODES);
        batch.add_rule(table, "forward", &relayed.count().drop());

        // It runs after kube-proxy's chain, which clears its mark.
        let chain = Chain::nat("postrouting", Hook::Postrouting, priority::SRCNAT + 1);
        batch.add_chain(table, &chain);
        for &(device, mtu) in &self.devices {
            // Pods keep the MTU of the host's link, and clients outside the cluster may not receive ICMP.
            let mss = u16::try_from(mtu.saturating_sub(headers)).unwrap_or(u16::MAX);
            for interface in [Field::InputInterface, Field::OutputInterface] {
                let crossing = Rule::new().is(interface, Value::interface(device));
                batch.add_rule(table, "forward", &crossing.clamp_mss(mss));
            }
            // For sockets that are bound to the node's address.
            let leaving = Rule::new().is(Field::OutputInterface, Value::interface(device));
            batch.add_rule(table, "postrouting", &leaving.from_this_host().masquerade());
        }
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
