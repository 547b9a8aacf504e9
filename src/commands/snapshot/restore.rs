//! `pintle snapshot restore`.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use jiff::Timestamp;
use store::snapshot::{Digest, Import};

use crate::host::progress::Progress;
use crate::operations::admin::{self, Admin};
use crate::operations::backup::file::{self, Manifest};
use crate::operations::backup::install::Installer;
use crate::operations::backup::target::Target;
use crate::operations::backup::{directory, encryption, history, name};
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::membership::Membership;

/// The flags of `pintle snapshot restore`.
#[derive(clap::Args)]
pub(super) struct Restore {
    /// A snapshot file, or a name from `pintle snapshot list`
    #[arg(required_unless_present = "to")]
    snapshot: Option<PathBuf>,
    /// Restore to a point in time: a duration ago (10m), an RFC 3339 time, or `latest`. The server must have run with
    /// --point-in-time-restore
    #[arg(long, value_name = "TIME", conflicts_with = "snapshot", value_parser = parse_time)]
    to: Option<Time>,
    /// Restore even if the data directory holds another cluster than the snapshot's, or its other servers are running
    #[arg(long)]
    force: bool,
    /// File with the age private key of an encrypted snapshot
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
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
    database: PathBuf,
    files: ClusterFiles,
    time: Timestamp,
}

impl Restore {
    pub(super) async fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &self.admin.data_dir;
        let target = self.target.or_recorded(data_dir)?;
        let installer = Installer::begin(data_dir)?;
        if !self.force
            && let Some(url) = admin::other_server_with_leader(data_dir).await
        {
            bail!(
                "the server at {url} still serves the cluster, which a restore here would split in two: stop all \
                 servers first, or pass --force; to repair this server alone, remove it with `pintle server remove` \
                 there, run {} here, and join again",
                crate::state::data_dir::command("server reset", data_dir)
            );
        }
        let progress = Progress::shown();
        let source = match (&self.snapshot, self.to) {
            (Some(snapshot), _) => self.fetch(snapshot, &target, &installer, &progress).await?,
            (None, to) => {
                self.rebuild(to.unwrap_or(Time::Latest), &target, &installer, &progress)?
            }
        };
        progress.step("restoring the store");
        let database = Import::open(&source.database, Digest::Required);
        let database = database.context("the snapshot's store.db is invalid")?;
        // Servers may have joined since the snapshot.
        let peer = Membership::read(data_dir).ok().and_then(|it| it.peer);
        let has_others = peer.is_some_and(|peer| !peer.others.is_empty());
        let replaced = installer.install(&database, source.files, &|_| false)?;
        drop(progress);
        writeln!(out, "restored the cluster as it was at {:.3}", source.time)?;
        if let Some(path) = replaced {
            writeln!(out, "the replaced data is in {}", path.display())?;
        }
        let start = format!("pintle up --data-dir {}", data_dir.display());
        writeln!(
            out,
            "\nStart the server with its service, or with `{start}`. Add its usual flags, which no snapshot holds."
        )?;
        if has_others || database.description().members.len() > 1 {
            writeln!(
                out,
                "It is the cluster's only server. On each of the others, run `pintle server reset` first, which \
                 keeps their volumes, and join it again afterwards."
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
        let spans = history::spans(data_dir, &directory::list(&target.dir(data_dir))?)?;
        let Some(latest) = spans.iter().map(|span| span.times.to).max() else {
            bail!(
                "{} has no history to restore from: that needs a server that ran with --point-in-time-restore, and \
                 its snapshots; restore a snapshot from `pintle snapshot list` instead",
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
        // An encryption key may have been added since the snapshot.
        let files = match name::cluster_of(data_dir)? == Some(manifest.cluster) {
            true => ClusterFiles::read(data_dir)?,
            false if self.force || !installer.has_cluster()? => files,
            false => bail!(
                "{time:.3} is in the history of another cluster: pass --force to replace the present one"
            ),
        };
        Ok(Source {
            database,
            files,
            time,
        })
    }
}

/// Finds a snapshot: as a path, in the snapshot directory, or in the bucket, from where it is downloaded.
async fn locate(
    snapshot: &Path,
    target: &Target,
    data_dir: &Path,
    scratch: &Path,
    progress: &Progress,
) -> anyhow::Result<PathBuf> {
    let (name, dir) = (snapshot.to_string_lossy(), target.dir(data_dir));
    if snapshot.exists() {
        return Ok(snapshot.to_owned());
    }
    ensure!(
        !name.starts_with("s3://"),
        "give the snapshot's name alone, with --s3-bucket and --s3-prefix"
    );
    ensure!(!name.contains('/'), "{name} does not exist");
    if dir.join(snapshot).exists() {
        return Ok(dir.join(snapshot));
    }
    let Some(s3) = target.s3()? else {
        bail!("there is no snapshot {name}, here or in {}", dir.display());
    };
    let path = scratch.join("download");
    s3.download(&name, &path, progress).await?;
    Ok(path)
}

fn unpack(
    path: &Path,
    identity: Option<&Path>,
    database: &Path,
    progress: &Progress,
) -> anyhow::Result<(Manifest, ClusterFiles)> {
    ensure!(!path.is_dir(), "it is a directory");
    let input = File::open(path)?;
    let bar = progress.transfer("verifying", input.metadata()?.len());
    let input = encryption::read(bar.wrap_read(input), identity)?;
    file::read(input, &mut File::create(database)?)
}

fn parse_time(text: &str) -> Result<Time, String> {
    if text == "latest" {
        return Ok(Time::Latest);
    }
    let ago = gocompat::duration::parse_non_negative(text).ok();
    let time = ago.and_then(|ago| Timestamp::now().checked_sub(ago).ok());
    time.or_else(|| text.parse().ok()).map(Time::At).ok_or_else(|| {
        "expected a duration such as 10m or 1h30m, a time with its offset such as 2026-01-02T15:04:05Z, or `latest`"
            .to_owned()
    })
}
