//! The nftables table that goes with the WireGuard device.
//!
//! It drops other nodes' pod traffic on all other interfaces, whatever the routes say. It also marks the connections of
//! pods, Services and [`Proxies`] to other nodes' own addresses for the device. The host's other connections are left
//! alone: they include WireGuard's packets, and the API requests that it depends on. Only their TCP segments that
//! conntrack calls invalid take the device, since they could be a proxy's.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Instant;

use nftables::{
    Batch, Chain, Element, Family, Field, Hook, Prefix, Rule, Set, TCP, Table, Type, Value,
    priority,
};

use super::departed::Departed;
use super::nodes::Mesh;
use super::routing::MARK;
use crate::layout::INVALID;
use crate::netlink::blocking;

/// The name of the table of each IP family.
pub(crate) const TABLE: &str = "pintle-wireguard";
const NODES: &str = "nodes";
const TRUSTED: &str = "trusted-nodes";

/// The programs on the host that connect to endpoints without a Service's DNAT. They are told by their sockets, since
/// an endpoint may have any port of a node, also that of the API, the store or SSH.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Proxies {
    /// The UID of the gateway.
    pub user: u32,
    /// The packet mark with which the API server connects to pods.
    pub mark: u32,
}

/// The inputs of the rules.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Filter {
    device: String,
    mtu: u32,
    /// The cluster's pod CIDR of each family, and this node's part of it.
    ranges: Vec<(Prefix, Prefix)>,
    proxies: Option<Proxies>,
    /// This node's InternalIPs.
    addresses: Vec<IpAddr>,
    nodes: BTreeSet<IpAddr>,
    trusted: BTreeSet<IpAddr>,
}

/// What the sets of addresses have had lately.
#[derive(Default)]
pub(super) struct History {
    nodes: Departed,
    trusted: Departed,
}

impl History {
    /// Reads what an earlier process has left in the kernel. It blocks.
    pub(super) fn read() -> Result<Self, nftables::Error> {
        let read = |set| -> Result<Departed, nftables::Error> {
            let of = |family| nftables::addresses_in(&Table::new(family, TABLE), set);
            Ok(Departed::after(
                [of(Family::Ip)?, of(Family::Ip6)?].concat(),
            ))
        };
        Ok(Self {
            nodes: read(NODES)?,
            trusted: read(TRUSTED)?,
        })
    }

    pub(super) fn add_to(&mut self, filter: &mut Filter, own: &[IpAddr]) {
        let now = Instant::now();
        self.nodes.add_to(&mut filter.nodes, own, now);
        self.trusted.add_to(&mut filter.trusted, own, now);
    }
}

/// Makes the tables match `wanted`, or removes them. `applied` is what the last call has left.
pub(super) async fn sync(
    wanted: Option<Filter>,
    applied: &mut Option<Filter>,
) -> Result<(), nftables::Error> {
    let mut batch = Batch::default();
    for family in [Family::Ip, Family::Ip6] {
        let table = Table::new(family, TABLE);
        let exists = blocking(move || nftables::exists(&Table::new(family, TABLE))).await?;
        match &wanted {
            Some(filter) if !exists || wanted != *applied => filter.write(&mut batch, &table),
            None if exists => batch.remove_table(&table),
            _ => {}
        }
    }
    if !batch.is_empty() {
        blocking(move || nftables::apply(&batch)).await?;
    }
    *applied = wanted;
    Ok(())
}

impl Filter {
    pub(super) fn new(
        device: &str,
        mtu: u32,
        cluster: &[Prefix],
        mesh: &Mesh,
        proxies: Option<Proxies>,
    ) -> Self {
        let with_own = |cluster: &Prefix| {
            Some((
                *cluster,
                *mesh.pods.iter().find(|it| cluster.contains(it.address()))?,
            ))
        };
        Self {
            device: device.to_owned(),
            mtu,
            proxies,
            ranges: cluster.iter().filter_map(with_own).collect(),
            addresses: mesh.addresses.clone(),
            nodes: mesh.others.clone(),
            trusted: mesh.trusted.clone(),
        }
    }

    /// Without a pod CIDR of the table's family, as after the Node's deletion, the table stays as it is.
    fn write(&self, batch: &mut Batch, table: &Table) {
        let ipv6 = table.family == Family::Ip6;
        let Some((cluster, own)) = self.ranges.iter().find(|it| it.0.is_ipv6() == ipv6) else {
            return;
        };
        let address = if ipv6 { Type::Ip6 } else { Type::Ip4 };
        batch.rewrite_table(table);
        for (name, addresses) in [(NODES, &self.nodes), (TRUSTED, &self.trusted)] {
            let set = Set::new(name, &[address]);
            let elements: Vec<_> = addresses
                .iter()
                .copied()
                .filter(|it| it.is_ipv6() == ipv6)
                .map(Element::new)
                .collect();
            batch.add_set(table, &set);
            batch.add_elements(table, &set, &elements);
        }
        for chain in [
            Chain::filter("prerouting", Hook::Prerouting, priority::DSTNAT + 10),
            Chain::route("output", priority::DSTNAT + 10),
            Chain::new("to-node"),
            Chain::filter("forward", Hook::Forward, priority::FILTER),
            Chain::filter("postrouting", Hook::Postrouting, priority::FILTER),
            // After kube-proxy's chain, which clears its mark.
            Chain::nat("source", Hook::Postrouting, priority::SRCNAT + 1),
        ] {
            batch.add_chain(table, &chain);
        }
        let rules = [
            self.drops(cluster, own),
            self.steering(own),
            self.host_steering(ipv6),
            self.kept_sources(ipv6),
            self.rewrites(own),
        ];
        for (chain, rule) in rules.iter().flatten() {
            batch.add_rule(table, chain, rule);
        }
    }

    fn drops(&self, cluster: &Prefix, own: &Prefix) -> Rules {
        let device = || Value::interface(&self.device);
        let arriving = Rule::new().is_not(Field::InputInterface, device());
        let leaving = Rule::new().is_not(Field::OutputInterface, device());
        let marked = leaving
            .clone()
            .has(Field::Mark, MARK)
            .is_in(&[Field::destination(own.is_ipv6())], NODES);
        let unencrypted = |rule: Rule| {
            rule.count()
                .drop()
                .comment("pod traffic outside the tunnel")
        };
        let transit = self
            .by(Field::InputInterface)
            .is_not(Field::OutputInterface, device())
            .not_to(cluster)
            .lacks(Field::State, Field::ESTABLISHED | Field::RELATED)
            .lacks(Field::Status, Field::DNAT)
            .comment("peers get no way into this node's networks");
        // Only its connection could tell whether it belongs into the tunnel.
        let forgotten = leaving
            .clone()
            .has(Field::State, INVALID)
            .is(Field::Protocol, TCP)
            .from(own)
            .not_to(own);
        vec![
            (
                "prerouting",
                unencrypted(arriving.from(cluster).not_from(own)),
            ),
            ("postrouting", unencrypted(forgotten)),
            ("postrouting", unencrypted(leaving.to(cluster).not_to(own))),
            ("postrouting", unencrypted(marked)),
            ("forward", transit.count().drop()),
        ]
    }

    /// Marks the forwarded packets for other nodes' own addresses.
    fn steering(&self, own: &Prefix) -> Rules {
        let destination = [Field::destination(own.is_ipv6())];
        let to = |set: &str| Rule::original_direction().is_in(&destination, set);
        // On connections that a host has opened before WireGuard was turned on.
        let replies = Rule::new()
            .from(own)
            .is_in(&destination, TRUSTED)
            .lacks(Field::Status, Field::DNAT);
        let relayed = self
            .by(Field::InputInterface)
            .is_in(&destination, NODES)
            .comment("relayed");
        let service = to(NODES).has(Field::Status, Field::DNAT);
        [replies, to(TRUSTED).from(own), relayed, service]
            .map(|rule| ("prerouting", rule.mark(MARK)))
            .into()
    }

    /// Marks the host's own packets. Their connection has the mark too, since a socket still sends when it is closed and
    /// has no user.
    fn host_steering(&self, ipv6: bool) -> Rules {
        let destination = [Field::destination(ipv6)];
        // A proxy's connection, or one from before WireGuard was turned on, has the other node's own address as its source.
        let from_node = Rule::original_direction()
            .is(Field::InputInterface, Value::interface(&self.device))
            .lacks(Field::State, Field::RELATED)
            .is_in(&[Field::source(ipv6)], TRUSTED);
        let opened = Rule::original_direction().is_in(&destination, NODES);
        let marked = Rule::new()
            .has(Field::ConnectionMark, MARK)
            .is_in(&destination, NODES)
            .mark(MARK);
        // It may be a proxy's. Any other is as well delivered through the tunnel.
        let forgotten = Rule::new()
            .has(Field::State, INVALID)
            .is(Field::Protocol, TCP)
            .is_in(&destination, NODES);
        let mut rules = vec![
            ("prerouting", from_node.mark_connection(MARK)),
            ("prerouting", marked.clone()),
            ("output", opened.jump("to-node")),
            ("output", marked),
            ("output", forgotten.mark(MARK)),
            (
                "to-node",
                Rule::new().has(Field::Status, Field::DNAT).mark(MARK),
            ),
        ];
        if let Some(proxies) = self.proxies {
            for sender in [
                Rule::of_user(proxies.user),
                Rule::new().is(Field::Mark, proxies.mark),
            ] {
                // The UDP packets of the kernel's WireGuard belong to the socket whose data they carry.
                let inner = sender.is(Field::Protocol, TCP);
                rules.push(("to-node", inner.mark_connection(MARK)));
            }
        }
        rules
    }

    /// Exempts the [`Proxies`] from masquerading, since applications trust a proxy by its address. They run on servers,
    /// whose InternalIPs every peer trusts and so answers through the tunnel.
    fn kept_sources(&self, ipv6: bool) -> Rules {
        let proxied = self
            .by(Field::OutputInterface)
            .has(Field::ConnectionMark, MARK)
            .lacks(Field::Status, Field::DNAT);
        let own = self.addresses.iter().filter(|it| it.is_ipv6() == ipv6);
        own.map(|it| {
            (
                "source",
                proxied.clone().is(Field::source(ipv6), *it).accept(),
            )
        })
        .collect()
    }

    fn rewrites(&self, own: &Prefix) -> Rules {
        // Pods and marked sockets keep the MTU of the host's link, and clients outside the cluster may not receive ICMP.
        let headers = if own.is_ipv6() { 60 } else { 40 };
        let mss = u16::try_from(self.mtu.saturating_sub(headers)).unwrap_or(u16::MAX);
        let leaving = || self.by(Field::OutputInterface);
        vec![
            ("prerouting", self.by(Field::InputInterface).clamp_mss(mss)),
            ("postrouting", leaving().clamp_mss(mss)),
            // Replies to the node's address would not return through the tunnel.
            (
                "source",
                leaving().from_this_host().not_from(own).masquerade(),
            ),
        ]
    }

    /// Matches the packets that have the device as this interface.
    fn by(&self, interface: Field) -> Rule {
        Rule::new().is(interface, Value::interface(&self.device))
    }
}

/// Rules, each with the name of its chain.
type Rules = Vec<(&'static str, Rule)>;
