//! What a running cluster has in the host's network.
//!
//! Its nodes are ports of a switch: a bridge in a namespace of its own, so that the host's netfilter rules never see
//! their traffic with each other. The switch has one link to a bridge on the host, which all clusters share, and with
//! it IP forwarding and the exceptions in the host's firewall. The last cluster to stop removes those.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow};
use nftables::{Batch, Chain, Family, Field, Hook, Rule, Table, Value, priority};
use proxy::firewall::Firewall;
use proxy::uplink::Uplink;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::addresses::Subnet;
use super::links::{self, Links};
use super::network::{IpFamily, pool_of, subnet_of};
use super::state::{Home, Spec};
use crate::host::ip_family::HasFamily as _;
use crate::host::machine;
use crate::running::local_node::claim;

/// The bridge on the host.
pub(crate) const BRIDGE: &str = "pintle-local";
/// The bridge in a cluster's own namespace.
pub(crate) const SWITCH: &str = "switch";
/// Records what was changed on the host; emptied at boot.
const RUN_DIR: &str = "/run/pintle/clusters";
/// Exists in [`RUN_DIR`] once a cluster with IPv6 has started.
const IPV6_MARKER: &str = "has-ipv6";
const IP_FORWARD: &str = "/proc/sys/net/ipv4/ip_forward";
const REPAIR_INTERVAL: Duration = Duration::from_secs(2);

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
    for gateway in spec.gateways() {
        uplink(gateway).context("failed to record the state of IP forwarding")?;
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
    let switch = inside.add_bridge(SWITCH).await?;
    inside.attach("eth0", Some(switch)).await?;
    inside.set_up("eth0").await?;
    for link in [&name, BRIDGE] {
        host.index(link).await?;
    }
    forward(spec.ip_family).context("failed to enable IP forwarding")?;
    Ok(namespace)
}

/// Removes what [`connect`] and the cluster's relay have added. The relay has ended.
pub(crate) async fn disconnect(home: &Home, spec: Option<&Spec>) -> anyhow::Result<()> {
    let (_lock, host) = (lock()?, Links::of_host()?);
    for table in [table(home, false), table(home, true)] {
        // A kernel without nftables has no table either.
        if nftables::exists(&table).unwrap_or(false) {
            let mut batch = Batch::default();
            batch.remove_table(&table);
            nftables::apply(&batch).context("failed to remove the cluster's nftables table")?;
        }
    }
    host.delete(&link_name(home)).await?;
    if let Some(bridge) = host.find(BRIDGE).await? {
        if host.has_ports(bridge).await? {
            // While this cluster was stopped, one of another state directory may have taken its subnet.
            return match spec.filter(|_| claim_of(home).exists()) {
                Some(spec) => {
                    for gateway in spec.gateways() {
                        host.delete_address(bridge, gateway).await?;
                    }
                    Ok(fs::remove_file(claim_of(home))?)
                }
                None => Ok(()),
            };
        }
        host.delete(BRIDGE).await?;
    }
    let run_dir = Path::new(RUN_DIR);
    if !run_dir.exists() {
        return Ok(());
    }
    if !has_node() {
        let cleared = Uplink::clear(run_dir, &[BRIDGE]).await;
        cleared.context("failed to restore IP forwarding")?;
        let any = "0.0.0.0/0".parse()?;
        let cleared = firewall(any).clear().await;
        cleared.context("failed to remove the rules in the host firewall")?;
    }
    Ok(sys::fs::remove_tree(run_dir)?)
}

/// Replaces the cluster's tables. `dns` has the relay's UDP and TCP sockets.
pub(crate) fn apply_rules(home: &Home, spec: &Spec, dns: [SocketAddr; 2]) -> anyhow::Result<()> {
    let mut batch = Batch::default();
    for gateway in spec.gateways() {
        add_table(&mut batch, home, gateway, dns);
    }
    nftables::apply(&batch).map_err(|error| {
        anyhow!("failed to add NAT rules ({error}): the kernel needs the modules nf_tables, nft_nat and nft_masq")
    })
}

/// Restores the cluster's tables and IP forwarding, which a reload of the host's firewall or sysctls removes.
pub(crate) async fn repair(home: &Home, spec: &Spec, dns: [SocketAddr; 2]) {
    let failures = reconcile::FailureLog::default();
    loop {
        tokio::time::sleep(REPAIR_INTERVAL).await;
        failures.track("enable", "IP forwarding", &forward(spec.ip_family));
        let has_table = |it: &IpAddr| nftables::exists(&table(home, it.is_ipv6())).unwrap_or(true);
        if !spec.gateways().iter().all(has_table) {
            let applied = apply_rules(home, spec, dns);
            failures.track("restore the rules of", &home.name, &applied);
        }
    }
}

/// Maintains the firewall's exceptions and the limits of forwarding, in the relay of one cluster at a time. A node of
/// `pintle up` on the host uses the same chains, and has precedence.
pub(crate) async fn maintain_shared(subnet: Subnet) -> anyhow::Result<()> {
    let turn = File::open(RUN_DIR)?;
    loop {
        if !has_node() && turn.try_lock().is_ok() {
            let stop = CancellationToken::new();
            let _stop = stop.clone().drop_guard();
            let family = shared_family();
            let gateways = family.on_link(subnet.gateway());
            let pools = Vec::from_iter(gateways.iter().copied().map(pool_of));
            let (_sender, machines) = watch::channel(BTreeSet::new());
            tokio::spawn(firewall(subnet.pool()).run_for(pools, machines, stop.clone()));
            for gateway in gateways {
                // Without a default route, there are no neighbors to keep out.
                if machine::address_of(gateway.family()).is_ok() {
                    tokio::spawn(uplink(gateway)?.run(stop.clone()));
                }
            }
            while !has_node() && shared_family() == family {
                tokio::time::sleep(REPAIR_INTERVAL).await;
            }
        }
        tokio::time::sleep(REPAIR_INTERVAL).await;
    }
}

/// Adds the cluster's table of the gateway's family.
fn add_table(batch: &mut Batch, home: &Home, gateway: IpAddr, dns: [SocketAddr; 2]) {
    let (table, nodes) = (table(home, gateway.is_ipv6()), subnet_of(gateway));
    let bridge = || Value::interface(BRIDGE);
    batch.replace_table(&table);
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
    let inbound = Rule::new()
        .to(&nodes)
        .is_not(Field::InputInterface, bridge())
        .lacks(Field::State, Field::ESTABLISHED | Field::RELATED)
        .lacks(Field::Status, Field::DNAT);
    batch.add_rule(&table, "forward", &inbound.drop());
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
fn uplink(gateway: IpAddr) -> anyhow::Result<Uplink> {
    let address = machine::address_of(gateway.family()).unwrap_or(gateway);
    let own = nftables::Prefix::new(gateway, if gateway.is_ipv6() { 128 } else { 32 })?;
    let (nodes, run_dir) = (subnet_of(gateway), Path::new(RUN_DIR));
    Ok(Uplink::prepare(address, nodes, Some(own), run_dir)?)
}

/// The families that the host forwards for all clusters together.
fn shared_family() -> IpFamily {
    match Path::new(RUN_DIR).join(IPV6_MARKER).exists() {
        true => IpFamily::Dual,
        false => IpFamily::Ipv4,
    }
}

fn firewall(pool: nftables::Prefix) -> Firewall {
    Firewall {
        interface: BRIDGE.to_owned(),
        cluster_cidr: pool,
        state_dir: RUN_DIR.into(),
    }
}

fn forward(family: IpFamily) -> std::io::Result<()> {
    if family.has_ipv6() {
        osutil::net::enable_ipv6_forwarding()?;
    }
    match fs::read_to_string(IP_FORWARD)?.trim() {
        "0" => fs::write(IP_FORWARD, "1"),
        _ => Ok(()),
    }
}

fn link_name(home: &Home) -> String {
    format!("veth-{}", home.id)
}

fn table(home: &Home, is_ipv6: bool) -> Table {
    let family = if is_ipv6 { Family::Ip6 } else { Family::Ip };
    Table::new(family, &format!("pintle-cluster-{}", home.id))
}
