//! A cluster's repositories as a server sees them: it creates, lists, verifies and prunes them, without any node.
//!
//! ```text
//! restic/<cluster ID>/volumes/<name of the PV>/
//! restic/<cluster ID>/images/<name of the node>/
//! ```

pub(super) mod inventory;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use addons::local_volume::Record;
use anyhow::{Context as _, bail};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::Timestamp;
use serde::Deserialize;

use super::order::{Content, Parent, SYNCED};
use super::policy::Policy;
use super::rest::{Access, Served};
use super::storage::Storage;
use crate::clients::exchange::Handler;
use crate::clients::restic::{self, Restic};
use crate::operations::backup::Taken;
use crate::operations::backup::name::Name;
use crate::operations::backup::target::Target;
use crate::state::cluster_record::{ClusterRecord, LocalCopy};

/// The beginnings of the names of repositories.
pub(crate) const VOLUMES: &str = "volumes/";
pub(crate) const IMAGES: &str = "images/";
/// The tags that say whose backup it is, which snapshot it belongs to, and how to make its volume again.
const OF: &str = "of=";
const SNAPSHOT: &str = "snapshot=";
const RECORD: &str = "record=";
const GENERATION: &str = "generation=";
/// The tags that order backups: the cluster's epoch, and a count of the repository's backups.
const EPOCH: &str = "epoch=";
const NUMBER: &str = "number=";
/// With a member's ID, the file in which a server notes its snapshot at which a repository fell out of use.
const UNUSED: &str = "unused-";

/// The repositories of one cluster.
pub(crate) struct Catalog {
    storage: Arc<Storage>,
    pub(super) password: String,
    /// The name of this server, if the repositories are in a directory.
    server: Option<String>,
}

/// One backup, which restic calls a snapshot.
#[derive(Clone, Debug)]
pub(crate) struct Backup {
    /// The name of its repository.
    pub(crate) repository: String,
    pub(crate) id: String,
    pub(crate) time: Timestamp,
    pub(crate) node: String,
    /// The snapshot of the cluster that it was taken with.
    pub(crate) snapshot: Name,
    /// `None` for images.
    pub(crate) record: Option<Record>,
    /// That of the volume's PV at the time.
    pub(super) generation: u64,
    epoch: u64,
    number: u64,
    synced: i64,
}

/// An entry of `restic snapshots --json`.
#[derive(Deserialize)]
struct Listed {
    id: String,
    time: Timestamp,
    #[serde(default)]
    hostname: String,
    #[serde(default)]
    tags: Vec<String>,
}

impl Catalog {
    /// Reads the password and the credentials, and checks that restic is installed.
    pub(crate) fn open(
        policy: &Policy,
        target: &Target,
        data_dir: &Path,
        cluster: &str,
    ) -> anyhow::Result<Self> {
        restic::version()?;
        let copy = LocalCopy::of_present_cluster(data_dir).filter(|_| !target.has_bucket());
        Ok(Self {
            server: copy.and_then(|it| Some(it.own()?.name.clone())),
            storage: Arc::new(Storage::new(
                &target.absolute()?,
                &std::path::absolute(data_dir)?,
                cluster,
            )?),
            password: policy.password()?,
        })
    }

    /// The path or URL of a repository.
    pub(crate) fn location(&self, repository: &str) -> String {
        self.storage.location(repository)
    }

    /// As [`Catalog::location`], for any machine: a path begins with the server's name and a colon.
    pub(crate) fn place(&self, repository: &str) -> String {
        let server = self.server.as_ref().map(|it| format!("{it}:"));
        server.unwrap_or_default() + &self.location(repository)
    }

    /// The IDs of the clusters that have repositories in a target.
    pub(crate) async fn clusters(
        target: &Target,
        data_dir: &Path,
    ) -> anyhow::Result<BTreeSet<String>> {
        let files = Storage::new(target, data_dir, "")?.list("").await?;
        Ok(files
            .iter()
            .filter_map(|it| Some(it.0.split_once('/')?.0.to_owned()))
            .collect())
    }

    /// The names of the repositories, with those that have lost their config file.
    pub(crate) async fn repositories(&self) -> anyhow::Result<BTreeSet<String>> {
        let files = self.storage.list("").await?;
        let repository = |(path, _): (String, u64)| {
            let [kind, name, inner] = *Vec::from_iter(path.splitn(3, '/')) else {
                return None;
            };
            (inner == "config" || inner.starts_with("snapshots/")).then(|| format!("{kind}/{name}"))
        };
        Ok(files.into_iter().filter_map(repository).collect())
    }

    /// The backups in a repository, the oldest first. Those that Pintle did not make there are left out.
    pub(crate) async fn backups(&self, repository: &str) -> anyhow::Result<Vec<Backup>> {
        let output = self
            .run(
                repository,
                Access::Read,
                &["snapshots", "--json", "--no-lock"],
            )
            .await?;
        let listed: Option<Vec<Listed>> =
            serde_json::from_str(&output).context("restic's listing is invalid")?;
        let mut backups = Vec::from_iter(
            listed
                .into_iter()
                .flatten()
                .filter_map(|it| Backup::of(repository, it)),
        );
        backups.sort_by_key(|it| (it.epoch, it.number));
        Ok(backups)
    }

    /// Makes a repository ready for a backup, and returns those that it has. `known` are the repositories that exist.
    pub(super) async fn prepare(
        &self,
        repository: &str,
        known: &BTreeSet<String>,
    ) -> anyhow::Result<Vec<Backup>> {
        if known.contains(repository) {
            if !self
                .storage
                .list(&format!("{repository}/locks/"))
                .await?
                .is_empty()
            {
                // It removes only stale locks.
                self.run(repository, Access::All, &["unlock"]).await?;
            }
            return self.backups(repository).await;
        }
        self.check_password(known).await?;
        // An interrupted creation leaves a key, which restic refuses to replace.
        let left = self.storage.list(&format!("{repository}/")).await?;
        let is_harmless = |name: &str| {
            ["keys/", "locks/", UNUSED, inventory::NAME]
                .iter()
                .any(|it| name.starts_with(it))
        };
        if !left.iter().all(|it| is_harmless(&it.0)) {
            bail!(
                "{} holds files that are no repository: move them away",
                self.location(repository)
            );
        }
        self.storage.delete_all(&format!("{repository}/")).await?;
        self.run(repository, Access::All, &["init"]).await?;
        Ok(Vec::new())
    }

    /// Deletes backups, and the data that only they have. A repository without any backup is deleted whole.
    pub(super) async fn forget(&self, repository: &str, expired: &[&Backup]) -> anyhow::Result<()> {
        if expired.is_empty() {
            return Ok(());
        }
        let stored = self
            .storage
            .list(&format!("{repository}/snapshots/"))
            .await?;
        if !stored.is_empty()
            && stored
                .iter()
                .all(|file| expired.iter().any(|it| it.id == file.0))
        {
            return self.storage.delete_all(&format!("{repository}/")).await;
        }
        let arguments = ["forget", "--prune"]
            .into_iter()
            .chain(expired.iter().map(|it| it.id.as_str()));
        match self.prune(repository, &Vec::from_iter(arguments)).await {
            // Someone reads it. The next backup tries again.
            Err(error) if matches!(error.downcast_ref(), Some(restic::Error::Locked)) => Ok(()),
            forgotten => forgotten,
        }
    }

    /// Deletes the data of backups that were not completed.
    pub(super) async fn discard_unfinished(&self, repository: &str) -> anyhow::Result<()> {
        self.prune(repository, &["prune"]).await
    }

    /// Notes whether a repository is in use as of a server's `current` snapshot. Returns since when it has not been.
    pub(super) async fn note_use(
        &self,
        repository: &str,
        current: &Name,
        is_in_use: bool,
    ) -> anyhow::Result<Option<Name>> {
        let file = format!("{repository}/{UNUSED}{}", current.member);
        let noted = self.storage.read(&file, None).await?;
        let since = noted
            .as_deref()
            .and_then(|it| Name::parse(str::from_utf8(it).ok()?));
        if is_in_use && noted.is_some() {
            self.storage.delete(&file).await?;
        } else if !is_in_use && since.is_none() {
            self.storage
                .write(&file, current.to_string().into())
                .await?;
        }
        Ok(since.filter(|_| !is_in_use))
    }

    /// A repository for a node.
    pub(super) fn serve(&self, repository: &str, access: Access) -> Arc<Served> {
        Served::new(self.storage.clone(), repository, access)
    }

    /// All repositories have one password, so that a restore needs only one. A damaged repository proves nothing.
    async fn check_password(&self, known: &BTreeSet<String>) -> anyhow::Result<()> {
        let mut refusal = None;
        for repository in known {
            match self.backups(repository).await {
                Ok(_) => return Ok(()),
                Err(error)
                    if matches!(error.downcast_ref(), Some(restic::Error::WrongPassword)) =>
                {
                    refusal = Some(error)
                }
                Err(_) => {}
            }
        }
        refusal.map_or(Ok(()), Err)
    }

    async fn run(
        &self,
        repository: &str,
        access: Access,
        arguments: &[&str],
    ) -> anyhow::Result<String> {
        let served = self.serve(repository, access);
        let shared = served.clone();
        let handler: Handler = Arc::new(move |request| {
            let served = shared.clone();
            Box::pin(async move {
                served
                    .respond(request.uri().path().trim_start_matches('/'), &request)
                    .await
            })
        });
        let restic = Restic::open(handler, &self.password, &std::env::temp_dir()).await?;
        let output = restic.run(arguments).await;
        served.release_locks().await;
        output.with_context(|| format!("failed to use {}", self.location(repository)))
    }
}

impl Backup {
    /// The first digits of its ID, as restic shows them.
    pub(crate) fn short_id(&self) -> &str {
        self.id.get(..8).unwrap_or(&self.id)
    }

    /// Its claim, or else the name of its repository.
    pub(crate) fn label(&self) -> &str {
        let claim = self.record.as_ref().map(|it| it.claim.as_str());
        claim
            .filter(|it| !it.is_empty())
            .unwrap_or(&self.repository)
    }

    pub(super) fn as_parent(&self) -> Parent {
        Parent {
            id: self.id.clone(),
            synced: self.synced,
        }
    }

    fn of(repository: &str, listed: Listed) -> Option<Self> {
        let tag = |name: &str| listed.tags.iter().find_map(|it| it.strip_prefix(name));
        tag(OF).filter(|it| *it == repository)?;
        let record = tag(RECORD)
            .and_then(|it| serde_json::from_slice(&URL_SAFE_NO_PAD.decode(it).ok()?).ok());
        Some(Self {
            repository: repository.to_owned(),
            time: listed.time,
            snapshot: Name::parse(tag(SNAPSHOT)?)?,
            record,
            generation: tag(GENERATION).and_then(|it| it.parse().ok()).unwrap_or(0),
            epoch: tag(EPOCH)?.parse().ok()?,
            number: tag(NUMBER)?.parse().ok()?,
            synced: tag(SYNCED).and_then(|it| it.parse().ok()).unwrap_or(0),
            id: listed.id,
            node: listed.hostname,
        })
    }
}

/// The tags of the backup that follows `backups`.
pub(super) fn tags(
    repository: &str,
    backups: &[Backup],
    snapshot: &Name,
    epoch: u64,
    content: &Content,
) -> Vec<String> {
    let number = backups
        .iter()
        .map(|it| it.number)
        .max()
        .unwrap_or(0)
        .saturating_add(1);
    let mut tags = vec![
        format!("{OF}{repository}"),
        format!("{SNAPSHOT}{snapshot}"),
        format!("{EPOCH}{epoch}"),
        format!("{NUMBER}{number}"),
    ];
    if let Content::Volume { generation, .. } = content {
        tags.push(format!("{GENERATION}{generation}"));
    }
    if let Some(record) = content.record() {
        // restic splits a tag at its commas.
        tags.push(format!(
            "{RECORD}{}",
            URL_SAFE_NO_PAD.encode(serde_json::json!(record).to_string())
        ));
    }
    tags
}

/// Leaves out the backups of other histories, such as that of a copy that was restored for a test.
pub(crate) fn of_history(mut backups: Vec<Backup>, record: &ClusterRecord) -> Vec<Backup> {
    backups.retain(|it| record.has_had(it.epoch));
    backups
}

/// The backup to restore with a snapshot of `time`: its own, else the next one, which has all that was written before,
/// and else the last one. `backups` are sorted.
pub(crate) fn for_time(backups: &[Backup], time: Timestamp) -> Option<&Backup> {
    let later = backups
        .iter()
        .map(|it| it.snapshot.created)
        .filter(|it| *it >= time)
        .min();
    // A group of volumes is saved again whole if one of them has failed.
    backups
        .iter()
        .rfind(|it| later.is_none_or(|later| it.snapshot.created == later))
}

/// The backups that retention deletes, which are only those of a server's own scheduled snapshots. A repository keeps
/// as many as there are snapshots, however old they are, until it has been unused for that many snapshots.
pub(super) fn expired<'a>(
    backups: &'a [Backup],
    taken: &Taken,
    unused_since: Option<&Name>,
) -> Vec<&'a Backup> {
    let unused_for = taken
        .names
        .iter()
        .rev()
        .position(|it| Some(it) == unused_since);
    let kept = if unused_for >= Some(taken.retention) {
        0
    } else {
        taken.retention
    };
    let of = |name: &Name| Vec::from_iter(backups.iter().filter(|it| it.snapshot == *name));
    let newest_first = taken.names.iter().rev().map(of).filter(|it| !it.is_empty());
    newest_first.skip(kept).flatten().collect()
}
