//! This machine as a node: how it is told, and what that comes to.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::Context;

use super::holder::Holder;
use super::identity::NodeId;
use super::machine;

const REGISTRY_CONFIG_DIR: &str = "/etc/containerd/certs.d";

/// What a node is started with.
#[derive(Clone, Debug)]
pub(crate) struct Place {
    /// The name of its object.
    pub(crate) name: String,
    /// Its address.
    pub(crate) address: IpAddr,
    /// Whether the address was detected, and so follows the machine's.
    pub(crate) address_detected: bool,
    /// What its pods' state and cgroups are named by.
    pub(crate) id: NodeId,
    /// Whether cluster traffic is allowed in the host's firewall.
    pub(crate) firewall_rules: bool,
    /// Where everything is kept; absolute.
    pub(crate) data_dir: PathBuf,
    /// Another container runtime than the embedded one.
    pub(crate) runtime: Option<String>,
    /// How the embedded one reaches registries.
    pub(crate) registries: PathBuf,
}

/// What can be said of this machine as a node.
#[derive(clap::Args)]
pub(crate) struct PlaceFlags {
    /// The name of this machine's node; its host name by default
    #[arg(long)]
    node_name: Option<String>,
    /// The address of this machine; that of its default route by default
    #[arg(long)]
    node_ip: Option<IpAddr>,
    /// A container runtime to use instead of the embedded one, such as unix:///run/containerd/containerd.sock
    #[arg(long)]
    container_runtime_endpoint: Option<String>,
    /// How the embedded one reaches registries, such as by mirrors: containerd's directory of
    /// `<registry>/hosts.toml`
    #[arg(long, default_value = REGISTRY_CONFIG_DIR)]
    registry_config_dir: PathBuf,
    /// Do not add rules for cluster traffic to the host's firewall (Docker's iptables policy, ufw, firewalld, nftables)
    #[arg(long)]
    no_firewall_rules: bool,
}

impl PlaceFlags {
    /// Logs a warning for each flag that is set and has no effect.
    pub(crate) fn warn_unused(&self, no_node: bool) {
        let external = self.container_runtime_endpoint.is_some();
        let registries = self.registry_config_dir != Path::new(REGISTRY_CONFIG_DIR);
        let mut warnings = unenforced::Warnings::default();
        for (flag, is_set) in [
            ("--node-name", self.node_name.is_some()),
            ("--node-ip", self.node_ip.is_some()),
            ("--container-runtime-endpoint", external),
            ("--registry-config-dir", registries),
        ] {
            if no_node && is_set {
                warnings.add(flag, "no node runs with --no-node");
            }
        }
        if !no_node && external && registries {
            warnings.add(
                "--registry-config-dir",
                "an external runtime has its own configuration",
            );
        }
        warnings.log();
    }

    /// The node whose files are in `data_dir`, which the caller has locked. Its ID and runtime are recorded there.
    ///
    /// # Errors
    /// This machine lacks something that a node needs; it is told what.
    pub(crate) fn place(&self, data_dir: &Path) -> anyhow::Result<Place> {
        machine::check(self.container_runtime_endpoint.is_none())?;
        let absolute = |path: &Path| {
            std::path::absolute(path).with_context(|| format!("find {}", path.display()))
        };
        let address = self.node_ip.map_or_else(machine::address, Ok)?;
        let data_dir = std::fs::canonicalize(data_dir)
            .with_context(|| format!("find {}", data_dir.display()))?;
        // In this order: a runtime record without an ID marks a directory of release 565fbf1.
        let id = NodeId::ensure(&data_dir)?;
        Holder::new(self.container_runtime_endpoint.as_deref()).note(&data_dir)?;
        Ok(Place {
            name: self.node_name.clone().unwrap_or_else(machine::host_name),
            address,
            address_detected: self.node_ip.is_none(),
            id,
            firewall_rules: !self.no_firewall_rules,
            data_dir,
            runtime: self.container_runtime_endpoint.clone(),
            registries: absolute(&self.registry_config_dir)?,
        })
    }
}
