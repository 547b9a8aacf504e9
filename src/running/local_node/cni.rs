//! The choice between the built-in bridge and CNI plugins for the embedded runtime.
//!
//! Uninstalled clusters leave files in `/etc/cni/net.d` whose plugins or daemons are gone. So without a flag that
//! directory is used only where it is known to work. The choice holds until the next start: two networks would give the
//! same addresses to different pods.

#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Path, PathBuf};

use runtime::network::{BUILT_IN_PLUGIN, Mode, Settings};
use serde_json::Value;

pub(super) const HOST_DIR: &str = "/etc/cni/net.d";

/// The reference plugins that create a pod's interface and need no daemon.
const STANDALONE: [&str; 5] = ["bridge", "ipvlan", "macvlan", "ptp", "vlan"];

/// What gives a node's pods their interfaces.
#[derive(Clone, Debug)]
pub(super) struct PodNetwork {
    /// [`Mode::Auto`] stands for an external runtime, which makes its own choice.
    pub(crate) mode: Mode,
    /// With the built-in bridge, only for the plugins that are chained to it.
    pub(super) conf_dir: PathBuf,
}

impl PodNetwork {
    pub(super) fn of_external_runtime() -> Self {
        Self {
            mode: Mode::Auto,
            conf_dir: HOST_DIR.into(),
        }
    }

    /// `flag` is `--cni-conf-dir`, and `is_replaced` whether the cluster has `--disable pod-network`.
    pub(crate) fn choose(flag: Option<PathBuf>, is_replaced: bool, runtime: &Settings) -> Self {
        let is_bridge = !is_replaced && uses_bridge(flag.as_deref(), Path::new(HOST_DIR), runtime);
        if !is_bridge && !is_replaced && flag.is_none() {
            tracing::warn!(
                directory = HOST_DIR,
                "using the host's CNI configuration instead of the built-in bridge; to ignore it, pass an empty \
                 directory as --cni-conf-dir"
            );
        }
        Self {
            mode: if is_bridge { Mode::Bridge } else { Mode::Cni },
            conf_dir: flag.unwrap_or_else(|| HOST_DIR.into()),
        }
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

fn uses_bridge(flag: Option<&Path>, host_dir: &Path, runtime: &Settings) -> bool {
    let directory = flag.unwrap_or(host_dir);
    let (files, bridged_pods) = (configs(directory), runtime.bridged_pods());
    if files.iter().any(|file| is_chain(file)) {
        return true;
    }
    if flag.is_some() {
        // An empty directory is also the way to ignore the host's.
        return files.is_empty() && (bridged_pods.is_some() || !configs(host_dir).is_empty());
    }
    // Running pods and new ones must share a network.
    let has_attached_pods = !configs(&runtime.state.join("cni")).is_empty();
    let works = |config| has_attached_pods || is_standalone(&config, &runtime.cni_bin_dirs);
    bridged_pods.unwrap_or(0) > 0 || !first_config(directory).is_some_and(works)
}

/// Whether a file chains plugins to the built-in bridge.
fn is_chain(file: &Path) -> bool {
    file.file_name()
        .is_some_and(|it| it.to_string_lossy().contains(BUILT_IN_PLUGIN))
        && read(file).is_none_or(|it| first_type(&it) == Some(BUILT_IN_PLUGIN))
}

/// Whether a `.conf` or `.conflist` needs no daemon, and all its plugins are installed.
fn is_standalone(config: &Value, bin_dirs: &[PathBuf]) -> bool {
    let is_installed = |name: &str| bin_dirs.iter().any(|dir| dir.join(name).is_file());
    needs_no_daemon(config)
        && plugins(config).iter().all(|plugin| {
            plugin["type"].as_str().is_some_and(is_installed)
                && plugin["ipam"]["type"].as_str().is_none_or(is_installed)
        })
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
