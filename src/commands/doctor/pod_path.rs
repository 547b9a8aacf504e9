//! The check of the path that pod traffic of one family takes to another node.
//!
//! The probes go to the node's own address in its pod CIDR, which no NetworkPolicy covers: that of its tunnel device, or
//! of its bridge. TCP stands in where ICMP is filtered.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use anyhow::Context as _;
use futures::future::join_all;
use kube::Client;
use nftables::Prefix;
use proxy::wireguard;
use reconcile::call::{self, array, text};
use rtnetlink::Handle;

use super::echo::Echo;
use super::peer::{Finding, Peer};
use super::ports;
use super::route::Route;
use crate::clients::store::READ_TIMEOUT;
use crate::running::preflight::Status;

/// Normally closed, so that a host responds with a reset even if its kubelet's port is filtered.
const DISCARD_PORT: u16 = 9;

/// This node's side of the pod network.
pub(super) struct PodNetwork {
    client: Client,
    netlink: Handle,
    is_encrypted: bool,
    wireguard_port: u16,
    /// The endpoints of the WireGuard peers with a direct handshake, by key, if they can be read.
    connected: Option<BTreeMap<String, SocketAddr>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Transport {
    Direct,
    Vxlan,
    WireGuard,
}

/// What an address responds to.
enum Response {
    Echo(Echo),
    TcpOnly,
}

type Verdict = (Status, String);

impl PodNetwork {
    pub(super) async fn read(data_dir: &Path, client: Client) -> anyhow::Result<Self> {
        let (connection, netlink, _) =
            rtnetlink::new_connection().context("failed to open a netlink socket")?;
        tokio::spawn(connection);
        let is_encrypted = crate::state::settings::wireguard::is_enabled(data_dir)?;
        let (listener, connected) = match is_encrypted {
            true => (
                wireguard::listener().await,
                wireguard::connected_peers().await.ok(),
            ),
            false => (None, None),
        };
        let wireguard_port = listener.map_or(wireguard::DEFAULT_PORT, |it| it.1);
        Ok(Self {
            client,
            netlink,
            is_encrypted,
            wireguard_port,
            connected,
        })
    }

    pub(super) async fn test(&self, peer: &Peer, pods: Prefix) -> Finding {
        let check = if pods.is_ipv6() {
            "path-ipv6"
        } else {
            "path-ipv4"
        };
        let (status, message) = self.verdict(peer, pods).await;
        Finding::new(check, status, message)
    }

    async fn verdict(&self, peer: &Peer, pods: Prefix) -> Verdict {
        let Some(host) = self.endpoint(peer).or(peer.address_for(pods)) else {
            return (
                Status::Warning,
                "not tested: the Node has no InternalIP".into(),
            );
        };
        let route = Route::find(&self.netlink, bridge_address(pods))
            .await
            .unwrap_or_default();
        let uplink = Route::find(&self.netlink, host).await;
        let transport = Transport::of(&route, &peer.internal);
        let Some(transport) =
            transport.filter(|it| !self.is_encrypted || *it == Transport::WireGuard)
        else {
            return unrouted(self.is_encrypted, uplink.is_some());
        };
        let target = match transport {
            Transport::Direct => bridge_address(pods),
            Transport::Vxlan | Transport::WireGuard => pods.spare_address(),
        };
        let is_relayed = self.connected.is_some() && self.endpoint(peer).is_none();
        let outside = async {
            match is_relayed {
                true => None,
                false => probe(host, peer).await,
            }
        };
        let (mut inside, outside) = tokio::join!(probe(target, peer), outside);
        if inside.is_none() && transport == Transport::Direct {
            // The bridge comes with the first pod, and CNI plugins may have none.
            let Some(pod) = self.running_pod(peer, pods).await else {
                return (
                    Status::Ok,
                    "not tested: no pod is known to run there".into(),
                );
            };
            inside = probe(pod, peer).await;
        }
        let way = match transport {
            Transport::Direct => "directly",
            Transport::Vxlan => "through VXLAN",
            Transport::WireGuard if is_relayed => "through WireGuard, relayed by a server",
            Transport::WireGuard => "through WireGuard",
        };
        let size = match inside {
            Some(Response::Echo(echo)) => echo.largest_size(route.mtu).await,
            Some(Response::TcpOnly) => {
                let message = format!(
                    "small packets pass {way}; testing larger ones needs ICMP echo and root"
                );
                return (Status::Ok, message);
            }
            None => {
                let cause = transport.outage(peer, outside.is_some(), self.wireguard_port);
                return (Status::Failure, cause);
            }
        };
        if size < route.mtu {
            return (
                Status::Failure,
                wrong_mtu(transport, way, size, &route, uplink.as_ref()),
            );
        }
        if let (Some(Response::Echo(echo)), Some(Route { interface, mtu, .. })) = (outside, uplink)
            && let Some(path) = echo.path_mtu(mtu).await
            && path < u32::from(mtu)
            && path < u32::from(route.mtu) + transport.overhead(host)
        {
            let flag = transport.mtu_flag(path.saturating_sub(transport.overhead(host)));
            let remedy = flag.unwrap_or_else(|| {
                format!("run `ip link set {interface} mtu {path}` on the nodes")
            });
            let message = format!(
                "full-size packets pass {way}, but in fragments: the path has MTU {path}, and {interface} has {mtu}; \
                 {remedy}"
            );
            return (Status::Warning, message);
        }
        (Status::Ok, format!("packets of {size} bytes pass {way}"))
    }

    /// The address with which WireGuard has a direct handshake.
    fn endpoint(&self, peer: &Peer) -> Option<IpAddr> {
        let endpoint = self.connected.as_ref()?.get(peer.wireguard_key.as_ref()?)?;
        Some(endpoint.ip().to_canonical())
    }

    /// The address in `pods` of a running pod. A worker that may not list pods knows those behind Services.
    async fn running_pod(&self, peer: &Peer, pods: Prefix) -> Option<IpAddr> {
        let inside = |ip: &str| ip.parse::<IpAddr>().ok().filter(|ip| pods.contains(*ip));
        let path = format!(
            "/api/v1/pods?fieldSelector=status.phase%3DRunning,spec.nodeName%3D{}",
            peer.name
        );
        if let Ok(list) = call::within(READ_TIMEOUT, call::get(&self.client, &path)).await {
            let running = array(&list, "/items").iter();
            let mut ips = running.flat_map(|pod| array(pod, "/status/podIPs"));
            return ips.find_map(|it| inside(text(it, "/ip")));
        }
        let slices = call::list(&self.client, "/apis/discovery.k8s.io/v1/endpointslices");
        let slices = call::within(READ_TIMEOUT, slices).await.ok()?;
        let endpoints = slices.iter().flat_map(|it| array(it, "/endpoints"));
        let mut ready = endpoints.filter(|it| it["conditions"]["ready"] == true);
        ready.find_map(|it| inside(text(it, "/addresses/0")))
    }
}

impl Transport {
    /// `None` for a route that is not one of Pintle's to the node with these addresses.
    fn of(route: &Route, addresses: &[IpAddr]) -> Option<Self> {
        if route.interface.starts_with("pintle-wg") {
            Some(Self::WireGuard)
        } else if route.interface.starts_with("pintle-vxlan") {
            Some(Self::Vxlan)
        } else {
            addresses.contains(&route.gateway?).then_some(Self::Direct)
        }
    }

    /// The size of the headers that it adds on the way to `host`.
    fn overhead(self, host: IpAddr) -> u32 {
        let ip_header = if host.is_ipv6() { 40 } else { 20 };
        match self {
            Self::Direct => 0,
            Self::Vxlan => ip_header + 30,
            Self::WireGuard => ip_header + 40,
        }
    }

    /// The advice to set a tunnel's MTU, if its flag takes this value.
    fn mtu_flag(self, mtu: u32) -> Option<String> {
        let flag = match self {
            Self::Direct => return None,
            Self::Vxlan => "--vxlan-mtu",
            Self::WireGuard => "--wireguard-mtu",
        };
        (mtu >= u32::from(proxy::routes::MIN_TUNNEL_MTU))
            .then(|| format!("start the nodes at both ends with {flag} {mtu}"))
    }

    /// The cause and the remedy if nothing passes. `host_responds` is about the node's own address.
    fn outage(self, peer: &Peer, host_responds: bool, own_port: u16) -> String {
        let cause = match self {
            Self::Direct if host_responds => {
                "the node responds, but the link drops packets with pod addresses: turn off its source address check, \
                 allow the pod CIDR in firewalls, or start the servers with --wireguard"
            }
            Self::Direct => {
                "neither the node nor its pods respond: allow all traffic between the nodes, or, if it is behind a \
                 NAT, start the servers with --wireguard"
            }
            Self::Vxlan if host_responds => {
                "the node responds, but not through VXLAN: UDP port 4789 is blocked, so open it in both directions; if \
                 this machine is behind a NAT, start the servers with --wireguard"
            }
            Self::Vxlan => {
                "no response at the node's address or through VXLAN: if it is behind a NAT, start the servers with \
                 --wireguard; otherwise open UDP port 4789 in both directions"
            }
            Self::WireGuard if peer.wireguard_key.is_none() => {
                "the node has published no WireGuard key: upgrade it, or see its log"
            }
            Self::WireGuard => {
                return format!(
                    "no response through WireGuard: UDP port {} there or {own_port} here is blocked; open it at least \
                     on the servers, which relay for the other nodes",
                    peer.wireguard_port
                );
            }
        };
        cause.to_owned()
    }
}

async fn probe(target: IpAddr, peer: &Peer) -> Option<Response> {
    if let Some(echo) = Echo::reach(target).await {
        return Some(Response::Echo(echo));
    }
    let attempts = [peer.kubelet_port, DISCARD_PORT].map(|port| ports::connect((target, port)));
    let mut errors = join_all(attempts).await.into_iter().map(Result::err);
    let responds =
        errors.any(|error| error.is_none_or(|it| it.kind() == ErrorKind::ConnectionRefused));
    responds.then_some(Response::TcpOnly)
}

fn unrouted(is_encrypted: bool, has_route_to_host: bool) -> Verdict {
    let (status, message) = match (is_encrypted, has_route_to_host) {
        (true, _) => (
            Status::Failure,
            "this machine has no route through WireGuard: see its log",
        ),
        (false, true) => (
            Status::Ok,
            "not tested: Pintle does not route this pod CIDR, as with a CNI plugin",
        ),
        (false, false) => (
            Status::Failure,
            "there is no route to the node's address: add one, or, if it is behind a NAT, start the servers with \
             --wireguard",
        ),
    };
    (status, message.to_owned())
}

/// Where no flag helps, the uplink has to shrink by what is missing.
fn wrong_mtu(
    transport: Transport,
    way: &str,
    size: u16,
    route: &Route,
    uplink: Option<&Route>,
) -> String {
    let missing = route.mtu - size;
    let on_link = match uplink {
        Some(Route { interface, mtu, .. }) => format!(
            "run `ip link set {interface} mtu {}` on the nodes",
            mtu.saturating_sub(missing)
        ),
        None => format!("lower that of the nodes' links by {missing}"),
    };
    let flag = transport.mtu_flag(size.into());
    let remedy = flag.unwrap_or_else(|| format!("{on_link} and recreate their pods"));
    format!(
        "only packets of up to {size} bytes pass {way}, but {} has MTU {}: raise the path's MTU, or {remedy}",
        route.interface, route.mtu
    )
}

/// The pods' gateway.
fn bridge_address(pods: Prefix) -> IpAddr {
    match pods.address() {
        IpAddr::V4(ip) => IpAddr::V4((ip.to_bits() | 1).into()),
        IpAddr::V6(ip) => IpAddr::V6((ip.to_bits() | 1).into()),
    }
}
