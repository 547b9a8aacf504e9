//! Decides which node owns which key, pod CIDR and address. A node writes its own Node, and would get the traffic to
//! whatever it claims there.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use k8s_openapi::api::core::v1::Node;
use nftables::Prefix;

use super::key::PublicKey;
use super::{DEFAULT_PORT, KEY_ANNOTATION, PORT_ANNOTATION, TRUSTED_ANNOTATION};
use crate::routes::ranges::{Conflict, Ranges};

/// A kubelet may not set this label.
const SERVER_LABEL: &str = "node-role.kubernetes.io/control-plane";

/// The fields of a Node that WireGuard needs. It has at most one address of each type and family.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct NodeInfo {
    pub(super) key: Option<PublicKey>,
    pub(super) port: u16,
    pub(super) internal: Vec<IpAddr>,
    pub(super) trusted: Vec<IpAddr>,
    external: Vec<IpAddr>,
    pods: Vec<Prefix>,
    is_server: bool,
    is_ready: bool,
    created: Option<jiff::Timestamp>,
}

/// The network as one node sees it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Mesh {
    /// This node's InternalIPs.
    pub(super) addresses: Vec<IpAddr>,
    /// This node's pod CIDRs.
    pub(super) pods: Vec<Prefix>,
    /// In the same order on all nodes.
    pub(super) peers: Vec<Peer>,
    /// The InternalIPs of the other nodes, with or without a key.
    pub(super) others: BTreeSet<IpAddr>,
    /// Those of them that a compromised node cannot have chosen.
    pub(super) trusted: BTreeSet<IpAddr>,
}

/// Another node that has a key and a pod CIDR.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Peer {
    pub(super) name: String,
    pub(super) key: PublicKey,
    /// Where it may listen, the most likely first.
    pub(super) endpoints: Vec<SocketAddr>,
    /// Its pod CIDRs and InternalIPs.
    pub(super) networks: Vec<Prefix>,
    /// An address of its device.
    pub(super) tunnel_address: IpAddr,
    pub(super) is_server: bool,
}

/// Why a claim of a node is not followed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(super) enum Problem {
    #[error(transparent)]
    Range(Conflict),
    #[error("its public key is that of the node {0}")]
    Key(String),
    #[error("its address {0} is that of the node {1}")]
    Address(IpAddr, String),
    #[error("its address {0} is in the pod CIDR, or is not a unicast address")]
    Reserved(IpAddr),
    #[error(
        "its address has changed to {0}, so pods' direct connections to that address are not encrypted; if it is \
         right, remove the Node's annotation {TRUSTED_ANNOTATION}"
    )]
    Untrusted(IpAddr),
}

impl NodeInfo {
    pub(super) fn of(node: Node) -> Self {
        let annotations = node.metadata.annotations.unwrap_or_default();
        let annotation = |name: &str| annotations.get(name).map_or("", String::as_str);
        let status = node.status.unwrap_or_default();
        let addresses = status.addresses.unwrap_or_default();
        let of_type = |name: &str| {
            let all = addresses.iter().filter(|it| it.type_ == name);
            let mut all =
                all.filter_map(|it| Some(it.address.parse::<IpAddr>().ok()?.to_canonical()));
            let first = all.next();
            let second = first.and_then(|first| all.find(|it| it.is_ipv6() != first.is_ipv6()));
            first.into_iter().chain(second).collect()
        };
        let pods = node.spec.and_then(|it| it.pod_cidrs).unwrap_or_default();
        Self {
            key: PublicKey::parse(annotation(KEY_ANNOTATION)),
            port: annotation(PORT_ANNOTATION).parse().unwrap_or(DEFAULT_PORT),
            internal: of_type("InternalIP"),
            external: of_type("ExternalIP"),
            trusted: annotation(TRUSTED_ANNOTATION)
                .split(',')
                .filter_map(|it| it.trim().parse().ok())
                .collect(),
            pods: pods.iter().filter_map(|it| it.parse().ok()).collect(),
            is_server: node
                .metadata
                .labels
                .is_some_and(|it| it.contains_key(SERVER_LABEL)),
            is_ready: status
                .conditions
                .iter()
                .flatten()
                .any(|it| it.type_ == "Ready" && it.status == "True"),
            created: node.metadata.creation_timestamp.map(|it| it.0),
        }
    }

    /// Whether it has recorded an address of the same family.
    pub(super) fn has_trusted_family(&self, address: IpAddr) -> bool {
        self.trusted
            .iter()
            .any(|it| it.is_ipv6() == address.is_ipv6())
    }

    /// Whether `address` is what a new IPv6 prefix has made of the trusted one. Either it has the same interface ID,
    /// which no other machine is likely to have, or it is on the link that the node shares with a server, where a
    /// compromised node could take any address anyway.
    fn is_renumbered_to(&self, address: IpAddr, servers: &[&Self]) -> bool {
        let recorded = self.trusted.iter().copied().find(IpAddr::is_ipv6);
        let (Some(IpAddr::V6(old)), IpAddr::V6(new)) = (recorded, address) else {
            return false;
        };
        let interface_id = &old.segments()[4..];
        // IDs that people or DHCP servers assign, such as `::10`, exist in many networks.
        let is_unique = !interface_id[..3].contains(&0);
        let has_same_id = is_unique && *interface_id == new.segments()[4..];
        let has_moved_along = |server: &&Self| {
            shares_link(old.into(), &server.trusted) && shares_link(address, &server.internal)
        };
        !shares_link(address, &self.trusted) && (has_same_id || servers.iter().any(has_moved_along))
    }
}

impl Mesh {
    /// Of two equal claims, this node's counts, then a server's, then the older node's.
    pub(super) fn of<'a>(
        own: &'a str,
        own_key: PublicKey,
        cluster: &[Prefix],
        nodes: impl Iterator<Item = (&'a str, &'a NodeInfo)>,
    ) -> (Self, BTreeSet<(String, Problem)>) {
        let mut nodes: Vec<_> = nodes.collect();
        nodes.sort_by_key(|(name, node)| (*name != own, !node.is_server, node.created, *name));
        let (mut mesh, mut problems) = (Self::default(), BTreeSet::new());
        let (mut ranges, mut keys, mut owners) = (
            Ranges::within(cluster),
            BTreeMap::from([(own_key, own)]),
            BTreeMap::new(),
        );
        let is_reserved = |address: IpAddr| {
            address.is_loopback()
                || address.is_unspecified()
                || address.is_multicast()
                || cluster.iter().any(|it| it.contains(address))
        };
        // A machine that is gone or renamed leaves a Node with its address.
        let is_live = |it: &&(&str, &NodeInfo)| it.0 == own || it.1.is_ready;
        for (name, node) in nodes.iter().filter(is_live).rev() {
            owners.extend(node.internal.iter().map(|address| (*address, *name)));
        }
        let servers: Vec<&NodeInfo> = nodes
            .iter()
            .map(|it| it.1)
            .filter(|it| it.is_server)
            .collect();
        for (name, node) in nodes {
            let mut report = |problem| drop(problems.replace((name.to_owned(), problem)));
            let mut networks = node.pods.clone();
            networks.retain(|pods| {
                ranges
                    .claim(*pods, name)
                    .map_err(|it| report(Problem::Range(it)))
                    .is_ok()
            });
            if name == own {
                (mesh.addresses, mesh.pods) = (node.internal.clone(), networks);
                continue;
            }
            let tunnel_address = networks
                .first()
                .copied()
                .map(nftables::Prefix::spare_address);
            for &address in &node.internal {
                let owner = *owners.entry(address).or_insert(name);
                if owner != name {
                    report(Problem::Address(address, owner.to_owned()));
                } else if is_reserved(address) {
                    report(Problem::Reserved(address));
                } else {
                    networks.extend(Prefix::new(
                        address,
                        if address.is_ipv6() { 128 } else { 32 },
                    ));
                    mesh.others.insert(address);
                    if node.is_server
                        || node.trusted.contains(&address)
                        || node.is_renumbered_to(address, &servers)
                    {
                        mesh.trusted.insert(address);
                    } else if node.has_trusted_family(address) {
                        report(Problem::Untrusted(address));
                    }
                }
            }
            let Some((key, tunnel_address)) = node.key.zip(tunnel_address) else {
                continue;
            };
            let owner = *keys.entry(key).or_insert(name);
            if owner != name {
                report(Problem::Key(owner.to_owned()));
                continue;
            }
            let addresses = node
                .external
                .iter()
                .chain(&node.internal)
                .filter(|it| !is_reserved(**it));
            let mut endpoints: Vec<_> = addresses
                .map(|it| SocketAddr::new(*it, node.port))
                .collect();
            endpoints.sort_by_key(|it| !mesh.is_near(it.ip()));
            mesh.peers.push(Peer {
                name: name.to_owned(),
                key,
                endpoints,
                networks,
                tunnel_address,
                is_server: node.is_server,
            });
        }
        (mesh, problems)
    }

    /// Whether an address seems to be at this node's site, where it is a shorter way than an ExternalIP.
    fn is_near(&self, address: IpAddr) -> bool {
        let site = Prefix::new(address, if address.is_ipv6() { 48 } else { 16 });
        site.is_ok_and(|site| self.addresses.iter().any(|it| site.contains(*it)))
    }
}

/// Whether an IPv6 address is in the /64 of one of `others`. IPv4 proves nothing: many sites have the same private subnet.
fn shares_link(address: IpAddr, others: &[IpAddr]) -> bool {
    let link = Prefix::new(address, 64);
    link.is_ok_and(|link| others.iter().any(|it| link.contains(*it)))
}
