//! CRI `RunPodSandbox`: creates a pod sandbox, and rolls it back on failure.

use std::fs;
use std::sync::Arc;

use proto::cri::{ContainerEventType, NamespaceMode, PodSandboxConfig, Protocol};

use super::{Error, Pod, Runtime, files, new_id, now, shim, store};
use crate::message;
use crate::network::{self, Capabilities, Port};
use crate::oci::{OciRuntime, gvisor};
use crate::plan::mounts::namespaces;
use crate::plan::users;

impl Runtime {
    /// Creates a sandbox, and returns its ID once it is ready.
    pub(super) async fn run_pod(
        self: &Arc<Self>,
        config: PodSandboxConfig,
        handler: String,
    ) -> Result<String, Error> {
        if config.metadata.is_none() {
            return Err(Error::invalid("sandbox config must include metadata"));
        }
        let oci = self.handlers.resolve(&handler).await?;
        if users::of_pod(&config).map_err(Error::invalid)?.is_some() && oci.is_some() {
            return Err(Error::invalid("user namespaces need the built-in runtime"));
        }
        let is_gvisor = oci.as_ref().is_some_and(|oci| oci.is_gvisor);
        if is_gvisor {
            gvisor::check_pod(&config)?;
        }
        let id = new_id();
        let mut record = store::Pod {
            id: id.clone(),
            created_at: now(),
            config,
            handler,
            protocol: message::PROTOCOL,
            is_external: oci.is_some(),
            is_gvisor,
            ..store::Pod::default()
        };
        if let Err(error) = self.create_pod(&mut record, oci).await {
            self.roll_back_pod(&record).await;
            return Err(error);
        }
        let pod = Arc::new(Pod {
            record: record.into(),
            busy: tokio::sync::Mutex::default(),
            cpu_shares: Default::default(),
        });
        self.pods.lock().insert(id.clone(), pod);
        self.watch(&id).await?;
        for kind in [
            ContainerEventType::ContainerCreatedEvent,
            ContainerEventType::ContainerStartedEvent,
        ] {
            self.emit_event(&id, &id, kind);
        }
        Ok(id)
    }

    async fn create_pod(
        &self,
        record: &mut store::Pod,
        oci: Option<OciRuntime>,
    ) -> Result<(), Error> {
        let directory = self.paths.pod(&record.id);
        fs::create_dir_all(&directory)?;
        // After a crash, the next server finds this record and cleans up.
        store::write(&directory, record)?;
        // Without a kubelet's cgroup for the pod, as with crictl, the runtime makes one and must remove it.
        let parent = self.tree.group(parent(&record.config));
        record.owns_group = !parent.iter().all(|group| group.directory.exists());
        let options = namespaces(&record.config);
        let own = |mode: NamespaceMode| mode != NamespaceMode::Node;
        let hostname = hostname(&record.config);
        files::write(&directory, &hostname, record.config.dns_config.as_ref())?;
        let user_namespace = users::of_pod(&record.config).map_err(Error::invalid)?;
        if let Some(map) = user_namespace {
            files::set_owner(&directory, map.uids.host, map.gids.host)?;
        }
        if !record.config.log_directory.is_empty() {
            fs::create_dir_all(&record.config.log_directory)?;
        }
        let linux = record.config.linux.as_ref();
        let sysctls = linux.map(|linux| linux.sysctls.clone().into_iter().collect());
        let pod = message::Pod {
            state: self.paths.state(&record.id),
            network: own(options.network()),
            ipc: own(options.ipc()),
            shared_pid: options.pid() == NamespaceMode::Pod,
            hostname: own(options.network()).then_some(hostname),
            sysctls: sysctls.unwrap_or_default(),
            user_namespace,
            oci,
        };
        // The shim holds the pod's namespaces, so it must exist before the network is attached.
        record.shim = shim::start(&self.launcher, &pod, self::parent(&record.config)).await?;
        if pod.network {
            let addresses = self
                .network
                .attach_with(&network_of(record), Some(Capabilities(&record.config)))
                .await?;
            record.addresses = addresses.iter().map(ToString::to_string).collect();
        }
        if record.is_gvisor {
            self.start_sandbox(record).await?;
        }
        record.ready = true;
        store::write(&directory, record)?;
        Ok(())
    }

    /// Rolls back a partly created sandbox.
    pub(super) async fn roll_back_pod(&self, record: &store::Pod) {
        let state = self.paths.state(&record.id);
        if namespaces(&record.config).network() != NamespaceMode::Node
            && let Err(error) = self.network.detach(&network_of(record)).await
        {
            tracing::warn!(pod = record.id, %error, "failed to tear down the network of a failed pod");
        }
        let _ = shim::call::<()>(&state, &message::Request::End).await;
        self.remove_sandbox(record).await;
        let groups = self.tree.group(parent(&record.config));
        crate::cgroup::wait_until_left(&groups, record.shim).await;
        self.remove_pod_group(record);
        for directory in [state, self.paths.pod(&record.id)] {
            if let Err(error) = sys::fs::remove_tree(&directory) {
                tracing::warn!(pod = record.id, %error, "failed to remove the files of a failed pod");
            }
        }
    }
}

/// Whether the kernel has user namespaces, and ID-mapped mounts of overlayfs layers and tmpfs (Linux 6.3). Only the
/// host's root may make those.
pub(super) fn supports_user_namespaces() -> bool {
    if crate::rootless::in_user_namespace() {
        return false;
    }
    let system = rustix::system::uname();
    let release = system.release().to_string_lossy();
    let numbers = release
        .split(['.', '-'])
        .map_while(|number| number.parse::<u32>().ok());
    let limit = fs::read_to_string("/proc/sys/user/max_user_namespaces");
    numbers.ge([6, 3]) && limit.is_ok_and(|limit| limit.trim() != "0")
}

/// The parent cgroup of a pod's containers.
pub(super) fn parent(config: &PodSandboxConfig) -> &str {
    let linux = config.linux.as_ref();
    let parent = linux.map_or("", |linux| linux.cgroup_parent.as_str());
    match parent.is_empty() {
        true => "/pintle",
        false => parent,
    }
}

/// The pod's hostname.
pub(super) fn hostname(config: &PodSandboxConfig) -> String {
    match config.hostname.is_empty() {
        true => {
            let name = rustix::system::uname();
            name.nodename().to_string_lossy().into_owned()
        }
        false => config.hostname.clone(),
    }
}

/// The inputs of the pod's network setup.
pub(super) fn network_of(record: &store::Pod) -> network::Pod {
    let metadata = record.config.metadata.clone().unwrap_or_default();
    let port = |mapping: &proto::cri::PortMapping| {
        Some(Port {
            protocol: match mapping.protocol() {
                Protocol::Tcp => network::Protocol::Tcp,
                Protocol::Udp => network::Protocol::Udp,
                Protocol::Sctp => network::Protocol::Sctp,
            },
            container_port: mapping.container_port.try_into().ok()?,
            host_port: mapping.host_port.try_into().ok()?,
            host_ip: mapping.host_ip.parse().ok(),
        })
    };
    let ports = record.config.port_mappings.iter().filter_map(port);
    let netns = match record.shim {
        0 => String::new(),
        shim => format!("/proc/{shim}/ns/net"),
    };
    network::Pod {
        id: record.id.clone(),
        name: metadata.name,
        namespace: metadata.namespace,
        uid: metadata.uid,
        netns: netns.into(),
        ports: ports.filter(|port| port.host_port != 0).collect(),
    }
}
