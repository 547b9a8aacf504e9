//! Node configuration: the node flags of `pintle up` and `pintle join`, and the settings resolved from them.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use nftables::Prefix;
use tokio::sync::watch;

use super::address_flags::AddressFlags;
use super::cni::{self, PodNetwork};
use super::container_runtime::ContainerRuntime;
use super::identity::NodeId;
use super::other_nodes::OtherNodes;
use super::volume_flags::VolumeFlags;
use super::{node_name, storage};
use crate::host::ip_family::{Family, PerFamily};
use crate::host::machine;
use crate::state::settings::addons::replaced::Replaced;
use crate::state::settings::addons::{self, Addon};
use crate::state::settings::cluster_cidr::ClusterCidr;
use crate::state::settings::network::NetworkSettings;
use crate::state::settings::role_args::NodeArgs;
use crate::state::settings::wireguard;

const REGISTRY_CONFIG_DIR: &str = "/etc/containerd/certs.d";

/// The resolved configuration of this machine's node.
#[derive(Clone, Debug)]
pub(crate) struct NodeConfig {
    /// The name of the Node object.
    pub(crate) name: String,
    /// The node's InternalIP of the primary family.
    pub(crate) address: IpAddr,
    /// That of the secondary family, if the cluster and the machine have one.
    pub(crate) secondary_address: Option<IpAddr>,
    /// An address that these do not give follows the machine's.
    pub(crate) address_flags: AddressFlags,
    /// The cluster's pod ranges.
    pub(crate) pods: ClusterCidr,
    /// The UDP port of WireGuard, if the cluster uses it.
    pub(crate) wireguard_port: Option<u16>,
    /// The limit for the MTU of the tunnel that the cluster uses.
    pub(super) tunnel_mtu: Option<u16>,
    /// What its pods' state and cgroups are named by.
    pub(crate) id: NodeId,
    /// Whether cluster traffic is allowed in the host's firewall.
    pub(crate) firewall_rules: bool,
    /// The data directory, as an absolute path.
    pub(crate) data_dir: PathBuf,
    /// The CRI endpoint of an external runtime; `None` for the embedded one.
    pub(crate) runtime: Option<String>,
    /// The embedded runtime's registry configuration directory.
    pub(crate) registries: PathBuf,
    /// What gives pods their interfaces.
    pub(super) network: PodNetwork,
    /// The essential add-ons that do not run.
    pub(crate) replaced: Replaced,
    /// For the host's firewall.
    pub(super) other_nodes: OtherNodes,
    /// The embedded runtime's handlers.
    pub(crate) handlers: runtime::Handlers,
    /// The directory of static pod manifests.
    pub(crate) manifests: Option<PathBuf>,
    /// The directory of image archives.
    pub(crate) images: Option<PathBuf>,
    /// How long its deleted volumes stay in the trash.
    pub(super) trash_retention: Duration,
    /// The user's flags for the kubelet and kube-proxy.
    pub(crate) roles: NodeArgs,
    /// How long pods may take to stop when the machine shuts down.
    pub(crate) shutdown_grace_period: Duration,
    /// Has the kubelet stop all pods within a time; it drops its receiver when it has.
    pub(crate) shutdown: watch::Sender<Option<kubelet::Shutdown>>,
}

impl NodeConfig {
    /// The node's InternalIPs.
    pub(crate) fn addresses(&self) -> PerFamily<IpAddr> {
        PerFamily {
            primary: self.address,
            secondary: self.secondary_address,
        }
    }

    /// The CRI endpoint, in the form that the kubelet takes.
    pub(crate) fn endpoint(&self) -> String {
        let own = || format!("unix://{}", self.id.socket().display());
        self.runtime.clone().unwrap_or_else(own)
    }

    /// Whether Pintle gives the pods their addresses.
    pub(crate) fn has_own_bridge(&self) -> bool {
        self.network.mode == runtime::network::Mode::Bridge
    }

    /// The network settings of the embedded runtime, by which its state is read.
    pub(super) fn runtime_network(&self) -> runtime::network::Settings {
        self.id.runtime(&self.data_dir).network
    }

    /// The cluster's pod ranges, without one that the kernel cannot route.
    pub(super) fn pod_networks(&self) -> Vec<Prefix> {
        let has_ipv6 = || self.addresses().get(Family::V6).is_some() || machine::ipv6::is_enabled();
        self.pods
            .ranges
            .values()
            .filter(|it| !it.is_ipv6() || has_ipv6())
            .collect()
    }
}

/// The flags that configure this machine's node.
#[derive(clap::Args)]
pub(crate) struct NodeFlags {
    /// Name of this machine's Node [default: the host name at the first start]
    #[arg(long)]
    node_name: Option<String>,
    #[command(flatten)]
    pub(crate) addresses: AddressFlags,
    /// UDP port of this node's WireGuard interface, in a cluster with --wireguard
    #[arg(long, value_name = "PORT", default_value_t = proxy::wireguard::DEFAULT_PORT, value_parser = clap::value_parser!(u16).range(1..))]
    wireguard_port: u16,
    /// Largest MTU of this node's WireGuard interface, for paths that drop large packets [default: 80 less than its link's]
    #[arg(long, value_name = "BYTES", value_parser = mtu_parser())]
    wireguard_mtu: Option<u16>,
    /// Largest MTU of this node's VXLAN interfaces [default: 50 less than its link's, or 70 over IPv6]
    #[arg(long, value_name = "BYTES", value_parser = mtu_parser())]
    vxlan_mtu: Option<u16>,
    /// CRI endpoint of a runtime to use instead of the embedded one, such as unix:///run/containerd/containerd.sock
    #[arg(long)]
    container_runtime_endpoint: Option<String>,
    #[command(flatten)]
    handlers: runtime::Handlers,
    /// Directory of registry settings, such as mirrors, for the embedded runtime, in containerd's layout:
    /// `<registry>/hosts.toml`
    #[arg(long, default_value = REGISTRY_CONFIG_DIR)]
    registry_config_dir: PathBuf,
    /// Directory of CNI configuration, such as /etc/cni/net.d, for the embedded runtime to use instead of the built-in
    /// bridge; the node is NotReady until it has one
    #[arg(long)]
    cni_conf_dir: Option<PathBuf>,
    /// Do not add rules for cluster traffic to the host's firewall (Docker's iptables policy, ufw, firewalld, nftables)
    #[arg(long)]
    no_firewall_rules: bool,
    /// Directory of static pod manifests, which this node runs whether or not the API server is reachable
    #[arg(long, value_name = "DIR")]
    pod_manifest_path: Option<PathBuf>,
    /// Directory of image archives to import at start and when they change [default: images in the data directory, if it exists]
    #[arg(long, value_name = "DIR")]
    images_dir: Option<PathBuf>,
    /// Under systemd, the longest time that pods get to stop when the machine shuts down; 0 skips their preStop hooks
    #[arg(long, default_value = "30s", value_parser = gocompat::duration::parse_non_negative)]
    shutdown_grace_period: Duration,
    #[command(flatten)]
    volumes: VolumeFlags,
    #[command(flatten)]
    pub(crate) roles: NodeArgs,
}

impl NodeFlags {
    /// The name of this machine, as a node and as a server.
    pub(crate) fn name(&self, data_dir: &Path) -> anyhow::Result<String> {
        let given = self.node_name.as_ref().map(|it| it.trim().to_lowercase());
        let known = given.or_else(|| node_name::recorded(data_dir));
        Ok(known.unwrap_or_else(|| node_name::from_host(&machine::host_name())))
    }

    /// As [`Self::name`], for a machine that registers a Node.
    pub(crate) fn valid_name(&self, data_dir: &Path) -> anyhow::Result<String> {
        let name = self.name(data_dir)?;
        node_name::check(&name)?;
        Ok(name)
    }

    /// Checks that this machine supports what `chosen` adds to the settings that it has run with.
    pub(crate) fn check_network(
        &self,
        chosen: NetworkSettings,
        previous: Option<NetworkSettings>,
    ) -> anyhow::Result<()> {
        if previous.is_none_or(|it| it.families() != chosen.families()) {
            self.addresses.check(chosen.families())?;
        }
        if chosen.wireguard.is_enabled && previous.is_none_or(|it| !it.wireguard.is_enabled) {
            proxy::wireguard::check().context("this machine cannot encrypt the pod network")?;
            match &self.cni_conf_dir {
                _ if !self.is_embedded() => cni::check_encryptable(Path::new(cni::HOST_DIR))?,
                Some(directory) => cni::check_encryptable(directory)?,
                None => {}
            }
            for address in self.addresses.resolve(chosen.families())?.values() {
                anyhow::ensure!(
                    !chosen.pods.networks().iter().any(|it| it.contains(address)),
                    "--wireguard needs the node's address {address} to be outside the pod CIDR {}",
                    chosen.pods
                );
            }
            let port = self.wireguard_port;
            std::net::UdpSocket::bind((std::net::Ipv4Addr::UNSPECIFIED, port)).with_context(
                || format!("failed to listen on UDP port {port} (--wireguard-port)"),
            )?;
        }
        Ok(())
    }

    /// Whether the flags leave the pods' network to Pintle.
    pub(crate) fn has_own_bridge(&self) -> bool {
        self.container_runtime_endpoint.is_none() && self.cni_conf_dir.is_none()
    }

    /// Whether pods run in the embedded runtime.
    pub(crate) fn is_embedded(&self) -> bool {
        self.container_runtime_endpoint.is_none()
    }

    /// Whether the node makes exceptions in the host's firewall.
    pub(crate) fn adds_firewall_rules(&self) -> bool {
        !self.no_firewall_rules
    }

    /// Logs a warning for each flag that is set and has no effect.
    pub(crate) fn warn_unused(&self, no_node: bool) {
        let external = self.container_runtime_endpoint.is_some();
        let registries = self.registry_config_dir != Path::new(REGISTRY_CONFIG_DIR);
        let handlers = self.handlers != runtime::Handlers::default();
        let mut warnings = unenforced::Warnings::default();
        for (flag, is_set) in [
            ("--container-runtime-endpoint", external),
            ("--registry-config-dir", registries),
            ("--cni-conf-dir", self.cni_conf_dir.is_some()),
            ("--runtime-handler, --default-runtime", handlers),
            ("--pod-manifest-path", self.pod_manifest_path.is_some()),
            ("--images-dir", self.images_dir.is_some()),
            ("--kubelet-arg", !self.roles.kubelet_arg.is_empty()),
            (
                "--wireguard-port",
                self.wireguard_port != proxy::wireguard::DEFAULT_PORT,
            ),
            ("--wireguard-mtu", self.wireguard_mtu.is_some()),
            ("--vxlan-mtu", self.vxlan_mtu.is_some()),
            ("--kube-proxy-arg", !self.roles.kube_proxy_arg.is_empty()),
        ] {
            if no_node && is_set {
                warnings.add(flag, "no node runs with --no-node");
            }
        }
        for (flag, is_set) in [
            ("--registry-config-dir", registries),
            ("--cni-conf-dir", self.cni_conf_dir.is_some()),
            ("--images-dir", self.images_dir.is_some()),
            ("--runtime-handler, --default-runtime", handlers),
        ] {
            if !no_node && external && is_set {
                warnings.add(flag, "an external runtime has its own configuration");
            }
        }
        if let Some(path) = self
            .pod_manifest_path
            .as_ref()
            .filter(|path| !no_node && !path.is_dir())
        {
            let path = path.display();
            tracing::warn!(
                "--pod-manifest-path {path} is not a directory: no static pods run until it is one"
            );
        }
        warnings.log();
    }

    /// Warns if only the other tunnel's flag is given.
    fn tunnel_mtu(&self, is_encrypted: bool) -> Option<u16> {
        let mut warnings = unenforced::Warnings::default();
        match (is_encrypted, self.wireguard_mtu, self.vxlan_mtu) {
            (true, None, Some(_)) => warnings.add("--vxlan-mtu", "the cluster uses WireGuard"),
            (false, Some(_), None) => warnings.add("--wireguard-mtu", "WireGuard is off"),
            _ => {}
        }
        warnings.log();
        if is_encrypted {
            self.wireguard_mtu
        } else {
            self.vxlan_mtu
        }
    }

    /// The node whose files are in `data_dir`, which the caller has locked. Its ID and runtime are recorded there.
    ///
    /// # Errors
    /// This machine does not meet a node's requirements; the error names the missing one.
    pub(crate) fn resolve(&self, data_dir: &Path) -> anyhow::Result<NodeConfig> {
        machine::check()?;
        if self.is_embedded() {
            self.handlers.check().context("invalid --default-runtime")?;
        }
        addons::check_directory("--images-dir", self.images_dir.as_deref())?;
        let absolute = |path: &Path| {
            std::path::absolute(path).with_context(|| format!("failed to find {}", path.display()))
        };
        let pods = ClusterCidr::read(data_dir)?;
        let addresses = self.addresses.resolve(pods.ranges.families())?;
        let data_dir = std::fs::canonicalize(data_dir)
            .with_context(|| format!("failed to find {}", data_dir.display()))?;
        // In this order: a runtime record without an ID marks a directory of release 565fbf1.
        let id = NodeId::ensure(&data_dir)?;
        ContainerRuntime::new(self.container_runtime_endpoint.as_deref()).note(&data_dir)?;
        let replaced = Replaced::read(&data_dir)?;
        let network = if self.is_embedded() {
            storage::prepare(&data_dir)?;
            let flag = self.cni_conf_dir.as_deref().map(absolute).transpose()?;
            PodNetwork::choose(
                flag,
                replaced.has(Addon::PodNetwork),
                &data_dir,
                &id.runtime(&data_dir).network,
                &pods.networks(),
            )?
        } else {
            PodNetwork::of_external_runtime()
        };
        let is_encrypted = wireguard::is_enabled(&data_dir)?;
        let trash_retention = self.volumes.settle_retention(&data_dir)?;
        Ok(NodeConfig {
            name: self.valid_name(&data_dir)?,
            address: addresses.primary,
            secondary_address: addresses.secondary,
            address_flags: self.addresses,
            pods,
            wireguard_port: is_encrypted.then_some(self.wireguard_port),
            tunnel_mtu: self.tunnel_mtu(is_encrypted),
            id,
            firewall_rules: !self.no_firewall_rules,
            images: addons::directory(self.images_dir.as_deref(), data_dir.join("images")),
            data_dir,
            runtime: self.container_runtime_endpoint.clone(),
            registries: absolute(&self.registry_config_dir)?,
            network,
            replaced,
            other_nodes: OtherNodes::read(&id.state_dir()),
            handlers: self.handlers.clone(),
            trash_retention,
            roles: self.roles.clone(),
            shutdown_grace_period: self.shutdown_grace_period,
            shutdown: watch::Sender::new(None),
            manifests: self
                .pod_manifest_path
                .as_deref()
                .map(absolute)
                .transpose()?,
        })
    }
}

fn mtu_parser() -> clap::builder::RangedI64ValueParser<u16> {
    clap::value_parser!(u16).range(i64::from(proxy::routes::MIN_TUNNEL_MTU)..)
}
