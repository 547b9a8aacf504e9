//! nftables rules for the bridge network: masquerading (SNAT) of outbound pod traffic, and DNAT for host ports.
//!
//! ```text
//! prerouting, output ─ -99 ─▶ host ports: to this node, at a port that a pod has ─▶ that pod
//! postrouting ─ 100 ─▶ masquerade traffic that leaves the cluster, or whose replies would bypass the node
//! prerouting ─ -300 ─▶ block pod traffic to the node's loopback addresses, and pods' router advertisements
//! ```
//!
//! There is one table per IP family, named after the bridge. A table is rewritten in one transaction whenever its rules change.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;

use nftables::{
    Batch, Chain, Element, Family, Field, Hook, Prefix, Rule, Set, Table, Type, Value, conntrack,
    priority,
};

use super::netlink::set;
use super::{Port, Protocol};

/// The map of host ports without a host IP.
const ANY_IP_MAP: &str = "host-ports";
/// The map of host ports with a host IP.
const HOST_IP_MAP: &str = "host-ports-at";
/// The mark bit for possible hairpin traffic and traffic from loopback. It differs from kube-proxy's.
const MASQUERADE_MARK: u32 = 0x2000;
/// The priority before conntrack, where replies to loopback clients are still addressed to the bridge.
const RAW: i32 = -300;
/// After kube-proxy, which leaves out the ports that a pod had first. At one priority the newer chain would win.
const AFTER_SERVICES: i32 = priority::DSTNAT + 1;
const ICMPV6: u8 = 58;
/// The ICMPv6 types of router advertisements and redirects.
const ROUTER_MESSAGES: [u8; 2] = [134, 137];

/// The inputs of the nftables rules.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Rules {
    pub(super) bridge: String,
    /// The node's pod CIDRs.
    pub(super) pods: Vec<Prefix>,
    /// The cluster CIDRs, if known.
    pub(super) cluster: Vec<Prefix>,
    /// By host IP (unspecified for any), protocol number and host port.
    pub(super) ports: BTreeMap<(IpAddr, u8, u16), (IpAddr, u16)>,
}

/// The IP protocol number.
pub(super) fn number(protocol: Protocol) -> u8 {
    match protocol {
        Protocol::Tcp => nftables::TCP,
        Protocol::Udp => nftables::UDP,
        Protocol::Sctp => nftables::SCTP,
    }
}

impl Rules {
    /// Maps host ports to a pod with these addresses. In a conflict the first pod wins.
    pub(super) fn add(&mut self, addresses: &[IpAddr], ports: &[Port]) {
        for port in ports.iter().filter(|port| port.host_port != 0) {
            for address in addresses {
                let at = match port.host_ip {
                    Some(at) if at.is_ipv6() != address.is_ipv6() => continue,
                    Some(at) => at,
                    None if address.is_ipv6() => Ipv6Addr::UNSPECIFIED.into(),
                    None => Ipv4Addr::UNSPECIFIED.into(),
                };
                self.ports
                    .entry((at, number(port.protocol), port.host_port))
                    .or_insert((*address, port.container_port));
            }
        }
    }

    /// Applies the rules to the kernel.
    pub(super) fn apply(&self) -> Result<(), nftables::Error> {
        nftables::apply(&self.batch())?;
        // `route_localnet` is safe only after the guard rule is applied, and needed only with host ports.
        let has_ipv4_ports = self.ports.values().any(|(address, _)| address.is_ipv4());
        let path = format!("/proc/sys/net/ipv4/conf/{}/route_localnet", self.bridge);
        if let Err(error) = set(Path::new(&path), if has_ipv4_ports { "1" } else { "0" }) {
            tracing::warn!(%error, path, "failed to set route_localnet: host ports are unreachable on loopback addresses");
        }
        Ok(())
    }

    /// Whether the tables still exist: another program may have flushed the ruleset.
    pub(super) fn are_installed(&self) -> Result<bool, nftables::Error> {
        for pods in &self.pods {
            let family = if pods.is_ipv6() {
                Family::Ip6
            } else {
                Family::Ip
            };
            if !nftables::exists(&Table::new(family, &self.bridge))? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// A transaction that rewrites the tables with these rules.
    pub(super) fn batch(&self) -> Batch {
        let mut batch = Batch::default();
        for (family, ipv6) in [(Family::Ip, false), (Family::Ip6, true)] {
            let table = Table::new(family, &self.bridge);
            let of_family = |prefix: &&Prefix| prefix.is_ipv6() == ipv6;
            match self.pods.iter().find(of_family) {
                None => batch.remove_table(&table),
                Some(pods) => {
                    let cluster = self.cluster.iter().find(of_family).unwrap_or(pods);
                    batch.rewrite_table(&table);
                    self.add_masquerade_rules(&mut batch, &table, pods, cluster);
                    self.add_host_port_rules(&mut batch, &table, pods);
                    if ipv6 {
                        self.add_router_guard(&mut batch, &table);
                    }
                }
            }
        }
        batch
    }

    /// Also protects pods that accept advertisements, such as those that an earlier release has attached.
    fn add_router_guard(&self, batch: &mut Batch, table: &Table) {
        batch.add_chain(table, &Chain::filter("guard", Hook::Prerouting, RAW));
        for kind in ROUTER_MESSAGES {
            let rule = Rule::new()
                .is(Field::InputInterface, Value::interface(&self.bridge))
                .is(Field::Protocol, ICMPV6)
                // The type and code are where other protocols have this port. Receivers require the code 0.
                .is(Field::SourcePort, u16::from_be_bytes([kind, 0]));
            batch.add_rule(table, "guard", &rule.drop().comment("pods are no routers"));
        }
    }

    fn add_masquerade_rules(
        &self,
        batch: &mut Batch,
        table: &Table,
        pods: &Prefix,
        cluster: &Prefix,
    ) {
        let chain = "postrouting";
        batch.add_chain(
            table,
            &Chain::nat(chain, Hook::Postrouting, priority::SRCNAT),
        );
        let multicast = if pods.is_ipv6() {
            "ff00::/8"
        } else {
            "224.0.0.0/4"
        };
        let multicast = multicast.parse().expect("the CIDR is valid");
        let leaving = Rule::new()
            .from(pods)
            .not_to(cluster)
            .not_to(&multicast)
            .masquerade()
            .comment("pods that leave the cluster");
        batch.add_rule(table, chain, &leaving);
        let hairpin = Rule::new()
            .has(Field::Mark, MASQUERADE_MARK)
            .to(pods)
            .masquerade()
            .comment("host ports that this node or its pods ask for");
        batch.add_rule(table, chain, &hairpin);
    }

    fn add_host_port_rules(&self, batch: &mut Batch, table: &Table, pods: &Prefix) {
        let ipv6 = pods.is_ipv6();
        let (ip, destination) = if ipv6 {
            (Type::Ip6, Field::Ip6Destination)
        } else {
            (Type::Ip4, Field::Ip4Destination)
        };
        let port = [Field::Protocol, Field::DestinationPort];
        let keys = [destination, port[0], port[1]];
        let any_ip_map = Set::map(ANY_IP_MAP, &[Type::Protocol, Type::Port], &[ip, Type::Port]);
        let host_ip_map = Set::map(
            HOST_IP_MAP,
            &[ip, Type::Protocol, Type::Port],
            &[ip, Type::Port],
        );
        let (mut any, mut some) = (Vec::new(), Vec::new());
        for ((at, protocol, port), (address, inner)) in &self.ports {
            if address.is_ipv6() != ipv6 {
                continue;
            }
            let target: Value = (*address, *inner).into();
            if at.is_unspecified() {
                any.push(Element::new((*protocol, *port)).to(target));
            } else {
                some.push(Element::new((*at, *protocol, *port)).to(target));
            }
        }
        if any.is_empty() && some.is_empty() {
            return;
        }
        batch.add_set(table, &any_ip_map);
        batch.add_set(table, &host_ip_map);
        batch.add_elements(table, &any_ip_map, &any);
        batch.add_elements(table, &host_ip_map, &some);
        let loopback: Prefix = "127.0.0.0/8".parse().expect("the CIDR is valid");
        for (chain, hook) in [("prerouting", Hook::Prerouting), ("output", Hook::Output)] {
            batch.add_chain(table, &Chain::nat(chain, hook, AFTER_SERVICES));
            let to_local = Rule::new().to_this_host();
            if hook == Hook::Prerouting {
                batch.add_rule(
                    table,
                    chain,
                    &to_local.clone().from(pods).mark(MASQUERADE_MARK),
                );
            } else if !ipv6 {
                batch.add_rule(
                    table,
                    chain,
                    &to_local.clone().from(&loopback).mark(MASQUERADE_MARK),
                );
            }
            // The source ::1 cannot leave its interface. A client with another source reaches a host port at ::1.
            let to_local = if ipv6 && hook == Hook::Output {
                to_local.is_not(Field::Ip6Source, Ipv6Addr::LOCALHOST)
            } else {
                to_local
            };
            let at = to_local.clone().dnat_by(&keys, HOST_IP_MAP, ipv6);
            batch.add_rule(table, chain, &at);
            batch.add_rule(table, chain, &to_local.dnat_by(&port, ANY_IP_MAP, ipv6));
        }
        if !ipv6 {
            batch.add_chain(table, &Chain::filter("guard", Hook::Prerouting, RAW));
            let guard = Rule::new()
                .is(Field::InputInterface, Value::interface(&self.bridge))
                .to(&loopback)
                .drop();
            batch.add_rule(table, "guard", &guard);
        }
    }
}

/// Deletes the UDP conntrack entries of these ports. An entry does not expire while its client keeps sending, and
/// ignores new rules.
pub(super) fn delete_flows(ports: &[Port]) -> Result<(), nftables::Error> {
    let datagrams = ports.iter().filter(|port| port.protocol == Protocol::Udp);
    let keys: Vec<u16> = datagrams.map(|port| port.host_port).collect();
    if keys.is_empty() {
        return Ok(());
    }
    for ipv6 in [false, true] {
        let mut flows = conntrack::list(nftables::UDP, ipv6)?;
        flows.retain(|flow| keys.contains(&flow.destination.port()));
        conntrack::delete(&flows)?;
    }
    Ok(())
}
