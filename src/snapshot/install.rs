//! Replaces a stopped server's store and cluster files, so that a crash leaves either the old or the new cluster.
//!
//! ```text
//! store/restore.partial/   being built; discarded after an interruption
//!   │ rename: the commit
//! store/restore.ready/     store/member and plan.json; the next start or restore finishes it
//!   │
//! store/member, pki/       the new cluster
//! store/replaced/<time>/   the old one, laid out as a data directory
//! ```
//!
//! Everything is renamed within `store`, which may be a file system of its own.

#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::io::{self, BufWriter};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::{Context, anyhow};
use jiff::Timestamp;
use osutil::fs::{create_private_dir, missing_ancestors, sync, write_private};
use serde::{Deserialize, Serialize};
use store::cluster::Initial;
use store::snapshot::{Auth, Digest, Import, Restore};

use super::directory::{entries, file_name};
use crate::up::cluster_files::ClusterFiles;
use crate::up::lock::{self, Lock};
use crate::up::{data_dir, membership};

/// Holds what restores have replaced, in one directory for each.
pub(super) const REPLACED: &str = "store/replaced";
const PARTIAL: &str = "store/restore.partial";
const READY: &str = "store/restore.ready";
const PLAN: &str = "plan.json";
const MEMBER: &str = "store/member";
/// The name and peer URL of a cluster's only server.
const ALONE: (&str, &str) = ("pintle", "https://127.0.0.1:0");
/// More writes than a store makes in a millisecond.
const REVISIONS_PER_MILLISECOND: i64 = 100;
/// The bump of a revision that is ahead of the clock.
const FALLBACK_BUMP: u64 = 1_000_000_000;

/// A locked data directory with room to build a new store. Dropping it before [`Installer::install`] removes all traces.
pub(crate) struct Installer {
    data_dir: PathBuf,
    /// What did not exist before, innermost first.
    created: Vec<PathBuf>,
    _lock: Lock,
}

/// What remains to be done after the commit.
#[derive(Serialize, Deserialize)]
struct Plan {
    files: ClusterFiles,
    /// The name of the directory in [`REPLACED`].
    replaced: String,
}

impl Installer {
    /// Creates and locks the data directory.
    ///
    /// # Errors
    /// A server runs on it.
    pub(crate) fn begin(data_dir: &Path) -> anyhow::Result<Self> {
        let mut created = vec![data_dir.join(lock::NAME), data_dir.join("store")];
        created.retain(|path| !path.exists());
        created.extend(missing_ancestors(data_dir).into_iter().map(Path::to_owned));
        data_dir::create(data_dir)?;
        let lock = Lock::take(data_dir).map_err(|error| anyhow!("{error:#}: stop it first"))?;
        let installer = Self {
            data_dir: data_dir.to_owned(),
            created,
            _lock: lock,
        };
        resume(data_dir)?;
        create_private_dir(&installer.scratch())
            .with_context(|| format!("failed to write in {}", data_dir.display()))?;
        Ok(installer)
    }

    /// A private directory for temporary files.
    pub(crate) fn scratch(&self) -> PathBuf {
        self.data_dir.join(PARTIAL).join("scratch")
    }

    /// Whether the data directory has a store.
    pub(crate) fn has_cluster(&self) -> bool {
        self.data_dir.join(MEMBER).exists()
    }

    /// Installs a store's snapshot, without the keys for which `omit` is true, as a cluster of one server. Returns where
    /// the replaced data is, if there was any.
    pub(crate) fn install(
        mut self,
        database: &Import,
        files: ClusterFiles,
        omit: &dyn Fn(&[u8]) -> bool,
    ) -> anyhow::Result<Option<PathBuf>> {
        let replaced = self.commit(database, files, omit)?;
        resume(&self.data_dir)?;
        Ok(Some(replaced).filter(|path| path.exists()))
    }

    fn commit(
        &mut self,
        database: &Import,
        files: ClusterFiles,
        omit: &dyn Fn(&[u8]) -> bool,
    ) -> anyhow::Result<PathBuf> {
        let (partial, scratch) = (self.data_dir.join(PARTIAL), self.scratch());
        check_keys(&files, &scratch)?;
        let file = scratch.join("filtered.db");
        let revision =
            filter(database, omit, &file).context("failed to copy the store's snapshot")?;
        let (name, url) = ALONE;
        let urls = store::config::Url::parse_list(url).map_err(anyhow::Error::msg)?;
        // The token gives the store new IDs, so that members of the old cluster cannot mix their data with it.
        let token = format!("{:032x}", rand::random::<u128>());
        let restore = Restore {
            file: &file,
            digest: Digest::Ignored,
            data_dir: &partial.join("store"),
            wal_dir: None,
            initial: &Initial::new(name, &format!("{name}={url}"), &token, &urls)?,
            bump_revision: bump(revision, Timestamp::now()),
        };
        restore.run().context("failed to build the store")?;
        let plan = Plan {
            files,
            replaced: Timestamp::now().strftime("%Y%m%dT%H%M%S%.3fZ").to_string(),
        };
        let commit = || {
            fs::remove_dir_all(&scratch)?;
            write_private(&partial.join(PLAN), &serde_json::to_vec(&plan)?)?;
            fs::rename(&partial, self.data_dir.join(READY))?;
            sync(&self.data_dir.join("store"))
        };
        commit().with_context(|| format!("failed to write in {}", partial.display()))?;
        self.created.clear();
        Ok(self.data_dir.join(REPLACED).join(plan.replaced))
    }
}

impl Drop for Installer {
    fn drop(&mut self) {
        // What cannot be removed here is removed by the next start or restore.
        let _ = fs::remove_dir_all(self.data_dir.join(PARTIAL));
        for path in &self.created {
            let _ = fs::remove_file(path).or_else(|_| fs::remove_dir(path));
        }
    }
}

/// Cleans up after an interrupted restore, if there was one. A server calls this before it reads its data directory.
pub(crate) fn recover(data_dir: &Path) -> anyhow::Result<()> {
    if [PARTIAL, READY]
        .iter()
        .any(|name| data_dir.join(name).exists())
    {
        let _lock = Lock::take(data_dir)?;
        resume(data_dir)?;
    }
    Ok(())
}

/// Finishes a restore that was committed, or discards one that was not. The caller has locked the data directory.
fn resume(data_dir: &Path) -> anyhow::Result<()> {
    let (partial, ready) = (data_dir.join(PARTIAL), data_dir.join(READY));
    let discard = || match partial.exists() {
        true => fs::remove_dir_all(&partial),
        false => Ok(()),
    };
    let resume = || {
        discard()?;
        if ready.exists() {
            finish(data_dir, &ready)?;
            fs::rename(&ready, &partial)?;
            sync(&data_dir.join("store"))?;
        }
        anyhow::Ok(discard()?)
    };
    resume().with_context(|| format!("failed to finish the restore in {}", data_dir.display()))
}

/// Every step can be repeated. The old cluster is set aside completely before the new store moves in, and the old files
/// are overwritten only after that.
fn finish(data_dir: &Path, ready: &Path) -> anyhow::Result<()> {
    let plan: Plan = serde_json::from_slice(&fs::read(ready.join(PLAN))?)?;
    let replaced = data_dir.join(REPLACED).join(&plan.replaced);
    if ready.join(MEMBER).exists() {
        copy_tree(&data_dir.join("pki"), &replaced.join("pki"))?;
        let record = data_dir.join(membership::NAME);
        if record.exists() {
            create_private_dir(&replaced)?;
            write_private(&replaced.join(membership::NAME), &fs::read(&record)?)?;
            fs::remove_file(&record)?;
            sync(data_dir)?;
        }
        for name in [MEMBER, super::history::ARCHIVE] {
            if data_dir.join(name).exists() {
                rename(&data_dir.join(name), &replaced.join(name))?;
            }
        }
        rename(&ready.join(MEMBER), &data_dir.join(MEMBER))?;
    }
    plan.files.write(data_dir)
}

/// Checks that a server can start with the CAs and keys, by issuing certificates with a copy of them.
fn check_keys(files: &ClusterFiles, scratch: &Path) -> anyhow::Result<()> {
    files.write(scratch)?;
    let (folder, names) = (scratch.join("pki"), pki::Names::default());
    pki::ensure(&folder, &names, SystemTime::now()).map_err(|error| {
        let cause = error
            .to_string()
            .replace(&format!("{}/", folder.display()), "");
        anyhow!("the cluster's CAs and keys cannot be used: {cause}")
    })?;
    Ok(())
}

/// Copies a store's snapshot without the omitted keys, and returns its revision. Alarms and the store's users are left
/// out too: they would block the API server.
fn filter(database: &Import, omit: &dyn Fn(&[u8]) -> bool, to: &Path) -> anyhow::Result<i64> {
    let mut description = database.description().clone();
    description.alarms.clear();
    description.auth = Auth {
        revision: 1,
        ..Auth::default()
    };
    let compacted = description
        .scheduled_compaction
        .max(description.finished_compaction);
    let mut revision = compacted.unwrap_or(1);
    let out = BufWriter::new(File::create(to)?);
    store::snapshot::export(&description, out, |records| {
        for record in database.records() {
            let record = record?;
            if !omit(&record.decode()?.key) {
                revision = revision.max(record.main);
                records.put(&record)?;
            }
        }
        anyhow::Ok(())
    })?;
    Ok(revision)
}

/// How far to advance a restored revision. The new one follows the clock, because a constant bump would reuse
/// revisions that clients have seen when the same snapshot, or an older one, is restored a second time.
fn bump(revision: i64, now: Timestamp) -> u64 {
    let ahead = now.as_millisecond() * REVISIONS_PER_MILLISECOND - revision;
    let ahead = u64::try_from(ahead).ok().filter(|ahead| *ahead > 0);
    ahead.unwrap_or(FALLBACK_BUMP)
}

fn rename(from: &Path, to: &Path) -> io::Result<()> {
    create_private_dir(osutil::fs::parent(to))?;
    fs::rename(from, to)?;
    osutil::fs::sync_name(to)?;
    osutil::fs::sync_name(from)
}

fn copy_tree(from: &Path, to: &Path) -> anyhow::Result<()> {
    for path in entries(from)? {
        let copy = to.join(file_name(&path));
        if path.is_dir() && !path.is_symlink() {
            copy_tree(&path, &copy)?;
        } else if path.is_file() {
            create_private_dir(to)?;
            write_private(&copy, &fs::read(&path)?)?;
        }
    }
    Ok(())
}
