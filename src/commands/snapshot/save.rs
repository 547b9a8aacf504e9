//! `pintle snapshot save`.

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{bail, ensure};
use tokio::signal::unix::{SignalKind, signal};

use super::volumes;
use crate::host::output_owner;
use crate::host::progress::{Progress, warn};
use crate::operations::admin::Admin;
use crate::operations::backup::encryption::Encryption;
use crate::operations::backup::name::Kind;
use crate::operations::backup::save::{Destination, save};
use crate::operations::backup::target::{Refusal, Target};
use crate::operations::cluster_record;
use crate::operations::volume_backup::policy::PasswordFlag;

/// The flags of `pintle snapshot save`.
#[derive(clap::Args)]
pub(super) struct Save {
    /// File to create, or a directory to create it in; the volumes go beside it too [default: the server's snapshot directory]
    path: Option<PathBuf>,
    /// Do not upload the snapshot to the server's S3 bucket
    #[arg(long, conflicts_with = "s3_bucket")]
    local: bool,
    /// Do not back up the volumes and images, although the server does
    #[arg(long)]
    no_volumes: bool,
    #[command(flatten)]
    password: PasswordFlag,
    #[command(flatten)]
    encryption: Encryption,
    #[command(flatten)]
    admin: Admin,
    #[command(flatten)]
    target: Target,
}

impl Save {
    pub(super) async fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let (store, data_dir) = (self.admin.store()?, &self.admin.data_dir);
        let mut usual = self.target.or_recorded(data_dir)?;
        let record = cluster_record::read_or_copy(store.clone(), data_dir).await;
        if usual.lacks_encryption_setting() {
            usual.follow_recipients(&record);
        }
        let usually_encrypts = !usual.recipients.is_empty();
        if let Some(recipients) = self.encryption.recipients() {
            usual.set_encryption(recipients);
        }
        // Whoever asks for one readable file does not mean to give the keys to the bucket.
        let stays_here = self.local
            || (self.path.is_some()
                && usually_encrypts
                && usual.recipients.is_empty()
                && !self.target.has_bucket());
        let mut target = usual.clone();
        let refusal = target.restrict(&record, data_dir);
        let s3 = if stays_here { None } else { target.s3()? };
        let destination = match self.path.clone() {
            None => Destination::Directory(target.dir(data_dir)),
            Some(path) if path.is_dir() || path.to_string_lossy().ends_with('/') => {
                Destination::Directory(path)
            }
            Some(path) => {
                ensure!(!path.exists(), "{} exists already", path.display());
                Destination::File(path)
            }
        };
        let is_usual_dir = |it: &Path| {
            it.exists() && it.canonicalize().ok() == usual.dir(data_dir).canonicalize().ok()
        };
        let has_lost_dir = target.dir(data_dir) != usual.dir(data_dir);
        ensure!(
            !(has_lost_dir && is_usual_dir(destination.dir())),
            Refusal::Copy
        );
        let policy = match self.no_volumes {
            true => None,
            false => self.password.or_recorded(data_dir)?,
        };
        let wants_usual = policy.is_some() && !(self.local && usual.has_bucket());
        let beside = self.path.as_ref().map(|_| destination.dir());
        let places = [
            beside.map(Target::directory),
            (wants_usual && refusal != Some(Refusal::Copy)).then_some(usual),
        ];
        let mut catalogs = Vec::new();
        if let Some(policy) = &policy {
            for place in places.iter().flatten() {
                catalogs.push(volumes::open(policy, place, data_dir)?);
            }
        }
        let recipients = target.recipients;
        let (kind, progress) = (Kind::Manual, Progress::shown());
        let saved = save(data_dir, store, kind, destination, recipients, &progress).await?;
        drop(progress);
        output_owner::hand_over(&saved.path);
        writeln!(out, "saved {}", saved.path.display())?;
        if saved.manifest.standing.confirmed == Some(false) {
            warn(
                "no majority of the servers confirms that this one is up to date, so the snapshot may lack writes",
            );
        }
        if let Some(s3) = s3 {
            let name = saved.manifest.name().to_string();
            let progress = Progress::shown();
            // An upload that is dropped deletes its parts.
            interruptible(
                "the upload",
                s3.upload(&saved.path, &name, progress.transfer("uploading", 0)),
            )
            .await?;
            drop(progress);
            writeln!(out, "uploaded {}", s3.url(&name))?;
        }
        for catalog in &catalogs {
            writeln!(out, "saving the volumes in {}", catalog.location(""))?;
            let name = saved.manifest.name();
            let saving = volumes::save(&self.admin, catalog, &name, out);
            interruptible("the backup of the volumes", saving).await?;
        }
        if policy.is_none() && !self.no_volumes && record.wants_volume_backups() {
            warn(
                "the volumes were not backed up: run this on the server that backs them up, or pass --volume-backup-password-file",
            );
        }
        match refusal {
            Some(refusal) if !self.local || wants_usual => Err(refusal.into()),
            _ => Ok(()),
        }
    }
}

/// Awaits `work`, and drops it at SIGINT or SIGTERM.
async fn interruptible(
    what: &str,
    work: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<()> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        done = work => done,
        _ = interrupt.recv() => bail!("{what} was interrupted"),
        _ = terminate.recv() => bail!("{what} was interrupted"),
    }
}
