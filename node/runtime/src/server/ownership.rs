//! Pod ownership checks for a root directory that was copied, moved or deleted while its pods were running.

use std::io;
use std::path::Path;
use std::time::Duration;

use super::store::Paths;
use super::{pod, shim};
use crate::Settings;
use crate::message::Request;

/// How long a shim may take to kill its containers.
const END_TIMEOUT: Duration = Duration::from_secs(30);

/// Ends every pod that has a shim in the state directory `state`, without consulting any record. Returns their number.
pub async fn end_shims(state: &Path) -> usize {
    let mut ended = 0;
    for entry in std::fs::read_dir(state).into_iter().flatten().flatten() {
        let directory = entry.path();
        if !directory.is_dir() {
            continue;
        }
        let ending = shim::call::<()>(&directory, &Request::End);
        if let Ok(Ok(())) = tokio::time::timeout(END_TIMEOUT, ending).await {
            ended += 1;
        }
        if let Err(error) = crate::network::netns::remove(&entry.file_name().to_string_lossy()) {
            tracing::warn!(%error, "failed to remove a pod's network namespace");
        }
    }
    ended
}

/// Drops the records of pods and their network, without touching the pods, if they were made outside `cgroup_root`.
///
/// Such records came with a copy of another node's root directory. A server would find no shims for them, and kill
/// the containers and delete the interfaces that they name. No server may run for these settings meanwhile.
///
/// # Errors
///
/// If the records cannot be read or removed.
pub fn forget_foreign_pods(settings: &Settings, cgroup_root: &str) -> io::Result<()> {
    let paths = Paths {
        root: settings.root.clone(),
        state: settings.state.clone(),
    };
    let (pods, _) = paths.read()?;
    let mut parents = pods.iter().map(|record| pod::parent(&record.config));
    // A pod with a shim of ours is ours, even if another CRI client put it in another cgroup.
    if pods.iter().any(|record| paths.state(&record.id).exists())
        || parents.any(|parent| Path::new(parent).starts_with(cgroup_root))
        || pods.is_empty()
    {
        return Ok(());
    }
    // The pods go last: they are the evidence that a retry needs.
    sys::fs::remove_tree(&settings.network.state)?;
    sys::fs::remove_tree(&settings.root.join("containers"))?;
    sys::fs::remove_tree(&settings.root.join("pods"))
}
