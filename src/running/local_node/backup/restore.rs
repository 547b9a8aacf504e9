//! Restores a volume from a backup. The files go into a new volume, which takes the place of the old one only when
//! they are complete and verified.

use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use addons::local_volume::{Locked, Record, VolumeError, Volumes};
use anyhow::{Context as _, ensure};

use super::downloads::Downloads;
use super::repository::Repository;
use super::source::DATA;
use super::{Session, blocking};
use crate::clients::restic::{self, Version};
use crate::operations::volume_backup::order::{Existing, RestoreTask, Restored};

/// The first restic that restores holes as holes.
const RESTORES_SPARSE: Version = Version(0, 15);

/// Restores the local volume that has this `directory`, and gives it at least this `generation`.
pub(super) async fn run(
    session: &Session<'_>,
    task: &RestoreTask,
    directory: String,
    record: Record,
    generation: u64,
) -> anyhow::Result<Restored> {
    let agent = session.agent;
    let mut restored = Restored {
        volumes: std::path::absolute(&agent.volumes_dir)?,
        ..Restored::default()
    };
    let disk = agent.volumes().disk(checked(&directory)?);
    if task.existing == Existing::Keep {
        // The node may not have seen the restored PV yet.
        let volumes = agent.volumes();
        let name = directory.clone();
        blocking(move || Ok(volumes.take_back(&name)?)).await?;
    }
    let (mut old, existing) = blocking(move || match disk.lock() {
        Err(VolumeError::Missing(_)) => Ok((None, None)),
        locked => {
            let locked = locked?;
            let existing = locked.record()?;
            Ok((Some(locked), existing))
        }
    })
    .await?;
    if existing.is_some() && task.existing == Existing::Keep {
        restored.generation = old.as_ref().map_or(Ok(0), |it| it.generation())?;
        if restored.generation >= task.backup_generation {
            if let Some(kept) = old.filter(|_| task.is_move) {
                let volumes = agent.volumes();
                restored.generation =
                    blocking(move || make_current(&volumes, &kept, &directory, generation)).await?;
            }
            return Ok(restored);
        }
    }
    let is_used = |name: &str| kubelet::volume::is_mounted_by_a_pod(&agent.kubelet_root, name);
    ensure!(
        !is_used(&directory) && !is_used(&record.persistent_volume),
        "a pod uses {directory}: stop it first, for example by scaling its workload to 0"
    );
    if let Some(locked) =
        old.take_if(|_| existing.is_some() && task.existing == Existing::ReplaceIfEmpty)
    {
        old = Some(blocking(move || check_empty(locked)).await?);
    }
    let mut new = fill(session, record, &task.id).await?;
    let volumes = agent.volumes();
    blocking(move || {
        restored.generation = make_current(&volumes, &new, &directory, generation)?;
        restored.trashed = volumes.install(&mut new, &directory, old.as_mut())?;
        Ok(restored)
    })
    .await
}

/// Has restic write a backup into `target`, and read the files back.
pub(super) async fn unpack(
    session: &Session<'_>,
    id: &str,
    target: &Path,
    options: &[&str],
) -> anyhow::Result<()> {
    let downloads = Arc::new(Downloads::of(&session.agent.kubelet_root, id));
    let repository = Repository::open(session, 0, target, Some(downloads.clone())).await?;
    let mut arguments = vec!["restore", "--verify", "--no-lock", "--target", "."];
    if blocking(|| Ok(restic::version()?)).await? >= RESTORES_SPARSE {
        arguments.push("--sparse");
    }
    arguments.extend(options);
    arguments.extend(["--", id]);
    let outcome = session
        .while_connected(async { Ok(repository.restic.run(&arguments).await) })
        .await?;
    // After any other failure they may be the cause.
    if !matches!(outcome, Err(restic::Error::Storage(_))) {
        downloads.remove().await;
    }
    Ok(outcome.map(drop)?)
}

/// The name of a volume's directory, if it is one.
pub(super) fn checked(directory: &str) -> anyhow::Result<&str> {
    ensure!(
        !directory.is_empty() && !directory.starts_with('.') && !directory.contains('/'),
        "{directory:?} is not the name of a volume"
    );
    Ok(directory)
}

/// A staged volume with the files of a backup. If that fails, the node's sweep of the trash removes it.
async fn fill(session: &Session<'_>, record: Record, id: &str) -> anyhow::Result<Locked> {
    let volumes = session.agent.volumes();
    let (new, files) = blocking(move || {
        let new = volumes.stage(&record)?;
        let files = new.mount()?;
        Ok((new, files))
    })
    .await?;
    let only_data = format!("/{DATA}");
    unpack(
        session,
        id,
        osutil::fs::parent(&files),
        &["--include", &only_data],
    )
    .await?;
    blocking(move || {
        ensure!(
            !files.is_symlink() && files.is_dir(),
            "the backup is not one of a volume"
        );
        let synced = File::open(&files).and_then(|it| Ok(rustix::fs::syncfs(it)?));
        synced.context("failed to write the files to the disk")?;
        Ok(new)
    })
    .await
}

/// Gives a copy of `directory` at least this generation, and returns the one that it has got.
fn make_current(
    volumes: &Volumes,
    copy: &Locked,
    directory: &str,
    generation: u64,
) -> anyhow::Result<u64> {
    let generation = generation.max(volumes.highest_generation(directory)?);
    copy.set_generation(generation)?;
    Ok(generation)
}

fn check_empty(volume: Locked) -> anyhow::Result<Locked> {
    let is_empty = volume.mount()?.read_dir()?.next().is_none();
    ensure!(
        is_empty,
        "{} is not empty: pass --replace to move its files to the trash",
        volume.name()
    );
    Ok(volume)
}
