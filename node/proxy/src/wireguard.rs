//! The encrypted pod network: a WireGuard device with every other node as a peer.
//!
//! ```text
//! Nodes ─▶ nodes: who owns which key and address ─┬─▶ paths: direct or relayed ─▶ device: the kernel's, or wireguard-go
//!                                                 └─▶ routing, filter: what must enter the device
//! ```
//! Nodes exchange only public keys and ports, in annotations. Everything stays in place when the process exits, and the
//! next one continues from the device's state. Without the device, pod traffic between nodes is dropped.

mod annotations;
mod departed;
mod device;
mod filter;
mod key;
mod nodes;
mod paths;
mod routing;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use kube::Client;
use nftables::Prefix;
use reconcile::FailureLog;
use reconcile::informer::Store;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::netlink::{blocking, connect};
use crate::node_watch::{self, pause_for_nodes};
pub use annotations::{KEY_ANNOTATION, PORT_ANNOTATION, TRUSTED_ANNOTATION};
use device::Device;
pub use filter::Proxies;
pub(crate) use filter::TABLE;
use filter::{Filter, History};
use key::PrivateKey;
use nodes::{Mesh, NodeInfo};
use paths::Paths;

/// The UDP port of a node, unless it chooses another. The customary 51820 is left to the host's own VPN.
pub const DEFAULT_PORT: u16 = 51880;
/// How often the peers' handshakes and counters are read.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How often the device's addresses, the routes and the filter are repaired.
const REPAIR_INTERVAL: Duration = Duration::from_secs(4);
const DISCARD_PORT: u16 = 9;

/// A failure to set up WireGuard.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// Neither implementation is available.
    #[error(
        "this machine has no WireGuard: load the kernel module wireguard (CONFIG_WIREGUARD), or install wireguard-go"
    )]
    Unsupported,
    /// Another program has the UDP port.
    #[error("UDP port {0} is in use by another program: pass another --wireguard-port")]
    PortInUse(u16),
    /// The private key cannot be read or written.
    #[error("failed to load or create the WireGuard key {}: {}", .0.display(), .1)]
    Key(PathBuf, io::Error),
    /// The filter would cut the node off from its own network.
    #[error("the node's address {0} is in the pod CIDR {1}")]
    Overlap(IpAddr, Prefix),
    /// The kernel or wireguard-go refuses a request.
    #[error("failed to configure the WireGuard device: {0}")]
    Device(#[from] io::Error),
    /// The kernel refuses a link, an address or a route.
    #[error("failed to set up the WireGuard device's link or routes: {0}")]
    Netlink(#[from] rtnetlink::Error),
    /// The kernel refuses the filter.
    #[error("failed to sync the nftables table {TABLE}: {0}")]
    Filter(#[from] nftables::Error),
}

/// One node's end of the encrypted pod network.
pub struct WireGuard {
    node: String,
    cluster: Vec<Prefix>,
    key: PrivateKey,
    /// The file of a key that could not be written.
    unsaved_key: Option<PathBuf>,
    port: u16,
    max_mtu: Option<u16>,
    proxies: Option<Proxies>,
}

/// What a sync leaves for the next.
#[derive(Default)]
struct Progress {
    /// The device, and when it was last repaired.
    repaired: Option<(Device, Instant)>,
    filter: Option<Filter>,
    paths: Paths,
    history: History,
}

impl WireGuard {
    /// `cluster` has the pod CIDR of each IP family. Creates the key file if it is missing; on a full disk, as
    /// soon as there is space.
    ///
    /// # Errors
    /// The key file is not accessible.
    pub fn new(
        node: &str,
        cluster: Vec<Prefix>,
        key_file: &Path,
        port: u16,
    ) -> Result<Self, Error> {
        let failed = |error| Error::Key(key_file.to_owned(), error);
        let mut unsaved_key = None;
        let key = if let Some(key) = PrivateKey::load(key_file, node).map_err(failed)? {
            key
        } else {
            let key = PrivateKey::generate().map_err(failed)?;
            match key.save(key_file, node) {
                Err(error)
                    if matches!(
                        error.kind(),
                        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
                    ) =>
                {
                    unsaved_key = Some(key_file.to_owned());
                }
                saved => saved.map_err(failed)?,
            }
            key
        };
        Ok(Self {
            node: node.to_owned(),
            cluster,
            key,
            unsaved_key,
            port,
            max_mtu: None,
            proxies: None,
        })
    }

    /// Limits the device's MTU, which otherwise follows the node's link.
    #[must_use]
    pub fn with_max_mtu(mut self, mtu: Option<u16>) -> Self {
        self.max_mtu = mtu;
        self
    }

    /// Also encrypts the connections of these programs to other nodes.
    #[must_use]
    pub fn with_proxies(mut self, proxies: Proxies) -> Self {
        self.proxies = Some(proxies);
        self
    }

    /// Replaces the unencrypted routes, and keeps the network in sync with the Nodes until `stop`. `reader` watches the
    /// Nodes, and `kubelet` annotates this one.
    pub async fn run(self, reader: Client, kubelet: Client, stop: CancellationToken) {
        let (nodes, changes) = (Store::default(), watch::Sender::new(()));
        let watching = node_watch::follow(reader, nodes.clone(), NodeInfo::of, || {
            changes.send_replace(())
        });
        let publishing = annotations::publish(&self, kubelet, &nodes, changes.subscribe());
        let syncing = self.maintain(&nodes, changes.subscribe());
        stop.run_until_cancelled(async {
            tokio::join!(watching, publishing, syncing, self.save_key())
        })
        .await;
    }

    /// Until it has succeeded, a restart makes a new key, which the peers learn like any other.
    async fn save_key(&self) {
        let Some(path) = &self.unsaved_key else {
            return;
        };
        let failures = FailureLog::default();
        while let Err(error) = self.key.save(path, &self.node) {
            failures.warn("write the WireGuard key", path.display(), error);
            tokio::time::sleep(REPAIR_INTERVAL).await;
        }
    }

    async fn maintain(&self, nodes: &Store<NodeInfo>, mut changes: watch::Receiver<()>) {
        let failures = FailureLog::default();
        // Before any API server responds, since pods may be running.
        while let Err(error) = self.block_plain_text().await {
            failures.warn("remove the unencrypted routes of node", &self.node, error);
            tokio::time::sleep(REPAIR_INTERVAL).await;
        }
        nodes.synced().await;
        let (mut progress, mut mesh, mut reported) =
            (Progress::default(), Mesh::default(), BTreeSet::new());
        match blocking(History::read).await {
            Ok(history) => progress.history = history,
            Err(error) => failures.warn("read the nftables table", TABLE, error),
        }
        changes.mark_changed();
        let mut poll_at = tokio::time::Instant::now();
        loop {
            tokio::time::sleep(pause_for_nodes(mesh.others.len()).min(POLL_INTERVAL)).await;
            if tokio::time::timeout_at(poll_at, changes.changed())
                .await
                .is_ok()
            {
                let all = nodes.all();
                let all = all.iter().map(|(key, node)| (&*key.name, &**node));
                let (current, problems) =
                    Mesh::of(&self.node, self.key.public(), &self.cluster, all);
                for (node, error) in problems.difference(&reported) {
                    tracing::warn!(node, %error, "failed to route to node through WireGuard");
                }
                reported = problems;
                if current != mesh {
                    (mesh, progress.repaired) = (current, None);
                } else if tokio::time::Instant::now() < poll_at {
                    continue;
                }
            }
            let synced = self.sync(&mesh, &mut progress).await;
            failures.track("sync the WireGuard device of node", &self.node, &synced);
            poll_at = tokio::time::Instant::now() + POLL_INTERVAL;
        }
    }

    async fn block_plain_text(&self) -> Result<(), Error> {
        routing::ensure(&connect()?, &self.cluster, None).await?;
        Ok(crate::routes::clear().await?)
    }

    async fn sync(&self, mesh: &Mesh, progress: &mut Progress) -> Result<(), Error> {
        let (device, repaired_at) = match progress.repaired.take() {
            Some(repaired) if repaired.1.elapsed() < REPAIR_INTERVAL => repaired,
            _ => match self.repair(mesh, progress).await {
                Ok(device) => (device, Instant::now()),
                Err(error) => {
                    // The keys of removed nodes must go nevertheless.
                    if let Some(device) = blocking(Device::find).await {
                        self.sync_peers(&device, mesh, &mut progress.paths).await?;
                    }
                    return Err(error);
                }
            },
        };
        self.sync_peers(&device, mesh, &mut progress.paths).await?;
        progress.repaired = Some((device, repaired_at));
        Ok(())
    }

    async fn repair(&self, mesh: &Mesh, progress: &mut Progress) -> Result<Device, Error> {
        for address in &mesh.addresses {
            if let Some(range) = self.cluster.iter().find(|it| it.contains(*address)) {
                return Err(Error::Overlap(*address, *range));
            }
        }
        let handle = connect()?;
        // The filter is needed most if there is no device.
        let device = Device::ensure(&handle).await;
        let name = device.as_ref().map_or(Device::Kernel.name(), Device::name);
        let mtu = routing::mtu(&handle, &mesh.addresses).await?;
        let mtu = self.max_mtu.map_or(mtu, |max| mtu.min(max.into()));
        let mut filter = Filter::new(name, mtu, &self.cluster, mesh, self.proxies);
        progress.history.add_to(&mut filter, &mesh.addresses);
        filter::sync(Some(filter), &mut progress.filter).await?;
        let device = device?;
        let index = routing::set_up_link(&handle, device.name(), mtu, &mesh.pods).await?;
        routing::ensure(&handle, &self.cluster, Some(index)).await?;
        Ok(device)
    }

    /// Attempts all changes, and returns the first error.
    async fn sync_peers(
        &self,
        device: &Device,
        mesh: &Mesh,
        paths: &mut Paths,
    ) -> Result<(), Error> {
        let state = device.read().await?;
        let mut result = Ok(());
        if (state.key, state.port) != (Some(self.key.public()), self.port) {
            result = device.set_identity(&self.key, self.port).await;
        }
        let plan = paths.plan(&mesh.peers, &state.peers, Instant::now());
        for change in &plan.changes {
            result = result.and(device.apply(change).await);
        }
        if !plan.probes.is_empty() {
            blocking(move || plan.probes.into_iter().for_each(probe)).await;
        }
        result.map_err(|error| match error.kind() {
            io::ErrorKind::AddrInUse => Error::PortInUse(self.port),
            _ => error.into(),
        })
    }
}

/// Checks that this machine has WireGuard, in its kernel or as wireguard-go. It blocks.
///
/// # Errors
/// It has neither.
pub fn check() -> Result<(), Error> {
    device::is_supported()
        .then_some(())
        .ok_or(Error::Unsupported)
}

/// Removes the device, its routes and its filter.
///
/// # Errors
/// The kernel refuses.
pub async fn clear() -> io::Result<()> {
    let clearing = async {
        let handle = connect()?;
        if let Some(device) = blocking(Device::find).await {
            device.remove(&handle).await?;
        }
        filter::sync(None, &mut None).await?;
        Ok::<_, Error>(routing::clear(&handle).await?)
    };
    clearing.await.map_err(io::Error::other)
}

/// The device's name and UDP port, if it exists.
pub async fn listener() -> Option<(String, u16)> {
    let device = blocking(Device::find).await?;
    let port = device.read().await.ok()?.port;
    Some((device.name().to_owned(), port))
}

/// The endpoints of the peers that this node reaches without a relay, by their public key.
///
/// # Errors
/// The device does not exist or cannot be read.
pub async fn connected_peers() -> Result<BTreeMap<String, SocketAddr>, Error> {
    let device = blocking(Device::find)
        .await
        .ok_or_else(|| io::Error::from(rustix::io::Errno::NODEV))?;
    let peers = device.read().await?.peers.into_iter();
    Ok(peers
        .filter_map(|(key, peer)| Some((key.to_string(), peer.handshake.and(peer.endpoint)?)))
        .collect())
}

/// Makes a peer send something: an ICMP error at once, or else WireGuard's own keepalive. A probe that cannot be sent
/// counts as lost.
fn probe(address: IpAddr) {
    let any: IpAddr = if address.is_ipv6() {
        Ipv6Addr::UNSPECIFIED.into()
    } else {
        Ipv4Addr::UNSPECIFIED.into()
    };
    let _ =
        UdpSocket::bind((any, 0)).and_then(|socket| socket.send_to(&[], (address, DISCARD_PORT)));
}
