//! Teardown of a pod's CSI volumes, from their records alone.

use std::collections::HashSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use pluginapi::csi::{NodeUnpublishVolumeRequest, NodeUnstageVolumeRequest};

use crate::host::plugin_socket;
use crate::host::{cgroup, pod_dir};
use crate::state::csi_state::driver::{Connection, TIMEOUT};
use crate::state::csi_state::record::{self, Phase, Record, VolumeMode};
use crate::state::csi_state::{Error, blocking};
use crate::state::shared::Shared;

const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// Unpublishes the volumes of a pod whose containers have stopped, and unstages those that no other pod holds.
/// Afterwards the pod's directory can be removed.
pub(crate) async fn tear_down(shared: &Shared, uid: &str) -> Result<(), Error> {
    let pod = pod_dir::path(&shared.config.root_dir, uid);
    let directories = record::directories(&pod)?;
    if directories.is_empty() && !pod_dir::holds_volumes(&pod) {
        return Ok(());
    }
    // Subpaths would keep the volumes busy. Local volumes go first too, or any later failure would keep them from other pods.
    for name in [
        "volume-subpaths",
        pod_dir::LOCAL_VOLUMES,
        pod_dir::HELD_VOLUMES,
    ] {
        let directory = pod.join(name);
        blocking(move || pod_dir::remove(&directory)).await?;
    }
    let all = directories.into_iter().map(|directory| async move {
        let result = tear_down_one(shared, uid, &directory).await;
        let name = directory.file_name().unwrap_or_default();
        result.map_err(|cause| Error::TearDown(name.to_owned(), cause.into()))
    });
    join_all(all).await.into_iter().collect()
}

/// Tears down and removes orphaned pods, for as long as it is polled. None waits for another, whose driver may hang.
pub(super) async fn remove_orphans(shared: &Shared) {
    let mut orphans = shared.csi.orphans.subscribe();
    let mut started = HashSet::new();
    let mut removals = FuturesUnordered::new();
    loop {
        for uid in orphans.borrow_and_update().iter() {
            if started.insert(uid.clone()) {
                removals.push(remove_orphan(shared, uid.clone()));
            }
        }
        tokio::select! {
            Some(uid) = removals.next() => {
                started.remove(&uid);
                shared.csi.orphans.send_if_modified(|all| all.remove(&uid));
            }
            _ = orphans.changed() => {}
        }
    }
}

/// Returns the UID when the pod is done with.
async fn remove_orphan(shared: &Shared, uid: String) -> String {
    // A static pod can come back with the same UID.
    while shared.table.newest(&uid).is_none() {
        let pod = pod_dir::path(&shared.config.root_dir, &uid);
        let removed = match tear_down(shared, &uid).await {
            Ok(()) => blocking(move || pod_dir::remove(&pod)).await,
            failed => failed,
        };
        let Err(error) = removed else {
            cgroup::remove(&shared.config, &uid);
            break;
        };
        let action = "remove the volumes of the orphaned pod";
        shared.failures.warn(action, &uid, error);
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    uid
}

async fn tear_down_one(shared: &Shared, uid: &str, directory: &Path) -> Result<(), Error> {
    let root = &shared.config.root_dir;
    let mut record = match Record::read(directory, uid) {
        Ok(record) => record,
        // After a crash before the record was written, or after it was removed, there is nothing else.
        Err(error) => {
            let removed = remove_mount_point(directory.join("mount")).await;
            removed.map_err(|cause| Error::ReadRecord {
                source: error,
                cleanup: cause.into(),
            })?;
            return remove_tree(directory.to_owned()).await;
        }
    };
    let lock = shared.csi.reserve(&record);
    let mut is_staged = lock.lock().await;
    let target = root.join(record.target());
    if record.phase == Phase::Published {
        let mut driver = connect(shared, &record).await?;
        let request = NodeUnpublishVolumeRequest {
            volume_id: record.volume_handle.clone(),
            target_path: driver.path(&record.target()),
        };
        plugin_socket::call(TIMEOUT, driver.client.node_unpublish_volume(request)).await?;
        // Files that a driver leaves behind are garbage only if the volume was to end with its pod.
        match record.volume_lifecycle_mode.as_str() {
            "Ephemeral" => remove_tree(target.clone()).await?,
            _ => remove_mount_point(target.clone()).await?,
        }
        record.phase = Phase::Reserved;
        record.write(root).await?;
    }
    remove_mount_point(target.clone()).await?;
    if !shared.csi.has_other_users(&record) {
        *is_staged = false;
        unstage(shared, &record).await?;
        if record.volume_mode == VolumeMode::Block {
            // It is missing if the volume was never published.
            let _ = fs::remove_dir(osutil::fs::parent(&target));
        }
    }
    // Without an await in between, since this future may be dropped.
    sys::fs::remove_tree(directory)?;
    shared.csi.release(&record);
    Ok(())
}

async fn unstage(shared: &Shared, record: &Record) -> Result<(), Error> {
    let staging = shared.config.root_dir.join(record.staging());
    let path = staging.clone();
    if blocking(move || Ok(record::exists(&path))).await? {
        let mut driver = connect(shared, record).await?;
        let request = NodeUnstageVolumeRequest {
            volume_id: record.volume_handle.clone(),
            staging_target_path: driver.path(&record.staging()),
        };
        plugin_socket::call(TIMEOUT, driver.client.node_unstage_volume(request)).await?;
    }
    remove_staging(staging, record.volume_mode).await
}

async fn connect(shared: &Shared, record: &Record) -> Result<Connection, Error> {
    shared
        .csi
        .driver(&record.driver_name)
        .await?
        .connect()
        .await
}

/// Removes an unused staging path with the directory that was made for it.
pub(super) async fn remove_staging(path: PathBuf, mode: VolumeMode) -> Result<(), Error> {
    remove_mount_point(path.clone()).await?;
    match mode {
        VolumeMode::Filesystem => remove_tree(osutil::fs::parent(&path).to_owned()).await,
        VolumeMode::Block => Ok(()),
    }
}

/// Removes an empty directory, or the file or symlink in its place. Fails if it is mounted on or has content.
pub(super) async fn remove_mount_point(path: PathBuf) -> Result<(), Error> {
    blocking(move || {
        let removed = match fs::remove_dir(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotADirectory => fs::remove_file(&path),
            removed => removed,
        };
        let Err(error) = removed else {
            return Ok(());
        };
        let cause = match error.kind() {
            io::ErrorKind::NotFound => return Ok(()),
            io::ErrorKind::ResourceBusy => "the driver has left it mounted".to_owned(),
            io::ErrorKind::DirectoryNotEmpty => "it holds files, which are not deleted".to_owned(),
            _ => error.to_string(),
        };
        let path = path.display();
        Err(io::Error::other(format!(
            "failed to remove {path}: {cause}"
        )))
    })
    .await
}

/// Fails at a mount point, without touching what is behind it.
async fn remove_tree(path: PathBuf) -> Result<(), Error> {
    blocking(move || sys::fs::remove_tree(&path)).await
}
