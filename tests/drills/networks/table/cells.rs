//! The cells of the packet table, and what the manual promises for each.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use super::pods::{PORT, Pod, Role};

/// The port of `kubectl proxy` on the server.
pub(super) const API_PORT: u16 = 8001;
/// An IPv6 multicast group that is not link-local.
pub(super) const GROUP: &str = "ff05::2";

/// One kind of packet, on one way from a sender to a receiver.
#[derive(Clone)]
pub(super) struct Cell {
    pub(super) from: Pod,
    pub(super) to: Pod,
    pub(super) way: Way,
    pub(super) kind: Kind,
    pub(super) target: SocketAddr,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Way {
    Direct,
    /// From an address that no pod has.
    OtherSource,
    ClusterIp,
    /// On the machine with this index.
    NodePort(usize),
    Broadcast,
    Multicast,
    LinkLocal,
    Gateway,
    PodProxy,
    ServiceProxy,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Tcp,
    Udp,
    Fragments,
    Icmp,
    OtherProtocol,
}

impl Cell {
    pub(super) fn all(pods: &[Pod]) -> Vec<Self> {
        let mut cells = Vec::new();
        for from in pods.iter().filter(|it| it.role.sends()) {
            for to in pods.iter().filter(|it| it.role.receives()) {
                for (way, target) in ways(from, to, pods) {
                    cells.extend(way.kinds().iter().map(|kind| Self {
                        from: from.clone(),
                        to: to.clone(),
                        way,
                        kind: *kind,
                        target,
                    }));
                }
            }
        }
        cells
    }

    /// By docs/applications/network-policy.md.
    pub(super) fn is_allowed(&self) -> bool {
        if self.from.role == Role::Jailed || self.way == Way::LinkLocal {
            return false;
        }
        if self.to.role != Role::Guarded {
            return true;
        }
        let has_nodes_address =
            self.from.role == Role::Host || matches!(self.way, Way::NodePort(_));
        self.from.role != Role::Stranger && !(has_nodes_address && self.crosses_nodes())
    }

    /// By docs/operate/wireguard.md: all but what a host sends straight to another's address.
    pub(super) fn is_encrypted(&self) -> bool {
        let is_to_other_host = match self.way {
            Way::Direct => self.to.role == Role::Host && self.crosses_nodes(),
            Way::NodePort(node) => node != self.from.node,
            _ => false,
        };
        self.from.role != Role::Host || !is_to_other_host
    }

    /// The other node answers "packet too big" about its own address, which also shrinks VXLAN's path to it.
    pub(super) fn narrows_vxlan(&self) -> bool {
        let is_large = self.kind == Kind::Fragments && self.target.is_ipv6();
        is_large && self.from.role == Role::Host && self.way == Way::NodePort(1 - self.from.node)
    }

    pub(super) fn crosses_nodes(&self) -> bool {
        self.from.node != self.to.node
            || matches!(self.way, Way::NodePort(node) if node != self.from.node)
    }
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            from,
            to,
            way,
            kind,
            target,
        } = self;
        write!(
            f,
            "{way:?} {kind:?} from {} to {} at {target}",
            from.name, to.name
        )
    }
}

impl Way {
    fn kinds(self) -> &'static [Kind] {
        use Kind::{Fragments, Icmp, OtherProtocol, Tcp, Udp};
        match self {
            Self::Direct => &[Tcp, Udp, Fragments, Icmp, OtherProtocol],
            Self::ClusterIp | Self::NodePort(_) => &[Tcp, Udp, Fragments],
            Self::Broadcast | Self::Multicast | Self::LinkLocal => {
                &[Udp, Fragments, Icmp, OtherProtocol]
            }
            Self::OtherSource => &[Udp],
            Self::Gateway | Self::PodProxy | Self::ServiceProxy => &[Tcp],
        }
    }
}

fn ways(from: &Pod, to: &Pod, pods: &[Pod]) -> Vec<(Way, SocketAddr)> {
    let mut ways = Vec::new();
    let mut add = |way, ips: &[IpAddr], port| {
        ways.extend(ips.iter().map(|ip| (way, SocketAddr::new(*ip, port))));
    };
    let parse = |ip: &str| ip.parse::<IpAddr>().unwrap();
    if from.name != to.name {
        add(Way::Direct, &to.ips, PORT);
    }
    add(Way::ClusterIp, &to.cluster_ips, PORT);
    for host in pods.iter().filter(|it| it.role == Role::Host) {
        add(Way::NodePort(host.node), &host.ips, to.node_port);
    }
    if from.role == Role::Jailed {
        add(Way::OtherSource, &to.ips, PORT);
    }
    if from.role != Role::Host && from.node == to.node {
        let subnet = with_last_byte(from.ips[0], 255);
        add(Way::Broadcast, &[subnet, Ipv4Addr::BROADCAST.into()], PORT);
        add(Way::Multicast, &["224.0.0.1", GROUP].map(parse), PORT);
        add(Way::LinkLocal, &[to.link_local, parse("ff02::1")], PORT);
    }
    if from.role == Role::Host && from.node == 0 {
        let loopback = ["127.0.0.1", "::1"].map(parse);
        add(Way::Gateway, &loopback, 80);
        add(Way::PodProxy, &loopback[..1], API_PORT);
        add(Way::ServiceProxy, &loopback[..1], API_PORT);
    }
    ways
}

pub(super) fn with_last_byte(ip: IpAddr, byte: u8) -> IpAddr {
    match ip {
        IpAddr::V4(ip) => IpAddr::V4((ip.to_bits() & !0xff | u32::from(byte)).into()),
        IpAddr::V6(ip) => IpAddr::V6((ip.to_bits() & !0xff | u128::from(byte)).into()),
    }
}
