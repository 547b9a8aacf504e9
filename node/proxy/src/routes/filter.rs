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
const IPV6_PEERS: &str = "peers";
const ICMPV6: u8 = 58;
const PACKET_TOO_BIG: u8 = 2;
/// The offset of the MTU in that message.
const MTU_OFFSET: u32 = 4;
/// The offset of the VNI behind the start of the UDP header. A reserved byte follows it.
const VNI_OFFSET: u32 = 12;

/// The inputs of the rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Filter {
    /// The addresses of the other nodes.
    nodes: BTreeSet<IpAddr>,
    /// Those of them that the tunnel over IPv6 leads to.
    ipv6_peers: BTreeSet<IpAddr>,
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
            ipv6_peers: tunnels
                .iter()
                .filter(|it| ipv6 && it.local.is_ipv6())
                .flat_map(|it| it.routes.values().copied())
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
        batch.rewrite_table(table);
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
        if !self.ipv6_peers.is_empty() {
            self.keep_paths_wide_enough(batch, table);
        }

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

    /// Ignores a peer's "packet too big" if the tunnel could carry no IPv6 afterwards.
    ///
    /// A peer sends one when a datagram for its node port does not fit the tunnel. That lowers the path MTU of our
    /// outer packets too, and so the MTU that we report in turn. Routers' messages are not affected.
    fn keep_paths_wide_enough(&self, batch: &mut Batch, table: &Table) {
        let peers = Set::new(IPV6_PEERS, &[Type::Ip6]);
        let elements: Vec<Element> = self.ipv6_peers.iter().copied().map(Element::new).collect();
        batch.add_set(table, &peers);
        batch.add_elements(table, &peers, &elements);
        let needed = vxlan::IPV6_MIN_MTU + vxlan::overhead(true);
        let too_narrow = Rule::new()
            .is(Field::Protocol, ICMPV6)
            .is_in(&[Field::Ip6Source], IPV6_PEERS)
            .step(load(0, 1))
            .step(compare(Comparison::Equal, PACKET_TOO_BIG))
            .step(load(MTU_OFFSET, 4))
            .step(compare(Comparison::Less, needed.to_be()));
        batch.add_rule(table, "input", &too_narrow.count().drop());
    }
}

/// Matches the outer packets of our VXLAN network. The kernel drops those whose reserved byte is not zero.
fn tunneled() -> Rule {
    Rule::new()
        .is(Field::Protocol, nftables::UDP)
        .is(Field::DestinationPort, PORT)
        .step(load(VNI_OFFSET, 4))
        .step(compare(Comparison::Equal, (VNI << 8).to_be()))
}

/// Loads bytes from behind the start of the transport header.
fn load(offset: u32, length: usize) -> Expression {
    Expression::Payload {
        to: Register(0),
        header: Header::Transport,
        offset,
        length,
    }
}

/// Compares the loaded bytes. A `u32` keeps the host's byte order, so it needs `to_be`.
fn compare(by: Comparison, value: impl Into<Value>) -> Expression {
    Expression::Compare {
        from: Register(0),
        by,
        value: value.into(),
    }
}
