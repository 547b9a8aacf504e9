//! `pintle snapshot restore`.

mod keys;
mod later;
mod plan;
mod undo;

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use jiff::Timestamp;
use store::snapshot::{Digest, Import};

use super::source::{locate, unpack};
use crate::host::progress::{Progress, warn};
use crate::operations::admin::{self, Admin, Obstacle};
use crate::operations::backup::file::Manifest;
use crate::operations::backup::install::Installer;
use crate::operations::backup::target::Target;
use crate::operations::backup::{directory, history, name};
use crate::operations::volume_backup::policy::PasswordFlag;
use crate::state::cluster_record;
use crate::state::data_dir::HERE;
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::membership::Membership;
use crate::state::data_dir::{self, replacement};
use plan::Plan;

/// The flags of `pintle snapshot restore`.
#[derive(clap::Args)]
pub(super) struct Restore {
    /// A snapshot file, or a name from `pintle snapshot list`
    #[arg(required_unless_present_any = ["to", "undo"])]
    snapshot: Option<PathBuf>,
    /// Restore to a point in time: a duration ago (10m), an RFC 3339 time, or `latest`. The server must have run with
    /// --point-in-time-restore
    #[arg(long, value_name = "TIME", conflicts_with = "snapshot", value_parser = parse_time)]
    to: Option<Time>,
    /// Bring back the cluster that the last restore has replaced
    #[arg(long, conflicts_with_all = ["snapshot", "to", "volumes", "replace_node"])]
    undo: bool,
    /// Restore even if the data directory holds another cluster than the snapshot's, its other servers are running, or some
    /// backups of volumes cannot be read
    #[arg(long)]
    force: bool,
    /// Only check, and say what the restore would undo
    #[arg(long)]
    dry_run: bool,
    /// Keep the cluster's present CAs and keys; false brings back those that were withdrawn after the snapshot
    /// [default: true]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    keep_keys: Option<bool>,
    /// Leave out the Nodes, tokens of service accounts and permissions that were withdrawn after the snapshot; false
    /// makes them valid again [default: true]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    keep_removals: Option<bool>,
    /// Restore the volumes and images that nodes lack from their backups; implied by --volume-backup-password-file
    #[arg(long)]
    volumes: bool,
    /// Restore the volumes and images of a lost node on the node with another name, and drop the lost one; repeatable
    #[arg(long, value_name = "LOST=NEW", value_parser = parse_replacement)]
    replace_node: Vec<(String, String)>,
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

#[derive(Clone, Copy)]
enum Time {
    At(Timestamp),
    Latest,
}

/// A verified store snapshot and the cluster's files, ready to install.
struct Source {
    /// The snapshot's file.
    file: PathBuf,
    database: PathBuf,
    files: ClusterFiles,
    time: Timestamp,
    /// With `--to`, that of the snapshot onto which the archive was replayed.
    manifest: Manifest,
    /// The keys that its file is encrypted to.
    recipients: Vec<String>,
}

impl Restore {
    pub(super) async fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &self.admin.data_dir;
        let target = self.target.or_recorded(data_dir)?;
        ensure!(
            self.to.is_none() || self.keep_keys != Some(false),
            "--to always keeps the present keys: omit --keep-keys=false"
        );
        let installer = Installer::begin(data_dir)?;
        if !self.force {
            check_alone(data_dir).await?;
        }
        if self.undo {
            return self.go_back(installer, out).await;
        }
        let progress = Progress::shown();
        let source = match (&self.snapshot, self.to) {
            (Some(snapshot), _) => self.fetch(snapshot, &target, &installer, &progress).await?,
            (None, to) => {
                self.rebuild(to.unwrap_or(Time::Latest), &target, &installer, &progress)?
            }
        };
        let database = Import::open(&source.database, Digest::Required);
        let database = database.context("the snapshot's store.db is invalid")?;
        progress.step("comparing it with the present cluster");
        let plan = Plan::new(self, &source, &database, &target, &installer.scratch()).await?;
        drop(progress);
        plan.warnings.iter().for_each(|text| warn(text));
        let state = if source.manifest.standing.confirmed == Some(false) {
            format!(
                "as a server without a majority had it at {:.3}",
                source.time
            )
        } else {
            format!("as it was at {:.3}", source.time)
        };
        if self.dry_run {
            return Ok(writeln!(
                out,
                "would restore the cluster {state}; nothing was changed"
            )?);
        }
        // Servers may have joined since the snapshot.
        let peer = Membership::read(data_dir).ok().and_then(|it| it.peer);
        let has_others = peer.is_some_and(|peer| !peer.others.is_empty());
        let progress = Progress::shown();
        progress.step("restoring the store");
        let replaced = installer.install(&database, plan.files.clone(), &plan)?;
        drop(progress);
        writeln!(out, "restored the cluster {state}")?;
        if let Some(path) = replaced {
            writeln!(out, "the replaced data is in {}", path.display())?;
        }
        plan.finish(self, out)?;
        if has_others || database.description().members.len() > 1 {
            writeln!(
                out,
                "It is the cluster's only server. On each of the others, run `pintle server reset` first, which \
                 keeps their volumes, and join it again afterwards."
            )?;
        }
        Ok(())
    }

    async fn go_back(&self, installer: Installer, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &self.admin.data_dir;
        let name = replacement::predecessor(data_dir)?;
        undo::prepare(self, &name, &installer.scratch()).await?;
        if self.dry_run {
            return Ok(writeln!(
                out,
                "would bring back the cluster that was replaced at {name}; nothing was changed"
            )?);
        }
        let permissions = undo::permissions(data_dir, &name, &installer.scratch()).await;
        let replaced = installer.undo()?;
        writeln!(out, "brought back the cluster that was replaced at {name}")?;
        writeln!(out, "the replaced data is in {}", replaced.display())?;
        // After the report, since a repeated undo would reverse this one.
        permissions.map_or(Ok(()), |it| it.write_copy(data_dir))?;
        let start = cluster_record::start_command(data_dir);
        writeln!(
            out,
            "\nStart the server with its service, or with `{start}`."
        )?;
        if Membership::read(data_dir)?
            .peer
            .is_some_and(|it| !it.others.is_empty())
        {
            let recover = data_dir::command("server recover", data_dir);
            writeln!(
                out,
                "Start its other servers too. If they have been reset, run {recover} first."
            )?;
        }
        Ok(())
    }

    async fn fetch(
        &self,
        snapshot: &Path,
        target: &Target,
        installer: &Installer,
        progress: &Progress,
    ) -> anyhow::Result<Source> {
        let (data_dir, scratch) = (&self.admin.data_dir, installer.scratch());
        let path = locate(snapshot, target, data_dir, &scratch, progress).await?;
        let database = scratch.join("store.db");
        let (manifest, files) = unpack(&path, self.identity.as_deref(), &database, progress)
            .with_context(|| format!("cannot restore {}", snapshot.display()))?;
        if let Some(present) = name::cluster_of(data_dir)?
            && present != manifest.cluster
            && !self.force
        {
            bail!(
                "{} is a snapshot of cluster {}, but {} holds cluster {present}: pass --force to replace it",
                snapshot.display(),
                manifest.cluster,
                data_dir.display()
            );
        }
        Ok(Source {
            database,
            files,
            time: manifest.created,
            manifest,
            recipients: directory::recipients(&path).unwrap_or_default(),
            file: path,
        })
    }

    fn rebuild(
        &self,
        to: Time,
        target: &Target,
        installer: &Installer,
        progress: &Progress,
    ) -> anyhow::Result<Source> {
        let (data_dir, scratch) = (&self.admin.data_dir, installer.scratch());
        progress.step("reading the archive");
        let spans = history::spans(data_dir, &target.local_snapshots(data_dir)?)?;
        let Some(latest) = spans.iter().map(|span| span.times.to).max() else {
            bail!(
                "{} has no history to restore from: that needs a server that ran with --point-in-time-restore, and \
                 its snapshots; restore a snapshot from `pintle snapshot list{HERE}` instead",
                data_dir.display()
            );
        };
        let time = match to {
            Time::At(time) => time,
            Time::Latest => latest,
        };
        let span = spans
            .iter()
            .rfind(|it| (it.times.from..=it.times.to).contains(&time));
        let span = span.with_context(|| {
            let possible = history::describe(&history::merge(&spans));
            format!("cannot restore to {time:.3}: this server's history reaches {possible}")
        })?;
        let (base, database) = (scratch.join("base.db"), scratch.join("store.db"));
        let (manifest, files) = unpack(&span.base, self.identity.as_deref(), &base, progress)
            .with_context(|| format!("cannot restore from {}", span.base.display()))?;
        progress.step("replaying the archive");
        let rebuilt = span.rebuild(&base, time, &database);
        rebuilt.context("failed to replay the archive")?;
        ensure!(
            name::cluster_of(data_dir)?.as_ref() == Some(&manifest.cluster)
                || self.force
                || !installer.has_cluster()?,
            "{time:.3} is in the history of another cluster: pass --force to replace the present one"
        );
        Ok(Source {
            database,
            files,
            time,
            manifest,
            recipients: Vec::new(),
            file: span.base.clone(),
        })
    }
}

/// A restore beside a working majority would split the cluster in two.
async fn check_alone(data_dir: &Path) -> anyhow::Result<()> {
    match admin::other_server_in_the_way(data_dir).await {
        Some(Obstacle::HasLeader(url)) => bail!(
            "the server at {url} still serves the cluster, which a restore here would split in two: stop all \
             servers first, or pass --force; to repair this server alone, remove it with `pintle server remove` \
             there, run {} here, and join again",
            data_dir::command("server reset", data_dir)
        ),
        Some(obstacle) => Err(obstacle.into()),
        None => Ok(()),
    }
}

fn parse_replacement(text: &str) -> Result<(String, String), &'static str> {
    let names = text
        .split_once('=')
        .filter(|it| !it.0.is_empty() && !it.1.is_empty() && it.0 != it.1);
    names
        .map(|it| (it.0.to_owned(), it.1.to_owned()))
        .ok_or("expected the names of two nodes, as LOST=NEW")
}

fn parse_time(text: &str) -> Result<Time, &'static str> {
    if text == "latest" {
        return Ok(Time::Latest);
    }
    let ago = gocompat::duration::parse_non_negative(text).ok();
    let time = ago.and_then(|ago| Timestamp::now().checked_sub(ago).ok());
    time.or_else(|| text.parse().ok()).map(Time::At).ok_or(
        "expected a duration such as 10m or 1h30m, a time with its offset such as 2026-01-02T15:04:05Z, or `latest`")
}
