//! The built-in bridge network: a Linux bridge on the node, and a veth pair for each pod.
//!
//! ```text
//! pod: eth0 10.88.0.2/24 ── veth… ┐
//! pod: eth0 10.88.0.3/24 ── veth… ┴ pintle0 10.88.0.1/24 ── routing and rules of the node
//! ```
//!
//! MAC addresses are derived from IP addresses, so a pod that reuses another pod's IP is reachable at once, even
//! through stale ARP and neighbor cache entries.

use std::fs::File;
use std::net::{IpAddr, Ipv6Addr};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use nftables::Prefix;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::addresses::Allocation;
use super::netlink::{Netlink, VethPair, set};
use super::range::gateway;
use super::{Error, Pod};

const INTERFACE: &str = "eth0";
/// The node needs a link-local address to solicit a pod's MAC address for a forwarded packet. The kernel's own is
/// unusable for up to two seconds after the bridge gets its first pod.
const LINK_LOCAL: Ipv6Addr = Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 1);
/// The kernel removes IPv6 from a link with a smaller MTU.
const IPV6_MIN_MTU: u32 = 1280;
/// The sysctls that pass bridged packets through netfilter. Without them, a pod's reply to another pod on the same node
/// would bypass the Service NAT that was applied to the request.
const BRIDGE_RULES: [&str; 2] = [
    "/proc/sys/net/bridge/bridge-nf-call-iptables",
    "/proc/sys/net/bridge/bridge-nf-call-ip6tables",
];

/// The built-in bridge network.
#[derive(Debug)]
pub(super) struct Bridge {
    name: String,
    /// The last setup of the bridge, which is valid unless the bridge was deleted externally.
    ready: Mutex<Option<Ready>>,
}

#[derive(Clone, Debug)]
struct Ready {
    netlink: Netlink,
    ranges: Vec<Prefix>,
    index: u32,
    mtu: Option<u32>,
}

impl Bridge {
    pub(super) fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            ready: Mutex::default(),
        }
    }

    /// Connects a pod that has these addresses.
    pub(super) async fn attach(
        &self,
        pod: &Pod,
        allocation: &Allocation,
        ranges: &[Prefix],
    ) -> Result<(), Error> {
        let bridge = self.ready(ranges).await?;
        let outside = interface(&pod.id);
        // An earlier attempt may have left the veth behind.
        bridge.netlink.delete(&outside).await?;
        let namespace = File::open(&pod.netns).map_err(Error::io("open", &pod.netns))?;
        // The IPv4 address if there is one, since those are reused soonest.
        let first = allocation
            .addresses
            .iter()
            .copied()
            .min()
            .ok_or(Error::NoCidr)?;
        let pair = VethPair {
            outside: &outside,
            inside: INTERFACE,
            mac_address: mac_address(first),
            namespace: &namespace,
            bridge: bridge.index,
            mtu: bridge.mtu,
        };
        bridge.netlink.create_veth(&pair).await?;
        configure_ipv6(&outside, false);
        let ipv6 = ranges.iter().any(Prefix::is_ipv6);
        let inner =
            Netlink::within_after(&pod.netns, move || configure_ipv6(INTERFACE, ipv6)).await?;
        inner.up("lo").await?;
        let index = inner.up(INTERFACE).await?;
        for (address, range) in allocation.addresses.iter().zip(ranges) {
            inner.add_address(index, *address, range.length()).await?;
            inner.add_default_route(index, gateway(range)).await?;
        }
        Ok(())
    }

    /// The CNI result for an attached pod, without the version.
    pub(super) fn cni_result(&self, pod: &Pod, addresses: &[IpAddr], ranges: &[Prefix]) -> Value {
        let ips = addresses.iter().zip(ranges).map(|(address, range)| {
            // Results before CNI 1.0 need the `version`, and later plugins ignore it.
            let version = if address.is_ipv6() { "6" } else { "4" };
            json!({"version": version, "interface": 2, "address": format!("{address}/{}", range.length()), "gateway": gateway(range)})
        });
        let routes = ranges.iter().map(|range| {
            let all = if range.is_ipv6() { "::/0" } else { "0.0.0.0/0" };
            json!({"dst": all, "gw": gateway(range)})
        });
        json!({
            "interfaces": [{"name": self.name}, {"name": interface(&pod.id)}, {"name": INTERFACE, "sandbox": pod.netns}],
            "ips": Value::from_iter(ips),
            "routes": Value::from_iter(routes),
        })
    }

    /// Disconnects a pod, even if its namespace no longer exists.
    pub(super) async fn detach(&self, id: &str) -> Result<(), Error> {
        let known = self.ready.lock().await.as_ref().map(|r| r.netlink.clone());
        let netlink = match known {
            Some(netlink) => netlink,
            None => Netlink::here()?,
        };
        netlink.delete(&interface(id)).await
    }

    /// Removes the gateway addresses of all other ranges, if the bridge exists.
    pub(super) async fn keep_ranges(&self, ranges: &[Prefix]) -> Result<(), Error> {
        let mut ready = self.ready.lock().await;
        ready.take_if(|known| known.ranges != ranges);
        let netlink = Netlink::here()?;
        let Some(index) = netlink.index(&self.name).await? else {
            return Ok(());
        };
        netlink.keep_addresses(index, &gateways(ranges)).await
    }

    /// Ensures that the bridge exists and has the gateway addresses.
    async fn ready(&self, ranges: &[Prefix]) -> Result<Ready, Error> {
        let mut ready = self.ready.lock().await;
        if let Some(known) = ready.as_ref().filter(|known| known.ranges == ranges)
            && known.netlink.index(&self.name).await? == Some(known.index)
        {
            return Ok(known.clone());
        }
        let netlink = match ready.take() {
            Some(known) => known.netlink,
            None => Netlink::here()?,
        };
        let first = ranges.iter().map(gateway).min().ok_or(Error::NoCidr)?;
        let index = netlink
            .create_bridge(&self.name, mac_address(first))
            .await?;
        let (name, ipv6) = (self.name.clone(), ranges.iter().any(Prefix::is_ipv6));
        super::blocking(move || configure_ipv6(&name, ipv6)).await;
        let mut mtu = netlink.mtu_of_default_route(false).await;
        if ipv6 {
            netlink.add_address(index, LINK_LOCAL.into(), 64).await?;
            let other = netlink.mtu_of_default_route(true).await;
            mtu = mtu
                .into_iter()
                .chain(other)
                .min()
                .map(|it| it.max(IPV6_MIN_MTU));
        }
        // The bridge has the MTU of its smallest port, and drops the fragments of a pod with a larger one.
        if !netlink.ports(&self.name).await?.is_empty() {
            mtu = mtu.into_iter().chain(netlink.mtu(index).await).min();
        }
        netlink.keep_addresses(index, &gateways(ranges)).await?;
        for range in ranges {
            netlink
                .add_address(index, gateway(range), range.length())
                .await?;
        }
        forward(ranges).await?;
        let created = Ready {
            mtu,
            netlink,
            ranges: ranges.to_vec(),
            index,
        };
        *ready = Some(created.clone());
        Ok(created)
    }
}

/// The bridge's addresses, with their prefix lengths.
fn gateways(ranges: &[Prefix]) -> Vec<(IpAddr, u8)> {
    ranges.iter().map(|it| (gateway(it), it.length())).collect()
}

/// Enables IP forwarding and bridge netfilter.
async fn forward(ranges: &[Prefix]) -> Result<(), Error> {
    if !Path::new(BRIDGE_RULES[0]).exists() {
        // Best effort: the module may be built in. Without it, Services fail between pods of one node.
        let loaded = tokio::process::Command::new("modprobe")
            .arg("br_netfilter")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .status()
            .await;
        if !loaded.is_ok_and(|status| status.success()) {
            tracing::warn!(
                "br_netfilter is missing: pods may not reach Service endpoints on the same node, and those that a \
                 NetworkPolicy isolates do not start"
            );
        }
    }
    enable_forwarding(ranges)
}

/// Sets the sysctls that pod traffic needs.
pub(super) fn enable_forwarding(ranges: &[Prefix]) -> Result<(), Error> {
    let mut settings = BRIDGE_RULES.map(PathBuf::from).to_vec();
    if ranges.iter().any(|range| !range.is_ipv6()) {
        settings.push("/proc/sys/net/ipv4/ip_forward".into());
    }
    for path in settings {
        set(&path, "1").map_err(Error::io("set", &path))?;
    }
    if ranges.iter().any(Prefix::is_ipv6) {
        let failed = Error::io("enable forwarding in", Path::new("/proc/sys/net/ipv6"));
        osutil::net::enable_ipv6_forwarding().map_err(failed)?;
    }
    Ok(())
}

/// Makes the bridge or a veth ignore pods that pose as routers, also in an IPv4 cluster, and skip duplicate
/// address detection.
fn configure_ipv6(interface: &str, has_address: bool) {
    let keys = ["accept_ra", "accept_redirects", "accept_dad"].into_iter();
    for key in keys.chain(has_address.then_some("disable_ipv6")) {
        let path = format!("/proc/sys/net/ipv6/conf/{interface}/{key}");
        if let Err(error) = set(Path::new(&path), "0") {
            tracing::warn!(%error, path, "failed to set sysctl");
        }
    }
}

/// The name of the host end of a pod's veth pair. Sandbox IDs are random, so a part suffices.
pub(super) fn interface(id: &str) -> String {
    use sha2::Digest as _;
    let hash = sha2::Sha256::digest(id.as_bytes());
    let number = u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]);
    format!("veth{number:08x}")
}

/// A locally administered MAC address, derived from an IP address.
fn mac_address(address: IpAddr) -> [u8; 6] {
    let [a, b, c, d] = match address {
        IpAddr::V4(address) => address.octets(),
        IpAddr::V6(address) => {
            let [.., a, b, c, d] = address.octets();
            [a, b, c, d]
        }
    };
    [0x0a, 0x58, a, b, c, d]
}
