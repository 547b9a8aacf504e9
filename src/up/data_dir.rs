//! The data directory of `pintle up` and `pintle join`: its creation and its removal.
//!
//! The directory may be one that the user also keeps files in. A purge removes only the entries that Pintle creates,
//! and of those only the ones that were not there before the first start.

#[cfg(test)]
mod tests;

use std::path::Path;
use std::{fs, io};

use anyhow::Context;
use osutil::fs::{create_private_dir, write_private};

use super::{container_runtime, identity, lock, membership, node_name, storage};

/// Lists the entries that were there first, one on each line.
const PREEXISTING: &str = "pintle.preexisting";
/// Records where the server keeps its snapshots. A purge leaves the snapshots themselves.
pub(crate) const SNAPSHOT_TARGET: &str = "pintle.snapshots";

/// What Pintle creates, in the order of removal: what may hold a mount point first, so that a purge that fails on one
/// has removed no cluster state, and the markers last, so that it can be repeated.
const ENTRIES: &[&str] = &[
    "kubelet",
    "runtime",
    storage::IMAGE,
    super::addons::agents::VOLUMES,
    "logs",
    "store",
    "admin.kubeconfig",
    "pki",
    container_runtime::NAME,
    identity::NAME,
    membership::NAME,
    node_name::NAME,
    SNAPSHOT_TARGET,
    PREEXISTING,
    lock::NAME,
];

/// Whether Pintle has been started on a directory.
pub(crate) fn exists(path: &Path) -> bool {
    // A backup may leave the lock file out. A CA alone proves nothing: other programs have a `pki/ca.crt`, too.
    let has = |name: &str| path.join(name).exists();
    has(lock::NAME) || has(container_runtime::NAME) || (has("store/member") && has("pki/ca.crt"))
}

/// Whether a server that starts on a directory creates a cluster.
pub(super) fn is_new_cluster(path: &Path) -> bool {
    // A server that joins or is restored has the cluster's service account key before it has a store.
    !path.join("store/member").exists() && !path.join("pki/sa.key").exists()
}

/// Creates the directory for its owner only, or notes what an existing one already holds.
pub(crate) fn create(path: &Path) -> anyhow::Result<()> {
    let create = || {
        create_private_dir(path)?;
        let mut found = ENTRIES.to_vec();
        found.retain(|name| path.join(name).symlink_metadata().is_ok());
        // A restored store is the cluster's.
        found.retain(|name| *name != "store" || !path.join("store/member").exists());
        if exists(path) || found.is_empty() || found.contains(&PREEXISTING) {
            return Ok(());
        }
        write_private(&path.join(PREEXISTING), found.join("\n").as_bytes())
    };
    create().with_context(|| format!("failed to create {}", path.display()))
}

/// Removes the cluster's files, and the directory if it is then empty and no mount point. Returns the entries that stay.
///
/// # Errors
/// If something is mounted in what is to be removed; nothing behind a mount point is touched.
pub(crate) fn purge(path: &Path) -> io::Result<Vec<String>> {
    let preexisting = match fs::read_to_string(path.join(PREEXISTING)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        read => read?,
    };
    for &name in ENTRIES {
        if !preexisting.lines().any(|line| line == name) {
            sys::fs::remove_tree(&path.join(name))?;
        }
    }
    let names =
        fs::read_dir(path)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let mut kept = names.collect::<io::Result<Vec<String>>>()?;
    kept.sort();
    if kept.is_empty() && !sys::fs::is_mount_point(path)? {
        fs::remove_dir(path)?;
    }
    Ok(kept)
}
