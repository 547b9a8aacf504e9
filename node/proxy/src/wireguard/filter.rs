//! The nftables table that goes with the WireGuard device.
//!
//! It drops other nodes' pod traffic on all other interfaces, whatever the routes say. It also marks the connections of
//! pods and Services to other nodes' own addresses for the device. The host's connections are left alone: they include
//! WireGuard's packets, and the API requests that it depends on.

use std::collections::BTreeSet;
use std::net::IpAddr;

use nftables::{
    Batch, Chain, Element, Family, Field, Hook, Prefix, Rule, Set, Table, Type, Value, priority,
};

use super::nodes::Mesh;
use super::routing::MARK;
use crate::netlink::blocking;

/// The name of the table of each IP family.
pub(crate) const TABLE: &str = "pintle-wireguard";
const NODES: &str = "nodes";
const TRUSTED: &str = "trusted-nodes";

/// The inputs of the rules.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Filter {
    device: String,
    mtu: u32,
    /// The cluster's pod CIDR of each family, and this node's part of it.
    ranges: Vec<(Prefix, Prefix)>,
    nodes: BTreeSet<IpAddr>,
    trusted: BTreeSet<IpAddr>,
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
    pub(super) fn new(device: &str, mtu: u32, cluster: &[Prefix], mesh: &Mesh) -> Self {
        let with_own = |cluster: &Prefix| {
            Some((
                *cluster,
                *mesh.pods.iter().find(|it| cluster.contains(it.address()))?,
            ))
        };
        Self {
            device: device.to_owned(),
            mtu,
            ranges: cluster.iter().filter_map(with_own).collect(),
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
        let (address, destination, headers) = if ipv6 {
            (Type::Ip6, Field::Ip6Destination, 60)
        } else {
            (Type::Ip4, Field::Ip4Destination, 40)
        };
        batch.replace_table(table);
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
            Chain::filter("forward", Hook::Forward, priority::FILTER),
            Chain::filter("postrouting", Hook::Postrouting, priority::FILTER),
            // After kube-proxy's chain, which clears its mark.
            Chain::nat("source", Hook::Postrouting, priority::SRCNAT + 1),
        ] {
            batch.add_chain(table, &chain);
        }

        let device = || Value::interface(&self.device);
        let by = |interface| Rule::new().is(interface, device());
        let not_by = |interface| Rule::new().is_not(interface, device());
        let (input, output) = (Field::InputInterface, Field::OutputInterface);
        let unencrypted = |rule: Rule| {
            rule.count()
                .drop()
                .comment("pod traffic outside the tunnel")
        };
        let to = |set: &str| Rule::original_direction().is_in(&[destination], set);
        let service = to(NODES).has(Field::Status, Field::DNAT).mark(MARK);
        let leaving = by(input)
            .is_not(output, device())
            .not_to(cluster)
            .lacks(Field::State, Field::ESTABLISHED | Field::RELATED)
            .lacks(Field::Status, Field::DNAT);
        // Pods keep the MTU of the host's link, and clients outside the cluster may not receive ICMP.
        let mss = u16::try_from(self.mtu.saturating_sub(headers)).unwrap_or(u16::MAX);
        for (chain, rule) in [
            (
                "prerouting",
                unencrypted(not_by(input).from(cluster).not_from(own)),
            ),
            (
                "postrouting",
                unencrypted(not_by(output).to(cluster).not_to(own)),
            ),
            (
                "postrouting",
                unencrypted(
                    not_by(output)
                        .has(Field::Mark, MARK)
                        .is_in(&[destination], NODES),
                ),
            ),
            // Replies on connections that a host has opened before WireGuard was turned on.
            (
                "prerouting",
                Rule::new()
                    .from(own)
                    .is_in(&[destination], TRUSTED)
                    .lacks(Field::Status, Field::DNAT)
                    .mark(MARK),
            ),
            ("prerouting", to(TRUSTED).from(own).mark(MARK)),
            (
                "prerouting",
                by(input)
                    .is_in(&[destination], NODES)
                    .mark(MARK)
                    .comment("relayed"),
            ),
            ("prerouting", service.clone()),
            ("output", service),
            (
                "forward",
                leaving
                    .count()
                    .drop()
                    .comment("peers get no way into this node's networks"),
            ),
            ("forward", by(input).clamp_mss(mss)),
            ("forward", by(output).clamp_mss(mss)),
            // Replies to the node's address would not return through the tunnel.
            (
                "source",
                by(output).from_this_host().not_from(own).masquerade(),
            ),
        ] {
            batch.add_rule(table, chain, &rule);
        }
    }
}
