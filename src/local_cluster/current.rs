//! The local clusters that the caller's kubeconfig refers to.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::{env, fs, io};

use super::api;
use super::state::{Cluster, DEFAULT_DIR, Name, StateDir};
use crate::state::user_kubeconfig::UserKubeconfig;

/// The variable that names the state directory.
pub(crate) const DIR_VARIABLE: &str = "PINTLE_CLUSTER_DIR";

/// What kubectl's current context leads to.
pub(crate) enum Current {
    Local(Box<Cluster>),
    /// It looks like a local cluster, of this name if the context has kept it, and only root can tell.
    Hidden(Option<String>),
    /// Another cluster, or none.
    Other,
}

/// Finds the cluster of the current context. Its name proves nothing, so the API's URL must match too.
pub(crate) fn find() -> anyhow::Result<Current> {
    let kubeconfig = UserKubeconfig::locate().ok();
    let Some(target) = kubeconfig.and_then(|it| it.current_target()) else {
        return Ok(Current::Other);
    };
    let directory = env::var_os(DIR_VARIABLE).filter(|path| !path.is_empty());
    let directory = directory.map_or_else(|| DEFAULT_DIR.into(), PathBuf::from);
    if !rustix::process::geteuid().is_root() {
        let home = directory.join(target.merged_as.as_deref().unwrap_or_default());
        return Ok(match fs::metadata(home) {
            Err(error) if error.kind() != io::ErrorKind::PermissionDenied => Current::Other,
            _ => Current::Hidden(target.merged_as),
        });
    }
    let all = StateDir::new(&directory)?;
    let mut names = all.names()?;
    if let Some(merged_as) = &target.merged_as {
        names.retain(|name| name.as_str() == merged_as);
    }
    let clusters = names.iter().filter_map(|name| all.read(name).ok());
    let matching = clusters.filter(|cluster| api::url(cluster) == target.server);
    // Stopped clusters may have the same port as the one that kubectl reaches.
    let found = matching.max_by_key(|cluster| cluster.home.relay().is_some());
    Ok(found.map(Box::new).map_or(Current::Other, Current::Local))
}

/// Whether the current context is a local cluster that runs, as far as this user can tell.
pub(crate) fn is_running() -> bool {
    match find() {
        Ok(Current::Local(cluster)) => cluster.home.relay().is_some(),
        Ok(Current::Hidden(name)) => name.is_some(),
        _ => false,
    }
}

/// The names for a shell's completion. Without the right to read the state directory, they come from the kubeconfig.
pub(crate) fn names(all: &StateDir) -> BTreeSet<Name> {
    if rustix::process::geteuid().is_root() {
        return all.names().into_iter().flatten().collect();
    }
    let merged = UserKubeconfig::locate().map(|it| it.merged_names());
    let merged = merged.unwrap_or_default();
    merged.iter().filter_map(|name| name.parse().ok()).collect()
}
