//! `pintle snapshot verify`.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use store::snapshot::{Digest, Import};

use super::source::{locate, unpack};
use super::volumes;
use crate::host::progress::{Progress, warn};
use crate::operations::admin::Admin;
use crate::operations::backup::file::Manifest;
use crate::operations::backup::name::{Kind, cluster_of};
use crate::operations::backup::succession::Contents;
use crate::operations::backup::target::Target;
use crate::operations::backup::{self, directory, install, save};
use crate::operations::cluster_record;
use crate::operations::volume_backup::audit::{self, Extent};
use crate::operations::volume_backup::catalog::Catalog;
use crate::operations::volume_backup::policy::PasswordFlag;
use crate::operations::volume_backup::{exclusively, restore};
use crate::state::data_dir::HERE;
use crate::state::data_dir::lock::Lock;

/// The flags of `pintle snapshot verify`.
#[derive(clap::Args)]
pub(super) struct Verify {
    /// A snapshot file, or a name from `pintle snapshot list` [default: this server's last, or else the bucket's]
    snapshot: Option<PathBuf>,
    /// File with the age private key of an encrypted snapshot
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
    #[command(flatten)]
    password: PasswordFlag,
    #[command(flatten)]
    admin: Admin,
    #[command(flatten)]
    target: Target,
}

/// The faults of the volumes' backups, if files are among them.
#[derive(Debug, thiserror::Error)]
#[error("{0}; on the running cluster, `pintle snapshot save{HERE}` makes a complete backup again")]
struct Damaged(String);

async fn latest(data_dir: &Path, target: &Target) -> anyhow::Result<PathBuf> {
    if let Some(own) = backup::latest(data_dir)? {
        return Ok(own.path);
    }
    let s3 = target.s3()?.context("this server has no snapshot")?;
    // A name begins with its time.
    let names = s3.list().await?.into_iter().map(|it| it.0.to_string());
    Ok(names.max().context("the bucket has no snapshot")?.into())
}

impl Verify {
    pub(super) async fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &self.admin.data_dir;
        let target = self.target.or_recorded(data_dir)?;
        let snapshot = match &self.snapshot {
            Some(snapshot) => snapshot.clone(),
            None => latest(data_dir, &target).await?,
        };
        let temporary = tempfile::tempdir().context("failed to create a temporary directory")?;
        let scratch = temporary.path().join("private");
        osutil::fs::create_private_dir(&scratch)?;
        let progress = Progress::shown();
        let path = locate(&snapshot, &target, data_dir, &scratch, &progress).await?;
        let name = directory::file_name(&snapshot);
        let check = async {
            let (manifest, files) = unpack(
                &path,
                self.identity.as_deref(),
                &scratch.join("store.db"),
                &progress,
            )?;
            install::check_keys(&files, &scratch)?;
            let database = Import::open(&scratch.join("store.db"), Digest::Required)?;
            anyhow::Ok((
                manifest,
                Contents::read(&database, &files).await?,
                save::revision(&database)?,
            ))
        };
        let (manifest, contents, revision) = check
            .await
            .with_context(|| format!("{name} cannot be restored"))?;
        drop(progress);
        writeln!(
            out,
            "{name} is intact: the cluster at {:.3}, revision {revision}",
            manifest.created
        )?;
        self.verify_upload(&target, &manifest.name().to_string(), &path, &scratch, out)
            .await?;
        let Some(policy) = self.password.or_recorded(data_dir)? else {
            if contents.record.wants_volume_backups() {
                warn(
                    "the backups of its volumes were not verified: pass --volume-backup-password-file",
                );
            }
            return Ok(());
        };
        let (catalog, _) =
            volumes::for_snapshot(&policy, &target, data_dir, &path, &manifest).await?;
        if Lock::holder(data_dir).is_none() {
            return verify_volumes(&catalog, &contents, &manifest, out).await;
        }
        let api = self.admin.api().await?;
        let record = cluster_record::read(self.admin.store()?).await?.record;
        volumes::warn_of_uncovered(&self.admin, &record).await?;
        // The server's retention must not rewrite a repository meanwhile.
        exclusively(&api, async {
            let verified = verify_volumes(&catalog, &contents, &manifest, out).await;
            let is_own =
                !record.is_copy && cluster_of(data_dir)?.as_ref() == Some(&manifest.cluster);
            if is_own && verified.as_ref().is_err_and(|it| it.is::<Damaged>()) {
                // So `status` reports it, and the next backup repairs it.
                if let Err(error) = audit::run(&api, &catalog, &record, Extent::All).await {
                    warn(&format!("{error:#}"));
                }
            }
            verified
        })
        .await
    }

    /// Verifies the copy of a local snapshot in the bucket, which is the one that outlasts the machine.
    async fn verify_upload(
        &self,
        target: &Target,
        name: &str,
        path: &Path,
        scratch: &Path,
        out: &mut dyn Write,
    ) -> anyhow::Result<()> {
        let Some(s3) = target.s3()?.filter(|_| !path.starts_with(scratch)) else {
            return Ok(());
        };
        if s3.objects(name).await?.is_empty() {
            warn("the bucket has no copy of it");
            return Ok(());
        }
        let copy = scratch.join("download");
        let progress = Progress::shown();
        s3.download(name, &copy, progress.transfer("downloading", 0))
            .await?;
        let unpacked = unpack(
            &copy,
            self.identity.as_deref(),
            &scratch.join("store.db"),
            &progress,
        );
        drop(progress);
        unpacked.with_context(|| format!("{} cannot be restored", s3.url(name)))?;
        Ok(writeln!(out, "{} is intact", s3.url(name))?)
    }
}

async fn verify_volumes(
    catalog: &Catalog,
    contents: &Contents,
    manifest: &Manifest,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let selection = restore::select(catalog, contents, manifest.created, &BTreeMap::new()).await?;
    let mut faults = selection.unreadable;
    faults.extend(
        selection
            .missing
            .iter()
            .map(|claim| format!("{claim} has no backup")),
    );
    let mut is_damaged = false;
    for backup in &selection.backups {
        let label = backup.label();
        let progress = Progress::shown();
        progress.step("reading a backup");
        let verified = catalog.verify(backup).await;
        drop(progress);
        match verified {
            Ok(Some(damage)) => {
                is_damaged = true;
                faults.push(format!("{label}: {damage}"));
            }
            Ok(None) => writeln!(
                out,
                "the backup {} of {label} is intact: {:.0}",
                backup.short_id(),
                backup.time
            )?,
            Err(error) => faults.push(format!("{label}: {error:#}")),
        }
        if backup.snapshot.created < manifest.created {
            let stale = format!("the last backup of {label} is older than the snapshot");
            // A manual one may have been taken without the volumes, and a node may have no imported image any more.
            if manifest.kind == Kind::Scheduled && backup.record.is_some() {
                faults.push(stale);
            } else {
                warn(&stale);
            }
        }
    }
    ensure!(!is_damaged, Damaged(faults.join("; ")));
    ensure!(faults.is_empty(), "{}", faults.join("; "));
    Ok(())
}
