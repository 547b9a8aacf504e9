//! The choice between the built-in bridge and CNI plugins for the embedded runtime.
//!
//! Podman, kind and kubeadm leave files in `/etc/cni/net.d`, so only `--cni-conf-dir` selects plugins.

use std::fs;
use std::path::{Path, PathBuf};

const HOST_DIR: &str = "/etc/cni/net.d";

/// The directory of CNI configuration to use, if any.
pub(crate) fn conf_dir(flag: Option<PathBuf>, data_dir: &Path) -> Option<PathBuf> {
    // Release 565fbf1 used the host's directory unasked. Its pods and new ones must share a network.
    let has_attachments = !configs(&data_dir.join("runtime/network/cni")).is_empty();
    flag.or_else(|| has_attachments.then(|| HOST_DIR.into()))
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

fn configs(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let is_config = |path: &PathBuf| {
        let extension = path.extension().and_then(|extension| extension.to_str());
        matches!(extension, Some("conf" | "conflist" | "json"))
    };
    entries.map(|entry| entry.path()).filter(is_config).collect()
}
