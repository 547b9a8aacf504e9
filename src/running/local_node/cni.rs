//! The choice between the built-in bridge and CNI plugins for the embedded runtime.
//!
//! Podman and uninstalled clusters leave files in `/etc/cni/net.d`, so it takes a flag to use that directory. Only a node
//! whose pods already depend on it goes on without one. The choice holds until the next start: two networks would give
//! the same addresses to different pods.

#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use nftables::Prefix;
use runtime::network::{BUILT_IN_PLUGIN, Mode, Settings};
use serde_json::Value;

pub(super) const HOST_DIR: &str = "/etc/cni/net.d";
/// A file in the data directory: without a flag, the node runs on a plugin with a daemon. It outlasts the pods.
const KEPT: &str = "runtime/keeps-cni-plugin";

/// The reference plugins that create a pod's interface and need no daemon.
const STANDALONE: [&str; 5] = ["bridge", "ipvlan", "macvlan", "ptp", "vlan"];

/// What gives a node's pods their interfaces.
#[derive(Clone, Debug)]
pub(super) struct PodNetwork {
    /// [`Mode::Auto`] stands for an external runtime, which makes its own choice.
    pub(crate) mode: Mode,
    /// With the built-in bridge, only for the plugins that are chained to it.
    pub(super) conf_dir: PathBuf,
    /// Whether it uses plugins although no flag says so.
    is_kept: bool,
}

impl PodNetwork {
    pub(super) fn of_external_runtime() -> Self {
        Self {
            mode: Mode::Auto,
            conf_dir: HOST_DIR.into(),
            is_kept: false,
        }
    }

    /// `flag` is `--cni-conf-dir`, and `is_replaced` whether the cluster has `--disable pod-network`.
    pub(crate) fn choose(
        flag: Option<PathBuf>,
        is_replaced: bool,
        data_dir: &Path,
        runtime: &Settings,
        pod_ranges: &[Prefix],
    ) -> anyhow::Result<Self> {
        let (host_dir, marker) = (Path::new(HOST_DIR), data_dir.join(KEPT));
        let is_kept = flag.is_none()
            && !is_replaced
            && depends_on(host_dir, runtime, pod_ranges, marker.exists());
        let is_lasting = is_kept && first_config(host_dir).is_some_and(|it| !needs_no_daemon(&it));
        match (is_lasting, marker.exists()) {
            (true, false) => fs::write(&marker, ""),
            (false, true) => fs::remove_file(&marker),
            _ => Ok(()),
        }
        .with_context(|| format!("failed to update {}", marker.display()))?;
        let is_named = flag
            .as_deref()
            .is_some_and(|it| !stands_for_bridge(it, host_dir, runtime));
        let uses_plugins = is_replaced || is_named || is_kept;
        Ok(Self {
            mode: if uses_plugins {
                Mode::Cni
            } else {
                Mode::Bridge
            },
            conf_dir: flag.unwrap_or_else(|| HOST_DIR.into()),
            is_kept,
        })
    }

    /// What the administrator has to decide, for `pintle status`.
    pub(super) fn problem(&self, runtime: &Settings) -> Option<String> {
        let directory = osutil::shell::path(&self.conf_dir);
        if self.is_kept {
            return Some(format!(
                "its pods use the CNI configuration in {directory}, although no flag says so: pass --cni-conf-dir \
                 {directory}, or remove that configuration and reboot"
            ));
        }
        if self.mode != Mode::Bridge {
            return None;
        }
        if let Some(pod) = runtime.plugin_pods().first() {
            return Some(format!(
                "it still has pods on the CNI network {:?}: delete them so that they return on the built-in bridge, \
                 or pass --cni-conf-dir {directory}",
                pod.network
            ));
        }
        let mut files = self.other_configs().into_iter();
        let file = files.find(|it| read(it).is_some_and(|it| is_cluster_plugin(&it, runtime)))?;
        Some(format!(
            "the CNI plugin of {} is installed, but pods use the built-in bridge: start the servers with --disable \
             pod-network, or remove that file",
            file.display()
        ))
    }

    /// Whether the pods depend on Pintle for routes to other nodes. Plugins with a daemon bring their own.
    pub(super) fn needs_routes(&self) -> bool {
        self.mode == Mode::Bridge
            || first_config(&self.conf_dir)
                .map_or(self.mode == Mode::Auto, |it| needs_no_daemon(&it))
    }

    /// As [`check_encryptable`], for the network in use.
    pub(super) fn check_encryptable(&self) -> anyhow::Result<()> {
        match self.mode {
            Mode::Bridge => Ok(()),
            _ => check_encryptable(&self.conf_dir),
        }
    }

    /// The configuration files of other networks than the built-in bridge.
    pub(super) fn other_configs(&self) -> Vec<PathBuf> {
        let mut files = configs(&self.conf_dir);
        files.retain(|file| !is_chain(file));
        files
    }
}

/// Fails if the plugin that `directory` configures would carry pod traffic past WireGuard.
pub(super) fn check_encryptable(directory: &Path) -> anyhow::Result<()> {
    anyhow::ensure!(
        configs(directory).iter().any(|file| is_chain(file))
            || first_config(directory).is_none_or(|it| needs_no_daemon(&it)),
        "the CNI plugin in {} does its own routing, which WireGuard cannot encrypt: use the built-in bridge, or start \
         a server with --wireguard=false",
        directory.display()
    );
    Ok(())
}

/// Whether the directory that `--cni-conf-dir` names leaves the pods to the built-in bridge.
fn stands_for_bridge(directory: &Path, host_dir: &Path, runtime: &Settings) -> bool {
    let files = configs(directory);
    // Clusters pass an empty directory to ignore the host's.
    let is_no_wait = || runtime.bridged_pods().is_some() || !configs(host_dir).is_empty();
    files.iter().any(|file| is_chain(file)) || (files.is_empty() && is_no_wait())
}

/// Whether the node cannot leave the plugins of a directory: the bridge would give out the addresses of running pods, or
/// lack what a plugin's daemon does on all other nodes.
fn depends_on(directory: &Path, runtime: &Settings, pod_ranges: &[Prefix], was_kept: bool) -> bool {
    if runtime.bridged_pods().unwrap_or(0) > 0 || configs(directory).iter().any(|it| is_chain(it)) {
        return false;
    }
    let Some(config) = first_config(directory) else {
        return false;
    };
    let pods = runtime.plugin_pods();
    if !needs_no_daemon(&config) {
        return was_kept || !pods.is_empty();
    }
    let own = pods.iter().filter(|it| config["name"] == *it.network);
    own.flat_map(|it| &it.addresses)
        .any(|ip| pod_ranges.iter().any(|it| it.contains(*ip)))
}

/// Whether a file chains plugins to the built-in bridge.
fn is_chain(file: &Path) -> bool {
    file.file_name()
        .is_some_and(|it| it.to_string_lossy().contains(BUILT_IN_PLUGIN))
        && read(file).is_none_or(|it| first_type(&it) == Some(BUILT_IN_PLUGIN))
}

/// Whether a `.conf` or `.conflist` is that of an installed plugin with a daemon, which no other program would leave.
fn is_cluster_plugin(config: &Value, runtime: &Settings) -> bool {
    let is_installed = |name: &str| {
        runtime
            .cni_bin_dirs
            .iter()
            .any(|it| it.join(name).is_file())
    };
    !needs_no_daemon(config)
        && first_type(config).is_some_and(|it| it != "loopback" && is_installed(it))
}

fn needs_no_daemon(config: &Value) -> bool {
    first_type(config).is_some_and(|name| STANDALONE.contains(&name))
}

fn first_type(config: &Value) -> Option<&str> {
    plugins(config).first()?["type"].as_str()
}

fn plugins(config: &Value) -> &[Value] {
    config["plugins"]
        .as_array()
        .map_or(std::slice::from_ref(config), Vec::as_slice)
}

fn first_config(directory: &Path) -> Option<Value> {
    configs(directory).iter().find_map(|file| read(file))
}

fn read(file: &Path) -> Option<Value> {
    serde_json::from_slice(&fs::read(file).ok()?).ok()
}

/// In the order in which a runtime tries them.
fn configs(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let is_config = |path: &PathBuf| {
        let extension = path.extension().and_then(|extension| extension.to_str());
        matches!(extension, Some("conf" | "conflist" | "json"))
    };
    let mut files = Vec::from_iter(entries.map(|entry| entry.path()).filter(is_config));
    files.sort();
    files
}
