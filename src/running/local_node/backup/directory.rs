//! Restores a directory of the user's.
//!
//! It may be a mount point, so nothing can take its place. The files are restored into a folder inside it, and move up
//! once they are complete and verified. The next attempt finishes a move that was interrupted.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use k8s_openapi::api::core::v1::Pod;
use kubelet::cri::Cri;
use kubelet::volume::AWAITS_RESTORE;

use super::hooks::User;
use super::known::Known;
use super::source::DATA;
use super::{Session, blocking, restore};
use crate::operations::volume_backup::order::{Existing, RestoreTask, Restored};

/// The beginning of the names of the folders that a restore makes.
const PREFIX: &str = ".pintle-restore";
/// restic's pattern for those.
pub(super) const LEFTOVERS: &str = "data/.pintle-restore*";

/// Whether a pod has a claim, given as `namespace/name`, among its volumes.
pub(super) fn has_claim(pod: &Pod, claim: &str) -> bool {
    let [namespace, pod_name] =
        [&pod.metadata.namespace, &pod.metadata.name].map(|it| it.as_deref().unwrap_or_default());
    let mut volumes = pod.spec.iter().flat_map(|it| it.volumes.iter().flatten());
    volumes.any(|volume| match &volume.persistent_volume_claim {
        Some(source) => claim == format!("{namespace}/{}", source.claim_name),
        None => {
            volume.ephemeral.is_some() && claim == format!("{namespace}/{pod_name}-{}", volume.name)
        }
    })
}

pub(super) async fn restore(
    session: &Session<'_>,
    task: &RestoreTask,
    path: PathBuf,
) -> anyhow::Result<Restored> {
    let record = task.content.record().context("it is no volume")?;
    let volume = restore::checked(&record.persistent_volume)?;
    let known = Known::of(&session.agent.kubelet_root);
    let failed = || format!("failed to restore {}", path.display());
    fs::create_dir_all(&path).with_context(failed)?;
    let staging = path.join(PREFIX);
    let complete = staging.join(restore::checked(&task.id)?);
    let mut restored = Restored::default();
    // A pod may have left a link of either name.
    if ![&staging, &complete]
        .iter()
        .all(|it| it.symlink_metadata().is_ok_and(|it| it.is_dir()))
    {
        let is_empty = entries(&path).with_context(failed)?.is_empty();
        if !is_empty && task.existing == Existing::Keep {
            ensure!(
                known.has(volume, &path),
                "{} has files that may not be the volume's: to set them aside, run `pintle snapshot restore-volume {} \
                 --replace`; to use them instead of the backup, run `kubectl annotate pv {volume} {AWAITS_RESTORE}-`",
                path.display(),
                record.claim
            );
            return Ok(restored);
        }
        let mounts = sys::mount::points_below(&fs::canonicalize(&path)?)?;
        if let Some(point) = mounts.first() {
            bail!("unmount {} for the time of the restore", point.display());
        }
        ensure!(
            is_empty || task.existing == Existing::Replace,
            "{} is not empty: pass --replace to set its files aside",
            path.display()
        );
        check_unused(session, task).await?;
        let stale = staging.clone();
        blocking(move || Ok(sys::fs::remove_tree(&stale)?)).await?;
        super::create_dir(&staging)?;
        let include = ["--include", &format!("/{DATA}")];
        let unpacked = async {
            restore::unpack(session, &task.id, &staging, &include).await?;
            check_unused(session, task).await
        };
        if let Err(error) = unpacked.await {
            // It may have filled a disk that pods use.
            let partial = staging.clone();
            blocking(move || Ok(sys::fs::remove_tree(&partial)?)).await?;
            return Err(error);
        }
        let (path, files, complete) = (path.clone(), staging.join(DATA), complete.clone());
        let aside = blocking(move || make_room(&path, &files, &complete)).await;
        restored.trashed = aside
            .with_context(failed)?
            .map(|it| it.display().to_string());
    }
    let target = path.clone();
    blocking(move || Ok(move_up(&complete, &target)?))
        .await
        .with_context(failed)?;
    known.note(volume, &path)?;
    Ok(restored)
}

async fn check_unused(session: &Session<'_>, task: &RestoreTask) -> anyhow::Result<()> {
    let cri = Cri::new(&session.agent.endpoint)?;
    for uid in session.users_of(&task.content) {
        let user = User::of(&cri, uid, None).await?;
        ensure!(
            !user.is_running,
            "a pod uses the volume: stop it first, for example by scaling its workload to 0"
        );
    }
    Ok(())
}

/// Sets the present files of `path` aside, and renames the restored `files` to `complete`. Returns where the former are.
fn make_room(path: &Path, files: &Path, complete: &Path) -> anyhow::Result<Option<PathBuf>> {
    ensure!(
        files.symlink_metadata().is_ok_and(|it| it.is_dir()),
        "the backup is not one of a volume"
    );
    rustix::fs::syncfs(File::open(files)?)?;
    let present = entries(path)?;
    let aside = path.join(format!(
        "{PREFIX}-replaced-{}",
        jiff::Timestamp::now().as_second()
    ));
    if !present.is_empty() {
        fs::create_dir(&aside)?;
    }
    for name in &present {
        fs::rename(path.join(name), aside.join(name))?;
    }
    fs::rename(files, complete)?;
    Ok((!present.is_empty()).then_some(aside))
}

fn move_up(complete: &Path, path: &Path) -> io::Result<()> {
    for name in entries(complete)? {
        fs::rename(complete.join(&name), path.join(name))?;
    }
    let top = complete.metadata()?;
    std::os::unix::fs::chown(path, Some(top.uid()), Some(top.gid()))?;
    fs::set_permissions(path, top.permissions())?;
    osutil::fs::sync(path)?;
    sys::fs::remove_tree(osutil::fs::parent(complete))
}

/// The names in a directory, without those of a new file system and of restores.
fn entries(path: &Path) -> io::Result<Vec<OsString>> {
    let mut names = fs::read_dir(path)?
        .map(|it| Ok(it?.file_name()))
        .collect::<io::Result<Vec<_>>>()?;
    names.retain(|it| it != "lost+found" && !it.as_encoded_bytes().starts_with(PREFIX.as_bytes()));
    Ok(names)
}
