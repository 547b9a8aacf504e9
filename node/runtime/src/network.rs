//! Pod networking: the built-in bridge, or CNI plugins if a CNI configuration exists.
//!
//! The caller creates a pod's network namespace; [`Network`] connects it to the node and to other pods, and records the
//! IP allocations on disk.

mod addresses;
mod bridge;
mod cni;
mod error;
mod netlink;
mod ports;
mod range;

#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use nftables::Prefix;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use addresses::Addresses;
use bridge::Bridge;
use cni::Cni;
pub use error::Error;
use netlink::Netlink;
use ports::Rules;

/// How often the kernel is checked for what a firewall reload or `sysctl --system` has undone.
const REPAIR_INTERVAL: Duration = Duration::from_secs(5);
/// Failed repairs between warnings.
const WARN_EVERY: u32 = 60;

/// What can be chosen about the network of pods.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Where addresses in use and results of plugins are remembered.
    pub state: PathBuf,
    /// The name of our own bridge.
    pub bridge: String,
    /// The pod CIDR, if it is known before the kubelet provides it; one per IP family, comma-separated.
    pub pod_cidr: Option<String>,
    /// The cluster CIDR. Traffic to it keeps the pod's source address; other traffic is masqueraded. If unset, only
    /// traffic between pods on this node keeps it.
    pub cluster_cidr: Option<String>,
    /// Where CNI configuration is looked for; if there is some, it replaces the bridge.
    pub cni_conf_dir: PathBuf,
    /// Where CNI plugins are looked for.
    pub cni_bin_dirs: Vec<PathBuf>,
}

impl Settings {
    /// What is right for most, with the state in this directory.
    #[must_use]
    pub fn new(state: impl Into<PathBuf>) -> Self {
        Self {
            state: state.into(),
            bridge: "pintle0".to_owned(),
            pod_cidr: None,
            cluster_cidr: None,
            cni_conf_dir: "/etc/cni/net.d".into(),
            cni_bin_dirs: vec!["/opt/cni/bin".into(), "/usr/lib/cni".into()],
        }
    }
}

/// A pod as the network sees it.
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
    /// Ports of the host that lead to it.
    pub ports: Vec<Port>,
}

/// A port of the host that leads to one of a pod.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Port {
    /// The port's transport protocol.
    pub protocol: Protocol,
    /// The port in the pod.
    pub container_port: u16,
    /// The port of the host; those with 0 are left out.
    pub host_port: u16,
    /// The address of the host, if only one shall do.
    pub host_ip: Option<IpAddr>,
}

/// What a port speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// TCP.
    Tcp,
    /// UDP.
    Udp,
    /// SCTP.
    Sctp,
}

/// The network of this machine's pods. Clones are the same.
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
    /// What the kernel follows.
    rules: Mutex<Rules>,
    /// The CNI error that was logged last.
    cni_error: Mutex<Option<String>>,
}

impl Network {
    /// Reads what an earlier process has left.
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
    pub fn set_pod_cidr(&self, cidr: &str) {
        *self.inner.ranges.lock() = prefixes(cidr).ok_or_else(|| cidr.to_owned());
    }

    fn ranges(&self) -> Result<Vec<Prefix>, Error> {
        match &*self.inner.ranges.lock() {
            Ok(ranges) if ranges.is_empty() => Err(Error::NoCidr),
            Ok(ranges) => Ok(ranges.clone()),
            Err(text) => Err(Error::Cidr(text.clone())),
        }
    }

    /// Gives a pod its interface and addresses; those of the family that Kubernetes calls primary come first.
    ///
    /// # Errors
    ///
    /// If there is no address left, or the kernel or a plugin refuses.
    pub async fn attach(&self, pod: &Pod) -> Result<Vec<IpAddr>, Error> {
        if let Some(list) = self.inner.cni.list()? {
            // Plugins leave that to the runtime, or to a plugin of its own.
            Netlink::within(&pod.netns).await?.up("lo").await?;
            return self.inner.cni.add(list, pod).await;
        }
        let ranges = self.ranges()?;
        let given = self
            .inner
            .addresses
            .lock()
            .give(&pod.id, &ranges, &pod.ports)?;
        self.inner.bridge.attach(pod, &given, &ranges).await?;
        match self.sync_rules(pod.ports.clone()).await {
            Err(error) if given.ports.is_empty() => {
                tracing::warn!(%error, "failed to apply masquerade rules: pods may have no external connectivity");
            }
            outcome => outcome?,
        }
        Ok(given.addresses)
    }

    async fn sync_rules(&self, changed: Vec<Port>) -> Result<(), nftables::Error> {
        let inner = Arc::clone(&self.inner);
        blocking(move || inner.rule(&changed)).await
    }

    /// Takes all of that back, and is content if nothing is there.
    ///
    /// # Errors
    ///
    /// If the kernel or a plugin refuses; to be tried again.
    pub async fn detach(&self, pod: &Pod) -> Result<(), Error> {
        if self.inner.cni.delete(pod).await? {
            return Ok(());
        }
        self.inner.bridge.detach(&pod.id).await?;
        let given = self.inner.addresses.lock().take_back(&pod.id)?;
        let ports = given.unwrap_or_default().ports;
        if !ports.is_empty() {
            self.sync_rules(ports).await?;
        }
        Ok(())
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

    /// Takes the bridge and the rules out of the kernel, for when no pod is left and none will come. Both stay if
    /// pods of another runtime use them.
    ///
    /// # Errors
    ///
    /// If the kernel refuses.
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

    /// Whether pods can be attached; what stands in the node's condition if not.
    ///
    /// # Errors
    ///
    /// What is missing.
    pub fn ready(&self) -> Result<(), String> {
        let ready = match self.inner.cni.list() {
            Ok(None) => return self.ranges().map(drop).map_err(|error| error.to_string()),
            Ok(Some(list)) => {
                let ready = self.inner.cni.ready(&list);
                // The answer is for the next time; nobody waits for plugins here.
                if let Ok(runtime) = tokio::runtime::Handle::try_current() {
                    let inner = Arc::clone(&self.inner);
                    runtime.spawn(async move { inner.cni.refresh_status(&list).await });
                }
                ready
            }
            Err(error) => Err(error.to_string()),
        };
        let error = ready.clone().err();
        let logged = std::mem::replace(&mut *self.inner.cni_error.lock(), error.clone());
        if let Some(error) = error.filter(|error| logged.as_ref() != Some(error)) {
            let directory = self.inner.settings.cni_conf_dir.display();
            tracing::warn!(%directory, error, "the node is not ready until its CNI configuration works or is removed");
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
        Ok(self.rule(&[])?)
    }

    /// Has the kernel follow what pods have by now, of which these ports have come or gone.
    fn rule(&self, changed: &[Port]) -> Result<(), nftables::Error> {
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
        // Whoever comes next waits, and sees more.
        let mut followed = self.rules.lock();
        for given in self.addresses.lock().pods().values() {
            rules.add(&given.addresses, &given.ports);
        }
        if *followed != rules || !rules.hold()? {
            rules.apply()?;
            *followed = rules;
        }
        ports::forget(changed)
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

/// Reads networks with commas between.
fn prefixes(text: &str) -> Option<Vec<Prefix>> {
    let parts = text
        .split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty());
    parts.map(|part| part.parse().ok()).collect()
}
