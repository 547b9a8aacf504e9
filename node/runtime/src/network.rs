//! Pod networking: the built-in bridge, CNI plugins, or plugins that are chained to the bridge.
//!
//! The caller creates a pod's network namespace; [`Network`] connects it to the node and to other pods, and records the
//! IP allocations on disk.

mod addresses;
mod bridge;
mod cni;
mod error;
mod netlink;
pub(crate) mod netns;
mod ports;
mod range;

#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use nftables::Prefix;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use addresses::Addresses;
use bridge::Bridge;
use cni::Cni;
pub(crate) use cni::capabilities::Capabilities;
pub use error::Error;
use netlink::Netlink;
use ports::Rules;

/// How often the kernel is checked for what a firewall reload or `sysctl --system` has undone.
const REPAIR_INTERVAL: Duration = Duration::from_secs(5);
/// Failed repairs between warnings.
const WARN_EVERY: u32 = 60;

/// How long plugins get for a pod when the node is taken down.
const FINAL_DELETE_TIMEOUT: Duration = Duration::from_secs(5);

/// The plugin type that stands for the built-in bridge, at the start of a CNI configuration list.
pub const BUILT_IN_PLUGIN: &str = "pintle";
/// Why the network is not ready while there is no CNI configuration, as containerd reports it.
pub const NO_CNI: &str = "cni plugin not initialized";

/// The gRPC metadata of an `UpdateRuntimeConfig` whose pod CIDR is the Node's, so that pods outside of it are stopped.
/// A kubelet also passes on that of its flags, which must stop none.
pub const ASSIGNED_RANGE: &str = "pintle-assigned-range";

/// The name of a sandbox's port on the built-in bridge.
#[must_use]
pub fn bridge_port(sandbox: &str) -> String {
    bridge::interface(sandbox)
}

/// The provider of pod networking.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Mode {
    /// CNI plugins while there is a configuration, and otherwise the built-in bridge
    #[default]
    Auto,
    /// The built-in bridge, and the plugins that are chained to it
    Bridge,
    /// CNI plugins; the network is not ready without a configuration
    Cni,
}

/// The settings of the pod network.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The directory for IP allocations and cached CNI results.
    pub state: PathBuf,
    /// The choice between the built-in bridge and CNI plugins.
    pub mode: Mode,
    /// The name of the built-in bridge.
    pub bridge: String,
    /// The pod CIDR, if it is known before the kubelet provides it; one per IP family, comma-separated.
    pub pod_cidr: Option<String>,
    /// The cluster CIDR; one per IP family, comma-separated. Traffic to it keeps the pod's source address; other traffic
    /// is masqueraded. If unset, only traffic between pods on this node keeps it.
    pub cluster_cidr: Option<String>,
    /// The CNI config directory. A config in it replaces the bridge.
    pub cni_conf_dir: PathBuf,
    /// The directories of CNI plugin binaries.
    pub cni_bin_dirs: Vec<PathBuf>,
}

impl Settings {
    /// The default settings, with this state directory.
    #[must_use]
    pub fn new(state: impl Into<PathBuf>) -> Self {
        Self {
            state: state.into(),
            mode: Mode::Auto,
            bridge: "pintle0".to_owned(),
            pod_cidr: None,
            cluster_cidr: None,
            cni_conf_dir: "/etc/cni/net.d".into(),
            cni_bin_dirs: vec!["/opt/cni/bin".into(), "/usr/lib/cni".into()],
        }
    }

    /// The number of pods on the built-in bridge, by the state on disk; `None` if it has never had one.
    #[must_use]
    pub fn bridged_pods(&self) -> Option<usize> {
        let addresses = self.addresses()?;
        addresses.has_been_used().then(|| addresses.pods().len())
    }

    /// The pods on other networks than the built-in bridge, by the state on disk.
    #[must_use]
    pub fn plugin_pods(&self) -> Vec<PluginPod> {
        cni::plugin_pods(self)
    }

    /// The protocol numbers and addresses of the host ports on the built-in bridge, by the state on disk.
    #[must_use]
    pub fn host_ports(&self) -> Vec<(u8, SocketAddr)> {
        let addresses = self.addresses();
        let pods = addresses.iter().flat_map(|it| it.pods().values());
        let mapped = pods.flat_map(|it| &it.ports).filter(|it| it.host_port != 0);
        let listener = |port: &Port| {
            let ip = port.host_ip.unwrap_or(Ipv4Addr::UNSPECIFIED.into());
            (ports::number(port.protocol), (ip, port.host_port).into())
        };
        mapped.map(listener).collect()
    }

    fn addresses(&self) -> Option<Addresses> {
        let open = || Addresses::open(&self.state).ok();
        self.state.exists().then(open)?
    }
}

/// A pod that CNI plugins have attached.
#[derive(Clone, Debug)]
pub struct PluginPod {
    /// The name of its CNI network.
    pub network: String,
    /// Its addresses.
    pub addresses: Vec<IpAddr>,
}

/// The inputs of a pod's network setup.
#[derive(Clone, Debug, Default)]
pub struct Pod {
    /// The id of its sandbox.
    pub id: String,
    /// The name of the pod.
    pub name: String,
    /// The pod's namespace in Kubernetes.
    pub namespace: String,
    /// The pod's uid.
    pub uid: String,
    /// The path of the pod's network namespace; empty if it no longer exists.
    pub netns: PathBuf,
    /// Its host ports.
    pub ports: Vec<Port>,
}

/// A host port mapping.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Port {
    /// The port's transport protocol.
    pub(crate) protocol: Protocol,
    /// The port in the pod.
    pub(crate) container_port: u16,
    /// The host port; a mapping with 0 is ignored.
    pub(crate) host_port: u16,
    /// The host IP; `None` for all.
    pub(crate) host_ip: Option<IpAddr>,
}

/// A port's protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Protocol {
    /// TCP.
    Tcp,
    /// UDP.
    Udp,
    /// SCTP.
    Sctp,
}

/// The node's pod network. Clones share it.
#[derive(Clone, Debug)]
pub struct Network {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    settings: Settings,
    ranges: Mutex<Result<Vec<Prefix>, String>>,
    addresses: Mutex<Addresses>,
    bridge: Bridge,
    cni: Cni,
    /// The nftables rules that were last applied.
    rules: Mutex<Rules>,
    /// The CNI error that was logged last.
    cni_error: Mutex<Option<String>>,
}

impl Network {
    /// Opens the network, and loads its persisted state.
    ///
    /// # Errors
    ///
    /// If the state cannot be read.
    pub async fn open(settings: Settings) -> Result<Self, Error> {
        let network = Self {
            inner: Arc::new(Inner {
                ranges: Mutex::new(Ok(Vec::new())),
                addresses: Mutex::new(Addresses::open(&settings.state)?),
                bridge: Bridge::new(&settings.bridge),
                cni: Cni::open(&settings)?,
                rules: Mutex::default(),
                cni_error: Mutex::default(),
                settings,
            }),
        };
        if let Some(cidr) = &network.inner.settings.pod_cidr {
            network.set_pod_cidr(cidr);
        }
        tokio::spawn(repair(Arc::downgrade(&network.inner)));
        Ok(network)
    }

    /// Sets this node's pod CIDR, from `UpdateRuntimeConfig`: one per IP family, comma-separated, the primary first.
    pub(crate) fn set_pod_cidr(&self, cidr: &str) {
        *self.inner.ranges.lock() = prefixes(cidr).ok_or_else(|| cidr.to_owned());
    }

    fn ranges(&self) -> Result<Vec<Prefix>, Error> {
        match &*self.inner.ranges.lock() {
            Ok(ranges) if ranges.is_empty() => Err(Error::NoCidr),
            // A kernel without IPv6 still runs the pods of a dual-stack cluster.
            Ok(ranges)
                if ranges.len() > 1 && !std::path::Path::new("/proc/sys/net/ipv6").exists() =>
            {
                Ok(ranges.iter().copied().filter(|it| !it.is_ipv6()).collect())
            }
            Ok(ranges) => Ok(ranges.clone()),
            Err(text) => Err(Error::Cidr(text.clone())),
        }
    }

    /// Sets up a pod's interface, and returns its IPs, the primary family first.
    ///
    /// # Errors
    ///
    /// If the pod CIDR is exhausted, or the kernel or a plugin fails.
    pub async fn attach(&self, pod: &Pod) -> Result<Vec<IpAddr>, Error> {
        self.attach_with(pod, None).await
    }

    /// As [`Self::attach`]. The plugins of a sandbox get its `capabilities`, and its namespace under a [name](netns).
    pub(crate) async fn attach_with(
        &self,
        pod: &Pod,
        capabilities: Option<Capabilities<'_>>,
    ) -> Result<Vec<IpAddr>, Error> {
        let Some(mut list) = self.inner.cni.list()? else {
            return self.attach_to_bridge(pod).await;
        };
        let (mut pod, ranges) = (pod.clone(), self.ranges().unwrap_or_default());
        if let Some(capabilities) = capabilities {
            capabilities.fill(&mut list, &ranges)?;
            pod.netns = netns::create(&pod.id, &pod.netns)
                .map_err(Error::io("name the network namespace", &pod.netns))?;
        }
        let previous = if list.starts_with_bridge() {
            let addresses = self.attach_to_bridge(&pod).await?;
            Some(self.inner.bridge.cni_result(&pod, &addresses, &ranges))
        } else {
            // CNI plugins leave `lo` to the runtime or the loopback plugin.
            Netlink::within(&pod.netns).await?.up("lo").await?;
            None
        };
        self.inner.cni.add(list, &pod, previous).await
    }

    async fn attach_to_bridge(&self, pod: &Pod) -> Result<Vec<IpAddr>, Error> {
        let ranges = self.ranges()?;
        let allocation = self
            .inner
            .addresses
            .lock()
            .allocate(&pod.id, &ranges, &pod.ports)?;
        self.inner.bridge.attach(pod, &allocation, &ranges).await?;
        match self.sync_rules(pod.ports.clone()).await {
            Err(error) if allocation.ports.is_empty() => {
                tracing::warn!(%error, "failed to apply masquerade rules: pods may have no external connectivity");
            }
            outcome => outcome?,
        }
        Ok(allocation.addresses)
    }

    async fn sync_rules(&self, changed: Vec<Port>) -> Result<(), nftables::Error> {
        let inner = Arc::clone(&self.inner);
        blocking(move || inner.apply_rules(&changed)).await
    }

    /// Tears down a pod's network. Idempotent.
    ///
    /// # Errors
    ///
    /// If the kernel or a plugin fails. The call should be retried.
    pub async fn detach(&self, pod: &Pod) -> Result<(), Error> {
        if self.inner.cni.delete(pod).await?
            && !self.inner.addresses.lock().pods().contains_key(&pod.id)
        {
            return Ok(());
        }
        self.inner.bridge.detach(&pod.id).await?;
        let allocation = self.inner.addresses.lock().release(&pod.id)?;
        let ports = allocation.unwrap_or_default().ports;
        if !ports.is_empty() {
            self.sync_rules(ports).await?;
        }
        Ok(())
    }

    /// Runs the plugins' last DEL for a pod. One that fails is given up, since it may need the API server.
    pub(crate) async fn release_plugins(&self, pod: &Pod) -> Result<(), Error> {
        match tokio::time::timeout(FINAL_DELETE_TIMEOUT, self.inner.cni.delete(pod)).await {
            Ok(Ok(_)) => Ok(()),
            _ => self.inner.cni.remove_attachment(&pod.id),
        }
    }

    /// If the built-in bridge is turned off, the sandboxes that are still on it.
    pub(crate) fn stranded(&self) -> Option<Vec<String>> {
        (self.inner.settings.mode == Mode::Cni)
            .then(|| self.inner.addresses.lock().pods().keys().cloned().collect())
    }

    /// The sandboxes on the built-in bridge with an address outside the pod CIDR of its family.
    pub(crate) fn out_of_range(&self) -> Vec<String> {
        let ranges = self.ranges().unwrap_or_default();
        let is_outside = |address: &IpAddr, length: Option<&u8>| {
            let range = ranges.iter().find(|it| it.is_ipv6() == address.is_ipv6());
            // With another length, the pod's gateway or its on-link route is wrong.
            range.is_some_and(|it| {
                !it.contains(*address) || length.is_some_and(|length| *length != it.length())
            })
        };
        let addresses = self.inner.addresses.lock();
        let outside = addresses.pods().iter().filter(|(_, pod)| {
            let mut all = pod.addresses.iter().enumerate();
            all.any(|(position, address)| is_outside(address, pod.lengths.get(position)))
        });
        outside.map(|(id, _)| id.clone()).collect()
    }

    /// Takes sandboxes off the bridge. They keep their allocations.
    pub(crate) async fn disconnect(&self, sandboxes: &[String]) -> Result<(), Error> {
        for id in sandboxes {
            self.inner.bridge.detach(id).await?;
        }
        Ok(())
    }

    /// Takes the gateways of former pod CIDRs off the bridge, where they would block the routes to other nodes.
    pub(crate) async fn drop_former_ranges(&self) -> Result<(), Error> {
        let has_been_used = self.inner.addresses.lock().has_been_used();
        match self.ranges() {
            Ok(ranges) if has_been_used => self.inner.bridge.keep_ranges(&ranges).await,
            _ => Ok(()),
        }
    }

    /// Releases the network resources of pods that disappeared without being detached: all but the sandbox IDs in
    /// `alive`. Call it at startup, before attaching any pod.
    ///
    /// # Errors
    ///
    /// As [`Network::detach`].
    pub async fn collect(&self, alive: &[String]) -> Result<(), Error> {
        let mut known = self.inner.cni.pods();
        known.extend(self.inner.addresses.lock().pods().keys().cloned());
        for id in known.into_iter().filter(|id| !alive.contains(id)) {
            let pod = Pod {
                id,
                ..Pod::default()
            };
            self.detach(&pod).await?;
        }
        self.inner.cni.collect(alive).await
    }

    /// How many interfaces on the bridge belong to pods that this state does not record: those of another runtime.
    ///
    /// # Errors
    ///
    /// If the interfaces cannot be listed.
    pub async fn foreign_pods(&self) -> Result<usize, Error> {
        let mut ports = Netlink::here()?.ports(&self.inner.settings.bridge).await?;
        for id in self.inner.addresses.lock().pods().keys() {
            ports.remove(&bridge::interface(id));
        }
        Ok(ports.len())
    }

    /// Deletes the bridge and the rules when the node is torn down. Both are kept if pods of another runtime use them.
    ///
    /// # Errors
    ///
    /// If the kernel rejects a change.
    pub async fn clear(&self) -> Result<(), Error> {
        if self.foreign_pods().await? > 0 {
            return Ok(());
        }
        let rules = Rules {
            bridge: self.inner.settings.bridge.clone(),
            ..Rules::default()
        };
        let batch = rules.batch();
        blocking(move || nftables::apply(&batch)).await?;
        Netlink::here()?.delete(&rules.bridge).await
    }

    /// Checks whether pods can be attached.
    ///
    /// # Errors
    ///
    /// Its text is the message of the `NetworkReady` condition.
    pub fn ready(&self) -> Result<(), Error> {
        let ready = match self.inner.cni.list() {
            Ok(None) => return self.ranges().map(drop),
            Ok(Some(list)) => {
                if list.starts_with_bridge() {
                    self.ranges()?;
                }
                let ready = self.inner.cni.ready(&list);
                // Query the plugins in the background; the next call uses the result.
                if let Ok(runtime) = tokio::runtime::Handle::try_current() {
                    let inner = Arc::clone(&self.inner);
                    runtime.spawn(async move { inner.cni.refresh_status(&list).await });
                }
                ready
            }
            Err(error) => Err(error),
        };
        let error = ready.as_ref().err().map(Error::to_string);
        let logged = std::mem::replace(&mut *self.inner.cni_error.lock(), error.clone());
        if let Some(error) = error.filter(|error| logged.as_ref() != Some(error)) {
            let directory = self.inner.settings.cni_conf_dir.display();
            tracing::warn!(%directory, error, "the node is not ready until its CNI configuration works");
        }
        ready
    }
}

/// Restores rules and sysctls for as long as the network exists.
async fn repair(network: Weak<Inner>) {
    let mut failures = 0_u32;
    loop {
        tokio::time::sleep(REPAIR_INTERVAL).await;
        let Some(inner) = network.upgrade() else {
            return;
        };
        match blocking(move || inner.repair()).await {
            Ok(()) => failures = 0,
            Err(error) => {
                if failures.is_multiple_of(WARN_EVERY) {
                    tracing::warn!(%error, "failed to restore the pod network's rules");
                }
                failures += 1;
            }
        }
    }
}

impl Inner {
    fn repair(&self) -> Result<(), Error> {
        let ranges = self.ranges.lock().clone().unwrap_or_default();
        if ranges.is_empty() || self.addresses.lock().pods().is_empty() {
            return Ok(());
        }
        bridge::enable_forwarding(&ranges)?;
        Ok(self.apply_rules(&[])?)
    }

    /// Syncs the nftables rules with the current allocations. `changed` are the added or removed host ports.
    fn apply_rules(&self, changed: &[Port]) -> Result<(), nftables::Error> {
        let mut rules = Rules {
            bridge: self.settings.bridge.clone(),
            pods: self.ranges.lock().clone().unwrap_or_default(),
            cluster: self
                .settings
                .cluster_cidr
                .as_deref()
                .and_then(prefixes)
                .unwrap_or_default(),
            ..Rules::default()
        };
        // Without the pod CIDR the tables would be removed from under running pods. The repair catches up.
        if rules.pods.is_empty() {
            return Ok(());
        }
        // The lock serializes syncs, so a later one sees newer allocations.
        let mut applied = self.rules.lock();
        for allocation in self.addresses.lock().pods().values() {
            rules.add(&allocation.addresses, &allocation.ports);
        }
        if *applied != rules || !rules.are_installed()? {
            rules.apply()?;
            *applied = rules;
        }
        ports::delete_flows(changed)
    }
}

/// Runs nftables calls off the async threads: even closing their socket waits for other sockets' transactions.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(work).await {
        Ok(value) => value,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down.
        Err(_) => std::future::pending().await,
    }
}

/// Parses comma-separated CIDRs.
fn prefixes(text: &str) -> Option<Vec<Prefix>> {
    let parts = text
        .split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty());
    parts.map(|part| part.parse().ok()).collect()
}
