//! The runtime's status of a pod: its sandboxes and containers as reported over CRI, newest first.

use jiff::Timestamp;
use proto::cri::{
    ContainerState, ContainerStatus, NamespaceMode, PodSandboxState, PodSandboxStatus,
};

/// A pod's sandboxes and containers, as reported by the runtime.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct RuntimePodStatus {
    /// The pod's sandboxes; several if one has died.
    pub sandboxes: Vec<PodSandboxStatus>,
    /// The pod's containers, including exited instances.
    pub containers: Vec<RuntimeContainer>,
}

/// One container instance in the runtime.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct RuntimeContainer {
    /// The ID of its sandbox.
    pub sandbox: String,
    /// The CRI status, with the termination message filled in.
    pub status: ContainerStatus,
}

impl RuntimePodStatus {
    /// Sorts the sandboxes, and the instances of each container, newest first. Their counters decide, since a machine may
    /// boot with its clock behind.
    pub(crate) fn sort(&mut self) {
        self.sandboxes
            .sort_by_key(|sandbox| std::cmp::Reverse((attempt(sandbox), sandbox.created_at)));
        self.containers
            .sort_by_key(|found| std::cmp::Reverse((found.attempt(), found.status.created_at)));
    }

    /// The newest instance of the named container.
    #[must_use]
    pub(crate) fn latest(&self, name: &str) -> Option<&RuntimeContainer> {
        self.containers.iter().find(|found| found.name() == name)
    }

    /// All instances of the named container.
    pub(crate) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a RuntimeContainer> {
        self.containers
            .iter()
            .filter(move |found| found.name() == name)
    }

    /// The newest container of a name in the newest sandbox, since the last `RestartAllContainers`.
    #[must_use]
    pub(crate) fn active(&self, name: &str) -> Option<&RuntimeContainer> {
        let sandbox = &self.sandboxes.first()?.id;
        let mut all = self.containers.iter();
        all.find(|found| found.name() == name && found.sandbox == *sandbox)
            .filter(|found| !found.is_superseded())
    }

    /// The addresses of the pod; none if its newest sandbox is dead.
    #[must_use]
    pub(crate) fn ips(&self) -> Vec<String> {
        match self.sandboxes.first() {
            Some(sandbox) if is_ready(sandbox) => addresses(sandbox),
            _ => Vec::new(),
        }
    }

    /// Whether a sandbox is ready or a container is running.
    #[must_use]
    pub(crate) fn is_alive(&self) -> bool {
        self.sandboxes.iter().any(is_ready)
            || self.containers.iter().any(RuntimeContainer::is_running)
    }
}

impl RuntimeContainer {
    /// Its name in the pod.
    #[must_use]
    pub(crate) fn name(&self) -> &str {
        let metadata = self.status.metadata.as_ref();
        metadata.map_or("", |metadata| metadata.name.as_str())
    }

    /// Its restart count.
    #[must_use]
    pub(crate) fn attempt(&self) -> u32 {
        let metadata = self.status.metadata.as_ref();
        metadata.map_or(0, |metadata| metadata.attempt)
    }

    /// Whether the container is running.
    #[must_use]
    pub(crate) fn is_running(&self) -> bool {
        self.status.state() == ContainerState::ContainerRunning
    }

    /// Whether it has exited.
    #[must_use]
    pub(crate) fn has_exited(&self) -> bool {
        self.status.state() == ContainerState::ContainerExited
    }

    /// Whether it has exited with code 0.
    #[must_use]
    pub(crate) fn has_succeeded(&self) -> bool {
        self.has_exited() && self.status.exit_code == 0 && !self.must_restart()
    }

    /// The container's exit time.
    #[must_use]
    pub(crate) fn finished_at(&self) -> Timestamp {
        time(self.status.finished_at).unwrap_or(Timestamp::UNIX_EPOCH)
    }
}

/// Whether a sandbox is ready.
#[must_use]
pub(crate) fn is_ready(sandbox: &PodSandboxStatus) -> bool {
    sandbox.state() == PodSandboxState::SandboxReady
}

/// A sandbox's attempt number.
#[must_use]
pub(crate) fn attempt(sandbox: &PodSandboxStatus) -> u32 {
    let metadata = sandbox.metadata.as_ref();
    metadata.map_or(0, |metadata| metadata.attempt)
}

/// Whether a sandbox uses the host network, if the runtime reports it.
#[must_use]
pub(crate) fn has_host_network(sandbox: &PodSandboxStatus) -> Option<bool> {
    let namespaces = sandbox.linux.as_ref().and_then(|it| it.namespaces.as_ref());
    let options = namespaces.and_then(|namespaces| namespaces.options.as_ref())?;
    Some(options.network() == NamespaceMode::Node)
}

/// The addresses of a sandbox.
#[must_use]
pub(crate) fn addresses(sandbox: &PodSandboxStatus) -> Vec<String> {
    let Some(network) = &sandbox.network else {
        return Vec::new();
    };
    let more = network.additional_ips.iter().map(|more| &more.ip);
    std::iter::once(&network.ip)
        .chain(more)
        .filter(|ip| !ip.is_empty())
        .cloned()
        .collect()
}

/// Keeps one address of each family, as the API demands, and puts that of the node's primary family first.
pub(crate) fn order_addresses(sandbox: &mut PodSandboxStatus, host_ips: &[String]) {
    let prefers_ipv6 = host_ips.first().is_some_and(|ip| ip.contains(':'));
    let mut ips = addresses(sandbox);
    ips.sort_by_key(|ip| ip.contains(':') != prefers_ipv6);
    ips.dedup_by_key(|ip| ip.contains(':'));
    if let Some(network) = &mut sandbox.network {
        let mut ips = ips.into_iter();
        network.ip = ips.next().unwrap_or_default();
        network.additional_ips = ips.map(|ip| proto::cri::PodIp { ip }).collect();
    }
}

/// Converts a CRI timestamp in nanoseconds; `None` for zero.
#[must_use]
pub(crate) fn time(nanoseconds: i64) -> Option<Timestamp> {
    if nanoseconds <= 0 {
        return None;
    }
    Timestamp::from_nanosecond(i128::from(nanoseconds)).ok()
}

#[test]
fn a_later_attempt_is_newer_whatever_the_clock_said() {
    let instance = |attempt, created_at| RuntimeContainer {
        status: ContainerStatus {
            metadata: Some(proto::cri::ContainerMetadata {
                name: "main".to_owned(),
                attempt,
            }),
            created_at,
            ..ContainerStatus::default()
        },
        ..RuntimeContainer::default()
    };
    let mut observed = RuntimePodStatus {
        containers: vec![instance(0, 3600), instance(1, 0)],
        ..RuntimePodStatus::default()
    };
    observed.sort();
    assert_eq!(observed.latest("main").unwrap().attempt(), 1);
}
