//! The node's own interface on a host that is not set up as a router: the limits of IP forwarding, and a route to
//! Services where there is no default route.
//!
//! - A host that did not forward before does not start to route for its neighbors: a table drops their connections
//!   to other interfaces. [`Uplink::clear`] turns forwarding off again.
//! - The kernel needs a route for a connection to a cluster IP before the NAT rules see it. The fallback route is in
//!   the routing table `default`, which is consulted after `main`, so it never hides a route of the host. IPv6 does
//!   not consult that table, so its route is in `main`, with a metric that loses to any other.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use futures::TryStreamExt as _;
use nftables::{Batch, Chain, Family, Field, Hook, Prefix, Rule, Table, Value, priority};
use procfs::FromRead as _;
use procfs::net::InterfaceDeviceStatus;
use rtnetlink::packet_route::link::LinkAttribute;
use rtnetlink::packet_route::route::{RouteAttribute, RouteMessage, RouteScope};
use rtnetlink::{Handle, RouteMessageBuilder};
use tokio_util::sync::CancellationToken;

use crate::netlink::{blocking, connect, list_routes};
use crate::routes::OURS;

/// The name of the nftables table.
pub(crate) const TABLE: &str = "pintle-forward";
/// Exists while a local cluster runs.
pub(crate) const LOCAL_CLUSTERS_BRIDGE: &str = "pintle-local";
/// The sysctls of IPv4 and IPv6.
const FORWARDING: [&str; 2] = [
    "/proc/sys/net/ipv4/ip_forward",
    "/proc/sys/net/ipv6/conf/all/forwarding",
];
/// For each family: exists if forwarding was off before the node started, and lists the interfaces of that moment.
const RECORDS: [&str; 2] = ["forwarding", "forwarding6"];
/// Lists the interfaces whose `accept_ra` was raised.
const ACCEPT_RA_RECORD: &str = "accept-ra";
/// Marks the IPv6 route.
const FALLBACK_METRIC: RouteAttribute = RouteAttribute::Priority(u32::MAX - 1);
/// `RT_TABLE_DEFAULT`.
const FALLBACK_TABLE: u8 = 253;
const REPAIR_INTERVAL: Duration = Duration::from_secs(5);

/// What a node maintains for the interface that has its address, in the IP family of `services`.
#[derive(Clone, Debug)]
pub struct Uplink {
    address: IpAddr,
    services: Prefix,
    pods: Option<Prefix>,
}

impl Uplink {
    /// Records whether the host forwards; call it before anything enables that. `pods` is the cluster's pod CIDR of
    /// the family of `services`, or `None` to leave forwarding unrestricted. `state_dir` must be emptied at boot.
    ///
    /// # Errors
    ///
    /// If the record cannot be written.
    pub fn prepare(
        address: IpAddr,
        services: Prefix,
        pods: Option<Prefix>,
        state_dir: &Path,
    ) -> io::Result<Self> {
        let family = usize::from(services.is_ipv6());
        let record = state_dir.join(RECORDS[family]);
        if fs::read_to_string(FORWARDING[family]).is_ok_and(|value| value.trim() == "0") {
            osutil::fs::create_private_dir(state_dir)?;
            let names: Vec<String> = interfaces()?.into_iter().collect();
            fs::write(&record, names.join("\n"))?;
            let raised = state_dir.join(ACCEPT_RA_RECORD);
            if services.is_ipv6() && !raised.exists() {
                fs::write(raised, osutil::net::autoconfigured_interfaces()?.join("\n"))?;
            }
        }
        Ok(Self {
            address,
            services,
            pods: pods.filter(|_| record.exists()),
        })
    }

    /// Copies the records that the state directory `to` lacks. Of several users of forwarding, only the first has seen
    /// it off, but each must limit it, and the last must restore it.
    ///
    /// # Errors
    ///
    /// If a record cannot be copied.
    pub fn share_records(from: &Path, to: &Path) -> io::Result<()> {
        for name in RECORDS.into_iter().chain([ACCEPT_RA_RECORD]) {
            let record = match fs::read(from.join(name)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                read => read?,
            };
            if !to.join(name).exists() {
                osutil::fs::create_private_dir(to)?;
                fs::write(to.join(name), record)?;
            }
        }
        Ok(())
    }

    /// Keeps the table and the route in place until `stop`. They stay afterwards, as the pods do.
    pub async fn run(self, stop: CancellationToken) {
        let failures = reconcile::FailureLog::default();
        let repairing = async {
            let mut first = true;
            loop {
                match self.repair(first).await {
                    Ok(()) => first = false,
                    Err(error) => {
                        let address = self.address.to_string();
                        failures.warn("configure the node's interface", &address, error);
                    }
                }
                tokio::time::sleep(REPAIR_INTERVAL).await;
            }
        };
        stop.run_until_cancelled(repairing).await;
    }

    /// Removes the tables and routes. Turns forwarding off if it was off, unless an interface has appeared since:
    /// Docker, libvirt or a VPN may have found it on and rely on it. `own` names the pod bridges. The tables stay
    /// for as long as a local cluster runs.
    ///
    /// # Errors
    ///
    /// If the kernel refuses.
    pub async fn clear(state_dir: &Path, own: &[&str]) -> io::Result<()> {
        let has_local_cluster = interfaces()?.contains(LOCAL_CLUSTERS_BRIDGE);
        for ipv6 in [false, true] {
            restore_forwarding(ipv6, state_dir, own).await?;
            if !has_local_cluster {
                remove_table(ipv6).await?;
            }
            let handle = connect()?;
            for route in list_routes(&handle, ipv6).await.map_err(io::Error::other)? {
                let is_fallback = route.header.table == FALLBACK_TABLE
                    || route.attributes.contains(&FALLBACK_METRIC);
                if route.header.protocol == OURS && is_fallback {
                    let deleted = handle.route().del(route).execute().await;
                    deleted.map_err(io::Error::other)?;
                }
            }
        }
        Ok(())
    }

    /// `first` rewrites the table of an earlier run, which may have had another interface or other flags.
    ///
    /// # Errors
    ///
    /// If the kernel refuses.
    pub async fn repair(&self, first: bool) -> io::Result<()> {
        self.repair_among(first, &mut BTreeSet::new()).await
    }

    /// Like [`Self::repair`], for a host that changes its uplink: the table also covers the interfaces in `guarded`,
    /// to which this one is added.
    ///
    /// # Errors
    ///
    /// If the kernel refuses.
    pub async fn repair_among(
        &self,
        first: bool,
        guarded: &mut BTreeSet<String>,
    ) -> io::Result<()> {
        let ipv6 = self.services.is_ipv6();
        if first && self.pods.is_none() {
            remove_table(ipv6).await?;
        }
        let exists = move || nftables::exists(&table(ipv6)).map_err(io::Error::other);
        let guard = match self.pods {
            Some(_) if !first && blocking(exists).await? => None,
            pods => pods,
        };
        let needs_route = !self.has_service_route();
        if guard.is_none() && !needs_route {
            return Ok(());
        }
        let handle = connect()?;
        // A lost address is reported elsewhere.
        let Some((index, name)) = self.interface(&handle).await.map_err(io::Error::other)? else {
            return Ok(());
        };
        if let Some(pods) = guard {
            guarded.insert(name);
            apply(guard_batch(guarded, &pods)).await?;
        }
        if needs_route {
            let route = self.service_route(index);
            let added = handle.route().add(route).replace().execute().await;
            added.map_err(io::Error::other)?;
        }
        Ok(())
    }

    fn service_route(&self, index: u32) -> RouteMessage {
        let length = self.services.length();
        match self.services.address() {
            IpAddr::V4(to) => {
                let mut route = RouteMessageBuilder::<Ipv4Addr>::new()
                    .destination_prefix(to, length)
                    .scope(RouteScope::Link)
                    .table_id(FALLBACK_TABLE.into());
                if let IpAddr::V4(source) = self.address {
                    route = route.pref_source(source);
                }
                route.output_interface(index).protocol(OURS).build()
            }
            IpAddr::V6(to) => {
                let mut route =
                    RouteMessageBuilder::<Ipv6Addr>::new().destination_prefix(to, length);
                if let IpAddr::V6(source) = self.address {
                    route = route.pref_source(source);
                }
                let mut route = route.output_interface(index).protocol(OURS).build();
                route.attributes.push(FALLBACK_METRIC);
                route
            }
        }
    }

    /// Connecting a UDP socket looks up the route and sends nothing. Two addresses at the ends of the range are
    /// tried, because one of the host's own networks may cover either.
    fn has_service_route(&self) -> bool {
        let (any, ends): (IpAddr, [IpAddr; 2]) = match self.services.address() {
            IpAddr::V4(network) => {
                let hosts = u32::MAX.checked_shr(self.services.length().into());
                let last = u32::from(network) | hosts.unwrap_or(0);
                let ends = [u32::from(network).saturating_add(1), last.saturating_sub(1)];
                (
                    Ipv4Addr::UNSPECIFIED.into(),
                    ends.map(|it| IpAddr::V4(it.into())),
                )
            }
            first => (
                Ipv6Addr::UNSPECIFIED.into(),
                [first, self.services.spare_address()],
            ),
        };
        ends.into_iter().all(|address| {
            let connected = UdpSocket::bind((any, 0)).and_then(|it| it.connect((address, 9)));
            !connected.is_err_and(|error| error.kind() == io::ErrorKind::NetworkUnreachable)
        })
    }

    /// The index and name of the interface that has the node's address.
    async fn interface(&self, handle: &Handle) -> Result<Option<(u32, String)>, rtnetlink::Error> {
        let addresses = handle.address().get().set_address_filter(self.address);
        let addresses: Vec<_> = addresses.execute().try_collect().await?;
        let Some(index) = addresses.first().map(|address| address.header.index) else {
            return Ok(None);
        };
        let links = handle.link().get().match_index(index);
        let links: Vec<_> = links.execute().try_collect().await?;
        let mut attributes = links.into_iter().flat_map(|link| link.attributes);
        Ok(attributes.find_map(|attribute| match attribute {
            LinkAttribute::IfName(name) => Some((index, name)),
            _ => None,
        }))
    }
}

async fn restore_forwarding(ipv6: bool, state_dir: &Path, own: &[&str]) -> io::Result<()> {
    let record = state_dir.join(RECORDS[usize::from(ipv6)]);
    let Ok(before) = fs::read_to_string(&record) else {
        return Ok(());
    };
    let is_known =
        |name: &String| own.contains(&name.as_str()) || before.lines().any(|line| line == name);
    let raised = state_dir.join(ACCEPT_RA_RECORD);
    if interfaces()?.iter().all(is_known) {
        let names = fs::read_to_string(&raised).unwrap_or_default();
        let disable = move || match ipv6 {
            true => osutil::net::disable_ipv6_forwarding(names.lines()),
            false => fs::write(FORWARDING[0], "0"),
        };
        blocking(disable).await?;
    }
    if ipv6 && raised.exists() {
        fs::remove_file(raised)?;
    }
    fs::remove_file(record)
}

fn table(ipv6: bool) -> Table {
    Table::new(if ipv6 { Family::Ip6 } else { Family::Ip }, TABLE)
}

/// Packets that leave by the same interface pass: with `br_netfilter`, those of a bridged uplink look like that.
fn guard_batch(interfaces: &BTreeSet<String>, pods: &Prefix) -> Batch {
    let (table, mut batch) = (table(pods.is_ipv6()), Batch::default());
    batch.rewrite_table(&table);
    batch.add_chain(
        &table,
        &Chain::filter("forward", Hook::Forward, priority::FILTER),
    );
    for interface in interfaces {
        let rule = Rule::new()
            .is(Field::InputInterface, Value::interface(interface))
            .is_not(Field::OutputInterface, Value::interface(interface))
            .not_to(pods)
            .lacks(Field::State, Field::ESTABLISHED | Field::RELATED)
            .lacks(Field::Status, Field::DNAT)
            .drop()
            .comment("this host did not route before Pintle enabled forwarding");
        batch.add_rule(&table, "forward", &rule);
    }
    batch
}

async fn remove_table(ipv6: bool) -> io::Result<()> {
    // The kernel may have no IPv6.
    if ipv6 && !blocking(|| nftables::exists(&table(true)).unwrap_or(false)).await {
        return Ok(());
    }
    let mut batch = Batch::default();
    batch.remove_table(&table(ipv6));
    apply(batch).await
}

async fn apply(batch: Batch) -> io::Result<()> {
    blocking(move || nftables::apply(&batch).map_err(io::Error::other)).await
}

/// The names of the interfaces, without the veth ends that come and go with containers.
fn interfaces() -> io::Result<BTreeSet<String>> {
    let devices = InterfaceDeviceStatus::from_file("/proc/thread-self/net/dev");
    let names = devices.map_err(io::Error::other)?.0.into_keys();
    Ok(names.filter(|name| !name.starts_with("veth")).collect())
}
