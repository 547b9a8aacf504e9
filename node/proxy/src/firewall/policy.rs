//! The firewall policy: which traffic counts as the cluster's own.
//!
//! Allowed are traffic of pods, traffic between nodes, and connections that a Service or a host port has forwarded
//! to a pod. Other traffic from outside, to the API server as well as to pod addresses, stays the firewall's decision.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use nftables::{Hook, Prefix};

use crate::routes::VXLAN_DEVICE;

/// The inputs of the rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Policy {
    /// The bridge of local pods.
    pub(super) interface: String,
    pub(super) cluster_cidr: Prefix,
    /// The addresses of the other nodes and servers. All their ports are allowed, those of VXLAN and the store included.
    pub(super) peers: BTreeSet<Ipv4Addr>,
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

    /// The name of the chain that holds our rules, in any table.
    pub(super) fn chain(self) -> &'static str {
        match self {
            Self::Input => "PINTLE-INPUT",
            Self::Forward => "PINTLE-FORWARD",
            Self::Output => "PINTLE-OUTPUT",
        }
    }

    /// Whether a chain is one of ours.
    pub(super) fn is_ours(chain: &str) -> bool {
        Self::ALL.iter().any(|direction| direction.chain() == chain)
    }
}

impl Policy {
    /// The accept rules of one direction; each is a conjunction.
    pub(super) fn rules(&self, direction: Direction) -> Vec<Vec<Match>> {
        let from_bridge = Match::InputInterface(self.interface.clone());
        let from_pods = Match::Source(self.cluster_cidr.to_string());
        let to_pods = Match::Destination(self.cluster_cidr.to_string());
        let peers = self.peers.iter().map(Ipv4Addr::to_string);
        let mut rules = Vec::new();
        match direction {
            Direction::Input => {
                rules.push(vec![from_bridge]);
                if !self.peers.is_empty() {
                    rules.push(vec![Match::InputInterface(VXLAN_DEVICE.to_owned())]);
                }
                // Pods of other nodes are masqueraded on their way to this node's address.
                rules.extend(peers.map(|peer| vec![Match::Source(peer)]));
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
                rules.extend(peers.map(|peer| vec![Match::Destination(peer)]));
            }
        }
        rules
    }
}
