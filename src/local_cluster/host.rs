//! What a running cluster has in the host's network.
//!
//! Its nodes are ports of a switch: a bridge in a namespace of its own, so that the host's netfilter rules never see
//! their traffic with each other. The switch has one link to a bridge on the host, which all clusters share, and with
//! it IP forwarding and the exceptions in the host's firewall. The last cluster to stop removes those.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow};
use nftables::{Batch, Chain, Family, Field, Hook, Prefix, Rule, Table, Value, priority};
use proxy::firewall::Firewall;
use proxy::uplink::Uplink;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::addresses::Subnet;
use super::links::{self, BRIDGE, Links};
use super::network::{IpFamily, subnet_of};
use super::state::{Home, Spec};
use super::{hosts_file, note, routing};
use crate::host::ip_family::HasFamily as _;
use crate::host::machine;
use crate::running::local_node::claim;
use crate::state::data_dir::LOCAL_CLUSTERS_RUN_DIR as RUN_DIR;

/// The bridge in a cluster's own namespace.
pub(crate) const SWITCH: &str = "switch";
/// The bridge of a node on the host itself.
const NODE_BRIDGE: &str = "pintle0";
/// Exists in [`RUN_DIR`] once a cluster with IPv6 has started.
const IPV6_MARKER: &str = "has-ipv6";
const IP_FORWARD: &str = "/proc/sys/net/ipv4/ip_forward";
/// A file in [`RUN_DIR`], locked by the relay that maintains the exceptions in the firewall.
const FIREWALL_TURN: &str = "firewall.lock";
pub(super) const REPAIR_INTERVAL: Duration = Duration::from_secs(2);

/// Serializes the choice of addresses, and changes to what the clusters share.
pub(crate) fn lock() -> anyhow::Result<File> {
    let directory = osutil::fs::parent(Path::new(RUN_DIR));
    let lock = || {
        fs::create_dir_all(directory)?;
        let file = File::open(directory)?;
        file.lock().map(|()| file)
    };
    lock().with_context(|| format!("failed to lock {}", directory.display()))
}

/// Connects a new switch to the host, and returns its namespace. The caller holds the [`lock`].
pub(crate) async fn connect(home: &Home, spec: &Spec) -> anyhow::Result<File> {
    let (namespace, host) = (links::new_namespace()?, Links::of_host()?);
    osutil::fs::create_private_dir(Path::new(RUN_DIR))?;
    fs::write(claim_of(home), "")?;
    for (node, _) in claim::holders() {
        Uplink::share_records(&node.firewall_dir(), Path::new(RUN_DIR))
            .context("failed to record the state of IP forwarding")?;
    }
    for gateway in spec.gateways() {
        let address = machine::address_of(gateway.family()).unwrap_or(gateway);
        uplink(address, gateway).context("failed to record the state of IP forwarding")?;
    }
    if spec.ip_family.has_ipv6() {
        fs::write(Path::new(RUN_DIR).join(IPV6_MARKER), "")?;
    }
    let bridge = host.add_bridge(BRIDGE).await?;
    for gateway in spec.gateways() {
        host.add_address(bridge, gateway).await?;
    }
    let name = link_name(home);
    host.add_pair(&name, bridge, &namespace, spec.subnet.address(0))
        .await?;
    let inside = Links::of(&namespace)?;
    let mtu = routing::cluster_mtu(&host).await?;
    host.set_mtu(&name, mtu).await?;
    inside.set_mtu("eth0", mtu).await?;
    let switch = inside.add_bridge(SWITCH).await?;
    inside.attach("eth0", Some(switch)).await?;
    inside.set_up("eth0").await?;
    for link in [&name, BRIDGE] {
        host.index(link).await?;
    }
    forward(spec.ip_family)?;
    Ok(namespace)
}

/// Removes what [`connect`] and the cluster's relay have added. The relay has ended.
pub(crate) async fn disconnect(home: &Home, spec: Option<&Spec>) -> anyhow::Result<()> {
    let (_lock, host) = (lock()?, Links::of_host()?);
    if let Err(error) = hosts_file::set(home, &[]) {
        note(&format!(
            "The names of the Services were not removed: {error:#}"
        ));
    }
    for table in [table(home, false), table(home, true)] {
        // A kernel without nftables has no table either.
        if nftables::exists(&table).unwrap_or(false) {
            let mut batch = Batch::default();
            batch.remove_table(&table);
            nftables::apply(&batch).context("failed to remove the cluster's nftables table")?;
        }
    }
    host.delete(&link_name(home)).await?;
    sys::fs::remove_tree(&control_socket(home))?;
    if let Some(bridge) = host.find(BRIDGE).await?
        && host.has_ports(bridge).await?
    {
        // While this cluster was stopped, one of another state directory may have taken its subnet.
        if let Some(spec) = spec.filter(|_| claim_of(home).exists()) {
            routing::remove_node_routes(&host, &spec.subnets()).await?;
            for gateway in spec.gateways() {
                host.delete_address(bridge, gateway).await?;
            }
            fs::remove_file(claim_of(home))?;
        }
    } else {
        host.delete(BRIDGE).await?;
        clear_shared().await?;
    }
    routing::remove_unused_rules(&host).await
}

/// Where the cluster's relay listens for commands.
pub(super) fn control_socket(home: &Home) -> PathBuf {
    claim_of(home).with_extension("sock")
}

/// Rewrites the cluster's tables. `dns` has the relay's UDP and TCP sockets.
pub(crate) fn apply_rules(home: &Home, spec: &Spec, dns: [SocketAddr; 2]) -> anyhow::Result<()> {
    let mut batch = Batch::default();
    for gateway in spec.gateways() {
        add_table(&mut batch, home, spec, gateway, dns);
    }
    nftables::apply(&batch).map_err(|error| {
        anyhow!("failed to add NAT rules ({error}): the kernel needs the modules nf_tables, nft_nat and nft_masq")
    })
}

/// Whether the cluster's tables exist. A reload of the host's firewall removes them.
pub(super) fn has_rules(home: &Home, spec: &Spec) -> bool {
    let has_table = |it: &IpAddr| nftables::exists(&table(home, it.is_ipv6())).unwrap_or(true);
    spec.gateways().iter().all(has_table)
}

/// Maintains the firewall's exceptions for the bridge, in the relay of one cluster at a time.
pub(super) async fn maintain_firewall(subnet: Subnet) -> anyhow::Result<()> {
    let turn = File::create(Path::new(RUN_DIR).join(FIREWALL_TURN))?;
    while turn.try_lock().is_err() {
        tokio::time::sleep(REPAIR_INTERVAL).await;
    }
    loop {
        let stop = CancellationToken::new();
        let _stop = stop.clone().drop_guard();
        let family = shared_family();
        let subnets = family.on_link(subnet.gateway()).into_iter().map(subnet_of);
        let (_sender, machines) = watch::channel(BTreeSet::new());
        tokio::spawn(firewall(BRIDGE, subnet.pool()).run(subnets.collect(), machines, stop));
        while shared_family() == family {
            tokio::time::sleep(REPAIR_INTERVAL).await;
        }
    }
}

/// Maintains the limits of forwarding, in the relay of one cluster at a time.
pub(super) async fn limit_forwarding(subnet: Subnet) -> anyhow::Result<()> {
    let turn = File::open(RUN_DIR)?;
    while turn.try_lock().is_err() {
        tokio::time::sleep(REPAIR_INTERVAL).await;
    }
    let failures = reconcile::FailureLog::default();
    let mut guards = BTreeMap::new();
    loop {
        for gateway in shared_family().on_link(subnet.gateway()) {
            let guard = guards.entry(gateway).or_default();
            if let Err(error) = repair_guard(gateway, guard).await {
                failures.warn("limit IP forwarding", gateway, error);
            }
        }
        tokio::time::sleep(REPAIR_INTERVAL).await;
    }
}

/// What a relay has written to limit forwarding in one IP family.
#[derive(Default)]
struct Guard {
    /// The host's address at that time, or `None` if the table must be written again.
    address: Option<IpAddr>,
    /// All that have had a default route.
    interfaces: BTreeSet<String>,
}

/// Limits forwarding in the gateway's family. A node of `pintle up` on the host uses the same table, and has precedence
/// in its own families.
async fn repair_guard(gateway: IpAddr, guard: &mut Guard) -> io::Result<()> {
    let family = gateway.family();
    if claim::holders()
        .iter()
        .any(|(_, node)| node.may_use(family))
    {
        guard.address = None;
        return Ok(());
    }
    // Until there is a default route, there are no neighbors to keep out.
    let Some(address) = machine::address_of(family).ok().or(guard.address) else {
        return Ok(());
    };
    let routes = if gateway.is_ipv6() {
        machine::ipv6::routes()
    } else {
        machine::routes()
    };
    // A VPN overrides the LAN's default route without removing it.
    for route in routes {
        let is_default = route.network.length() == 0 && route.has_gateway;
        if is_default && guard.interfaces.insert(route.interface) {
            guard.address = None;
        }
    }
    let has_moved = guard.address != Some(address);
    let uplink = uplink(address, gateway)?;
    uplink
        .repair_among(has_moved, &mut guard.interfaces)
        .await?;
    guard.address = Some(address);
    Ok(())
}

/// Removes what all clusters share, after the last one has left the bridge.
async fn clear_shared() -> anyhow::Result<()> {
    let run_dir = Path::new(RUN_DIR);
    if !run_dir.exists() {
        return Ok(());
    }
    for (node, _) in claim::holders() {
        Uplink::share_records(run_dir, &node.firewall_dir())
            .context("failed to leave IP forwarding to this machine's node")?;
    }
    let mut bridges = vec![BRIDGE];
    if !has_node() {
        let cleared = Uplink::clear(run_dir, &[BRIDGE]).await;
        cleared.context("failed to restore IP forwarding")?;
        // A relay of an earlier release has its exceptions in the chains of a node.
        bridges.push(NODE_BRIDGE);
    }
    for bridge in bridges {
        let cleared = firewall(bridge, "0.0.0.0/0".parse()?).clear().await;
        cleared.context("failed to remove the rules in the host firewall")?;
    }
    Ok(sys::fs::remove_tree(run_dir)?)
}

/// Adds the cluster's table of the gateway's family.
fn add_table(batch: &mut Batch, home: &Home, spec: &Spec, gateway: IpAddr, dns: [SocketAddr; 2]) {
    let (table, nodes) = (table(home, gateway.is_ipv6()), subnet_of(gateway));
    let bridge = || Value::interface(BRIDGE);
    batch.rewrite_table(&table);
    for chain in [
        Chain::nat("prerouting", Hook::Prerouting, priority::DSTNAT),
        Chain::filter("forward", Hook::Forward, priority::FILTER),
        Chain::nat("postrouting", Hook::Postrouting, priority::SRCNAT),
    ] {
        batch.add_chain(&table, &chain);
    }
    // A resolver on the host may have taken port 53 on all addresses.
    let sockets = [nftables::UDP, nftables::TCP].into_iter().zip(dns);
    for (protocol, relay) in sockets.filter(|(_, relay)| relay.ip() == gateway) {
        let destination = match gateway {
            IpAddr::V4(_) => Field::Ip4Destination,
            IpAddr::V6(_) => Field::Ip6Destination,
        };
        let query = Rule::new()
            .is(destination, gateway)
            .is(Field::Protocol, protocol)
            .is(Field::DestinationPort, 53_u16);
        batch.add_rule(&table, "prerouting", &query.dnat(relay));
    }
    let mut ranges = vec![nodes];
    if spec.routes_services {
        ranges.extend(spec.service_ranges());
    }
    for range in ranges.iter().filter(|it| it.is_ipv6() == gateway.is_ipv6()) {
        let inbound = Rule::new()
            .to(range)
            .is_not(Field::InputInterface, bridge())
            .is(Field::OutputInterface, bridge())
            .lacks(Field::State, Field::ESTABLISHED | Field::RELATED)
            .lacks(Field::Status, Field::DNAT);
        batch.add_rule(&table, "forward", &inbound.drop());
    }
    // A route may have a smaller MTU than the nodes, as that of a VPN, and its far end may send no ICMP.
    for direction in [Rule::new().from(&nodes), Rule::new().to(&nodes)] {
        batch.add_rule(&table, "forward", &direction.clamp_mss_to_route());
    }
    let outbound = Rule::new()
        .from(&nodes)
        .is_not(Field::OutputInterface, bridge())
        .is_not(Field::OutputInterface, Value::interface("lo"));
    let comment = format!("local cluster {}", home.name);
    batch.add_rule(
        &table,
        "postrouting",
        &outbound.masquerade().comment(comment),
    );
}

/// Exists while the cluster may have its subnet on the bridge.
fn claim_of(home: &Home) -> PathBuf {
    Path::new(RUN_DIR).join(&home.id)
}

/// Whether `pintle up` or `pintle join` has a node in the host's own network.
fn has_node() -> bool {
    !claim::holders().is_empty()
}

/// Records whether the host forwards. Its neighbors may then reach only the gateway, which is its own address.
fn uplink(address: IpAddr, gateway: IpAddr) -> io::Result<Uplink> {
    let own = routing::single_address(gateway);
    let (nodes, run_dir) = (subnet_of(gateway), Path::new(RUN_DIR));
    Uplink::prepare(address, nodes, Some(own), run_dir)
}

/// The families that the host forwards for all clusters together.
fn shared_family() -> IpFamily {
    match Path::new(RUN_DIR).join(IPV6_MARKER).exists() {
        true => IpFamily::Dual,
        false => IpFamily::Ipv4,
    }
}

fn firewall(bridge: &str, pool: Prefix) -> Firewall {
    Firewall {
        interface: bridge.to_owned(),
        cluster_cidr: pool,
        state_dir: RUN_DIR.into(),
    }
}

/// Enables IP forwarding, unless it is on.
pub(super) fn forward(family: IpFamily) -> anyhow::Result<()> {
    let failed = "failed to enable IP forwarding";
    if family.has_ipv6() {
        osutil::net::enable_ipv6_forwarding().context(failed)?;
    }
    if fs::read_to_string(IP_FORWARD).context(failed)?.trim() == "0" {
        fs::write(IP_FORWARD, "1").context(failed)?;
    }
    Ok(())
}

fn link_name(home: &Home) -> String {
    format!("veth-{}", home.id)
}

fn table(home: &Home, is_ipv6: bool) -> Table {
    let family = if is_ipv6 { Family::Ip6 } else { Family::Ip };
    Table::new(family, &format!("pintle-cluster-{}", home.id))
}
