//! The choice between the built-in bridge and CNI plugins for the embedded runtime.
//!
//! Uninstalled clusters leave files in `/etc/cni/net.d` whose plugins or daemons are gone. So without `--cni-conf-dir`
//! that directory is used only where it is known to work.

#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

const HOST_DIR: &str = "/etc/cni/net.d";

/// The reference plugins that create a pod's interface and need no daemon.
const STANDALONE: [&str; 5] = ["bridge", "ipvlan", "macvlan", "ptp", "vlan"];

/// The directory of CNI configuration to use, if any.
pub(crate) fn conf_dir(flag: Option<PathBuf>, data_dir: &Path) -> Option<PathBuf> {
    if flag.is_some() {
        return flag;
    }
    // Running pods and new ones must share a network.
    if !configs(&data_dir.join("runtime/network/cni")).is_empty() {
        return Some(HOST_DIR.into());
    }
    let bin_dirs = runtime::network::Settings::new(PathBuf::new()).cni_bin_dirs;
    let file = configs(Path::new(HOST_DIR)).into_iter().min()?;
    let config = serde_json::from_slice(&fs::read(&file).ok()?).ok()?;
    is_standalone(&config, &bin_dirs).then(|| {
        tracing::warn!(
            file = %file.display(),
            "using the host's CNI configuration instead of the built-in bridge; to ignore it, pass an empty \
             directory as --cni-conf-dir"
        );
        HOST_DIR.into()
    })
}

/// Warns if the host has CNI configuration, for a node that uses the built-in bridge.
pub(crate) fn warn_of_ignored() {
    if let Some(file) = configs(Path::new(HOST_DIR)).iter().min() {
        tracing::warn!(
            file = %file.display(),
            "ignoring the host's CNI configuration and using the built-in bridge; to use it, pass \
             --cni-conf-dir={HOST_DIR}"
        );
    }
}

/// Whether a `.conf` or `.conflist` needs no daemon, and all its plugins are installed.
fn is_standalone(config: &Value, bin_dirs: &[PathBuf]) -> bool {
    let list = config["plugins"].as_array();
    let plugins = list.map_or(std::slice::from_ref(config), Vec::as_slice);
    let is_installed = |name: &str| bin_dirs.iter().any(|dir| dir.join(name).is_file());
    let first = plugins.first().and_then(|plugin| plugin["type"].as_str());
    first.is_some_and(|name| STANDALONE.contains(&name))
        && plugins.iter().all(|plugin| {
            plugin["type"].as_str().is_some_and(is_installed)
                && plugin["ipam"]["type"].as_str().is_none_or(is_installed)
        })
}

fn configs(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let is_config = |path: &PathBuf| {
        let extension = path.extension().and_then(|extension| extension.to_str());
        matches!(extension, Some("conf" | "conflist" | "json"))
    };
    entries
        .map(|entry| entry.path())
        .filter(is_config)
        .collect()
}
