//! Finds and repairs damage in a repository.
//!
//! restic trusts its index, so after the loss of a file it would go on making backups that refer to it. The inventory
//! lists the files that a repository had when it was last known to be sound, so one listing shows a loss. The name of
//! each file is the digest of its content, so reading it back needs no key.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, bail};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{Access, Backup, Catalog};
use crate::clients::restic::{self, Version};
use crate::operations::backup::name::Kind;

/// The inventory's name in a repository.
pub(super) const NAME: &str = "inventory.json";
/// The folder of a repository to which files with a wrong digest are moved.
const SET_ASIDE: &str = "damaged/";
const KINDS: [&str; 5] = ["config", "data/", "index/", "keys/", "snapshots/"];
/// Parts are sized so that a repository is read once in this time.
const CYCLE: Duration = Duration::from_secs(30 * 24 * 60 * 60);
const PART_BYTES_MIN: u64 = 64 << 20;
/// The first restic with `repair index` in place of `rebuild-index`.
const HAS_REPAIR: Version = Version(0, 16);

/// Sizes by path.
type Files = BTreeMap<String, u64>;

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Inventory {
    /// Empty if only restic can tell whether the repository is sound.
    files: Files,
    /// The ID of the last backup.
    last: String,
    /// The file `config`, whose name is no digest and without which nothing can be read. It is encrypted.
    config: Vec<u8>,
    /// The last file that has been read back, and when.
    read_until: String,
    read_at: Option<Timestamp>,
}

/// Why the last backup in a repository may not be restorable.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Damage {
    #[error("the repository {0} is gone")]
    Gone(String),
    #[error("the last backup is gone from {0}")]
    LastBackupGone(String),
    #[error("files of the repository {0} are lost or corrupt")]
    Files(String),
}

/// How much of a repository is read back.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Extent {
    Nothing,
    NextPart,
    All,
}

impl Catalog {
    /// The files of all repositories.
    pub(crate) async fn all_files(&self) -> anyhow::Result<Files> {
        let mut files = self.storage.list("").await?;
        files.retain(|it| it.0.splitn(3, '/').nth(2).is_some_and(is_restics));
        Ok(files.into_iter().collect())
    }

    /// Looks for lost files. It runs restic only if the listing and the inventory differ.
    pub(crate) async fn examine(&self, repository: &str) -> anyhow::Result<Option<Damage>> {
        let (inventory, files) = (
            self.inventory(repository).await?,
            self.files(repository).await?,
        );
        if inventory.is_within(&files) {
            return Ok(None);
        }
        let location = self.location(repository);
        if !inventory.last.is_empty()
            && !files.contains_key(&format!("snapshots/{}", inventory.last))
        {
            return Ok(Some(Damage::LastBackupGone(location)));
        }
        let has_key = files.keys().any(|it| it.starts_with("keys/"));
        // The user may have pruned it.
        if !has_key || self.fails(repository, &["check", "--no-lock"]).await? {
            return Ok(Some(Damage::Files(location)));
        }
        self.write_inventory(repository, &Inventory { files, ..inventory })
            .await?;
        Ok(None)
    }

    /// Reads files back, and sets those with a wrong digest aside. [`Catalog::examine`] then misses them.
    pub(crate) async fn read_back(&self, repository: &str, extent: Extent) -> anyhow::Result<()> {
        if extent == Extent::Nothing {
            return Ok(());
        }
        let (mut inventory, files) = (
            self.inventory(repository).await?,
            self.files(repository).await?,
        );
        let config = format!("{repository}/config");
        let present = self.storage.read(&config, None).await?;
        // The user may have upgraded the repository's format.
        if !inventory.config.is_empty()
            && present.as_deref() != Some(&inventory.config)
            && self
                .fails(repository, &["cat", "config", "--no-lock"])
                .await?
        {
            tracing::warn!(
                file = self.location(&config),
                "replacing a corrupt file in a backup"
            );
            self.storage
                .write(&config, inventory.config.clone().into())
                .await?;
        }
        for name in inventory.advance(&files, extent, Timestamp::now()) {
            let path = format!("{repository}/{name}");
            // One faulty transfer must not cost a sound file.
            if let Some(content) = self.corrupt_content(&path).await?
                && self.corrupt_content(&path).await?.as_ref() == Some(&content)
            {
                tracing::warn!(
                    file = self.location(&path),
                    "found a corrupt file in a backup"
                );
                self.storage
                    .write(&format!("{repository}/{SET_ASIDE}{name}"), content)
                    .await?;
                self.storage.delete(&path).await?;
                inventory.files.entry(name.clone()).or_default();
            }
        }
        self.write_inventory(repository, &inventory).await
    }

    /// Reads all data of a backup's repository, and changes nothing.
    pub(crate) async fn verify(&self, backup: &Backup) -> anyhow::Result<Option<Damage>> {
        let repository = &backup.repository;
        if !self
            .fails(repository, &["check", "--read-data", "--no-lock"])
            .await?
        {
            return Ok(None);
        }
        // Since a repair, the failure may concern only manual backups from before.
        let (files, broken) = (
            self.files(repository).await?,
            self.broken(repository).await?,
        );
        let mut is_sound = self.inventory(repository).await?.is_within(&files)
            && !broken.is_empty()
            && broken.iter().all(|it| it.id != backup.id);
        for name in files.keys() {
            is_sound = is_sound
                && self
                    .corrupt_content(&format!("{repository}/{name}"))
                    .await?
                    .is_none();
        }
        Ok((!is_sound).then(|| Damage::Files(self.location(repository))))
    }

    /// Makes the index forget the lost data, so that the next backup stores it again.
    pub(crate) async fn repair(&self, repository: &str) -> anyhow::Result<()> {
        let command: &[&str] = if restic::version()? >= HAS_REPAIR {
            &["repair", "index"]
        } else {
            &["rebuild-index"]
        };
        self.run(repository, Access::All, command).await.map(drop)
    }

    /// Enters a new backup. After a repair, it is complete and the inventory starts anew.
    pub(crate) async fn accept(
        &self,
        repository: &str,
        id: &str,
        is_repaired: bool,
    ) -> anyhow::Result<()> {
        let mut inventory = self.inventory(repository).await?;
        if is_repaired {
            // They would keep restic from pruning. A manual one may still be worth a partial restore.
            let broken = self.broken(repository).await?;
            for backup in broken
                .iter()
                .filter(|it| it.snapshot.kind == Kind::Scheduled)
            {
                tracing::warn!(of = backup.label(), time = %backup.time, "deleting a backup that cannot be restored");
                self.storage
                    .delete(&format!("{repository}/snapshots/{}", backup.id))
                    .await?;
            }
            inventory.files.clear();
        }
        for (name, size) in self.files(repository).await? {
            inventory.files.entry(name).or_insert(size);
        }
        id.clone_into(&mut inventory.last);
        let config = self
            .storage
            .read(&format!("{repository}/config"), None)
            .await?;
        inventory.config = config.unwrap_or_default().into();
        self.write_inventory(repository, &inventory).await
    }

    /// Runs a command of restic that deletes files. It fails if a needed one is lost.
    pub(super) async fn prune(&self, repository: &str, arguments: &[&str]) -> anyhow::Result<()> {
        let mut inventory = self.inventory(repository).await?;
        let was_sound = inventory.is_within(&self.files(repository).await?);
        if let Err(error) = self.run(repository, Access::All, arguments).await {
            let is_own_failure = matches!(error.downcast_ref(), Some(restic::Error::Failed(_)));
            let broken = if is_own_failure {
                self.broken(repository).await.unwrap_or_default()
            } else {
                Vec::new()
            };
            if broken.is_empty() {
                return Err(error);
            }
            bail!(
                "earlier backups have lost data, which keeps old files from being deleted: run `restic --repo {} forget {}`",
                osutil::shell::word(self.storage.restic_location(repository)),
                Vec::from_iter(broken.iter().map(Backup::short_id)).join(" ")
            );
        }
        if was_sound {
            inventory.files = self.files(repository).await?;
            self.write_inventory(repository, &inventory).await?;
        }
        Ok(())
    }

    /// The backups that need data which the index lacks.
    async fn broken(&self, repository: &str) -> anyhow::Result<Vec<Backup>> {
        let mut broken = Vec::new();
        for backup in self.backups(repository).await? {
            if self
                .fails(
                    repository,
                    &["stats", "--no-lock", "--mode", "raw-data", &backup.id],
                )
                .await?
            {
                broken.push(backup);
            }
        }
        Ok(broken)
    }

    /// Whether restic finds fault with the repository. A failure of the storage or a wrong password is an error.
    async fn fails(&self, repository: &str, arguments: &[&str]) -> anyhow::Result<bool> {
        match self.run(repository, Access::Read, arguments).await {
            Err(error) if matches!(error.downcast_ref(), Some(restic::Error::Failed(_))) => {
                Ok(true)
            }
            done => done.map(|_| false),
        }
    }

    /// The content of a file, if its name is another digest.
    async fn corrupt_content(&self, path: &str) -> anyhow::Result<Option<bytes::Bytes>> {
        let name = path.rsplit('/').next().unwrap_or_default().to_owned();
        let content = self
            .storage
            .read(path, None)
            .await?
            .filter(|_| name != "config");
        let check = move || content.filter(|it| format!("{:x}", Sha256::digest(it)) != name);
        Ok(tokio::task::spawn_blocking(check).await?)
    }

    async fn files(&self, repository: &str) -> anyhow::Result<Files> {
        let listed = self.storage.list(&format!("{repository}/")).await?;
        Ok(listed.into_iter().filter(|it| is_restics(&it.0)).collect())
    }

    /// A damaged one counts as none.
    async fn inventory(&self, repository: &str) -> anyhow::Result<Inventory> {
        let stored = self
            .storage
            .read(&format!("{repository}/{NAME}"), None)
            .await?;
        Ok(stored
            .and_then(|it| serde_json::from_slice(&it).ok())
            .unwrap_or_default())
    }

    async fn write_inventory(&self, repository: &str, inventory: &Inventory) -> anyhow::Result<()> {
        let content = serde_json::to_vec(inventory).context("failed to encode the inventory")?;
        self.storage
            .write(&format!("{repository}/{NAME}"), content.into())
            .await
    }
}

impl Inventory {
    fn is_within(&self, files: &Files) -> bool {
        !self.files.is_empty()
            && self
                .files
                .iter()
                .all(|(name, size)| files.get(name) == Some(size))
    }

    /// Returns the files that are to be read now, and counts them as read.
    fn advance<'a>(&mut self, files: &'a Files, extent: Extent, now: Timestamp) -> Vec<&'a String> {
        let elapsed = self.read_at.map(|it| now.duration_since(it).as_secs_f64());
        let share = match extent {
            Extent::All => 1.0,
            _ => (elapsed.unwrap_or(0.0) / CYCLE.as_secs_f64()).clamp(0.0, 1.0),
        };
        let budget = (files.values().sum::<u64>() as f64 * share).max(PART_BYTES_MIN as f64);
        let (earlier, later): (Vec<_>, Vec<_>) =
            files.iter().partition(|it| *it.0 <= self.read_until);
        let (mut part, mut bytes) = (Vec::new(), 0);
        for (name, size) in later.into_iter().chain(earlier) {
            if bytes as f64 > budget {
                break;
            }
            bytes += size;
            part.push(name);
            self.read_until.clone_from(name);
        }
        self.read_at = Some(now);
        part
    }
}

/// Whether a path in a repository is part of its backups.
fn is_restics(path: &str) -> bool {
    KINDS.iter().any(|it| path.starts_with(it))
}

#[test]
fn the_parts_of_a_cycle_cover_a_repository_about_once() {
    let files = Files::from_iter((0..6_000).map(|it| (format!("data/{it:04}"), 16 << 20)));
    let (mut inventory, mut read) = (Inventory::default(), Vec::new());
    for step in 0..=60 {
        let now = Timestamp::UNIX_EPOCH + CYCLE / 60 * step;
        read.extend(inventory.advance(&files, Extent::NextPart, now));
    }
    assert!(read.len() < files.len() + 100);
    assert_eq!(
        std::collections::BTreeSet::from_iter(read).len(),
        files.len()
    );
    assert_eq!(
        inventory
            .advance(&files, Extent::All, Timestamp::UNIX_EPOCH)
            .len(),
        files.len()
    );
}
