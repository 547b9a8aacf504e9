//! The firewall policy: which traffic counts as the cluster's own.
//!
//! Allowed are traffic of pods, traffic between nodes, and connections that a Service or a host port has forwarded
//! to a pod. Other traffic from outside, to the API server as well as to pod addresses, stays the firewall's decision.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::IpAddr;

use nftables::{Family, Hook, Prefix};

use crate::routes::VXLAN_DEVICES;

/// The bridge that connects local clusters to their host.
pub const LOCAL_CLUSTERS_BRIDGE: &str = crate::uplink::LOCAL_CLUSTERS_BRIDGE;

/// Who makes exceptions. Each has its own chains, because they start and stop independently on one host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    Node,
    LocalClusters,
}

/// The inputs of the rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Policy {
    /// The bridge of local pods.
    pub(super) interface: String,
    pub(super) cluster: Vec<Prefix>,
    /// The addresses of the other nodes and servers. All their ports are allowed, those of VXLAN and the store included.
    pub(super) peers: BTreeSet<IpAddr>,
    /// The WireGuard device and its UDP port, whose peers may have any address.
    pub(super) wireguard: Option<(String, u16)>,
}

/// The hooks at which a firewall filters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Input,
    Forward,
    Output,
}

/// One condition of an accept rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Match {
    InputInterface(String),
    OutputInterface(String),
    Source(String),
    Destination(String),
    UdpSource(u16),
    UdpDestination(u16),
    /// The packet belongs to an accepted connection.
    Established,
    /// The connection's destination was rewritten, by a Service or a host port.
    Dnat,
}

impl Direction {
    pub(super) const ALL: [Self; 3] = [Self::Input, Self::Forward, Self::Output];

    pub(super) fn of(hook: Hook) -> Option<Self> {
        match hook {
            Hook::Input => Some(Self::Input),
            Hook::Forward => Some(Self::Forward),
            Hook::Output => Some(Self::Output),
            Hook::Prerouting | Hook::Postrouting => None,
        }
    }

    /// The name of iptables' built-in chain.
    pub(super) fn builtin(self) -> &'static str {
        match self {
            Self::Input => "INPUT",
            Self::Forward => "FORWARD",
            Self::Output => "OUTPUT",
        }
    }
}

impl Owner {
    /// The owner of the exceptions for a bridge.
    pub(super) fn of(interface: &str) -> Self {
        if interface == LOCAL_CLUSTERS_BRIDGE {
            Self::LocalClusters
        } else {
            Self::Node
        }
    }

    /// The owner of a chain, if that is one of Pintle's.
    pub(super) fn of_chain(chain: &str) -> Option<Self> {
        let owns = |owner: &Self| {
            Direction::ALL
                .into_iter()
                .any(|it| owner.chain(it) == chain)
        };
        [Self::Node, Self::LocalClusters].into_iter().find(owns)
    }

    /// The name of the chain that holds its rules, in any table.
    pub(super) fn chain(self, direction: Direction) -> &'static str {
        match (self, direction) {
            (Self::Node, Direction::Input) => "PINTLE-INPUT",
            (Self::Node, Direction::Forward) => "PINTLE-FORWARD",
            (Self::Node, Direction::Output) => "PINTLE-OUTPUT",
            (Self::LocalClusters, Direction::Input) => "PINTLE-LOCAL-INPUT",
            (Self::LocalClusters, Direction::Forward) => "PINTLE-LOCAL-FORWARD",
            (Self::LocalClusters, Direction::Output) => "PINTLE-LOCAL-OUTPUT",
        }
    }
}

impl Match {
    /// The IP family of its address, if it has one.
    pub(super) fn family(&self) -> Option<Family> {
        match self {
            Self::Source(it) | Self::Destination(it) => Some(family(it.contains(':'))),
            _ => None,
        }
    }
}

impl Policy {
    pub(super) fn owner(&self) -> Owner {
        Owner::of(&self.interface)
    }

    /// Whether a table of this family sees any of the cluster's traffic.
    pub(super) fn concerns(&self, table: Family) -> bool {
        !self.rules(Direction::Input, table).is_empty()
    }

    /// The accept rules of one direction in a table of this family; each is a conjunction.
    pub(super) fn rules(&self, direction: Direction, table: Family) -> Vec<Vec<Match>> {
        let sees = |ipv6| table == Family::Inet || table == family(ipv6);
        let mut rules = Vec::new();
        for pods in self.cluster.iter().filter(|it| sees(it.is_ipv6())) {
            let mut more = self.pod_rules(direction, pods);
            more.retain(|it| !rules.contains(it));
            rules.append(&mut more);
        }
        let peers = self
            .peers
            .iter()
            .filter(|it| sees(it.is_ipv6()))
            .map(IpAddr::to_string);
        match direction {
            // Pods of other nodes are masqueraded on their way to this node's address.
            Direction::Input => rules.extend(peers.map(|peer| vec![Match::Source(peer)])),
            Direction::Output => rules.extend(peers.map(|peer| vec![Match::Destination(peer)])),
            Direction::Forward => {}
        }
        if let Some((device, port)) = self.wireguard.clone() {
            let (from, to) = (
                Match::InputInterface(device.clone()),
                Match::OutputInterface(device),
            );
            let matches = match direction {
                Direction::Input => [from, Match::UdpDestination(port)],
                Direction::Forward => [from, to],
                Direction::Output => [to, Match::UdpSource(port)],
            };
            rules.extend(matches.map(|it| vec![it]));
        }
        rules
    }

    fn pod_rules(&self, direction: Direction, pods: &Prefix) -> Vec<Vec<Match>> {
        let from_bridge = Match::InputInterface(self.interface.clone());
        let from_pods = Match::Source(pods.to_string());
        let to_pods = Match::Destination(pods.to_string());
        let peers = self
            .peers
            .iter()
            .filter(|it| it.is_ipv6() == pods.is_ipv6())
            .map(IpAddr::to_string);
        let mut rules = Vec::new();
        match direction {
            Direction::Input => {
                rules.push(vec![from_bridge]);
                for (device, ipv6) in VXLAN_DEVICES.into_iter().zip([false, true]) {
                    if self.peers.iter().any(|it| it.is_ipv6() == ipv6) {
                        rules.push(vec![Match::InputInterface(device.to_owned())]);
                    }
                }
            }
            // The subnets on that bridge come and go with the clusters.
            Direction::Forward if self.owner() == Owner::LocalClusters => {
                let to_bridge = Match::OutputInterface(self.interface.clone());
                rules.push(vec![from_bridge]);
                rules.push(vec![to_bridge.clone(), Match::Established]);
                rules.push(vec![to_bridge, Match::Dnat]);
            }
            Direction::Forward => {
                rules.push(vec![from_bridge]);
                rules.push(vec![to_pods.clone(), Match::Established]);
                rules.push(vec![from_pods.clone(), Match::Established]);
                rules.push(vec![to_pods.clone(), Match::Dnat]);
                if !self.peers.is_empty() {
                    rules.push(vec![from_pods, to_pods.clone()]);
                }
                for peer in peers {
                    rules.push(vec![Match::Source(peer.clone()), to_pods.clone()]);
                    // A node port whose endpoint is a host-network pod of that node, and its replies.
                    rules.push(vec![Match::Destination(peer.clone()), Match::Dnat]);
                    rules.push(vec![Match::Source(peer), Match::Established]);
                }
            }
            Direction::Output => {
                rules.push(vec![Match::OutputInterface(self.interface.clone())]);
                if !self.peers.is_empty() {
                    rules.push(vec![to_pods]);
                }
            }
        }
        rules
    }
}

fn family(ipv6: bool) -> Family {
    if ipv6 { Family::Ip6 } else { Family::Ip }
}
