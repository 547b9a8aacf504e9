//! Builds a store from a snapshot in a stopped server's data directory, and has it
//! [replace](crate::state::data_dir::replacement) the cluster there.

#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::io::BufWriter;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::{Context, anyhow};
use bytes::Bytes;
use jiff::Timestamp;
use osutil::fs::{create_private_dir, missing_ancestors};
use proto::mvccpb::KeyValue;
use store::cluster::Initial;
use store::snapshot::{Auth, Digest, Import, Record, Restore};

use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::gitignore;
use crate::state::data_dir::lifecycle::Lifecycle;
use crate::state::data_dir::lock::{self, Lock};
pub(super) use crate::state::data_dir::replacement::REPLACED;
use crate::state::data_dir::replacement::{PARTIAL, resume};
use crate::state::data_dir::{self, replacement};

/// The name and peer URL of a cluster's only server.
const ALONE: (&str, &str) = ("pintle", "https://127.0.0.1:0");
/// More writes than a store makes in a millisecond.
const REVISIONS_PER_MILLISECOND: i64 = 100;
/// The bump of a revision that is ahead of the clock.
const FALLBACK_BUMP: u64 = 1_000_000_000;

/// How a store's snapshot is changed as it is installed.
pub(crate) trait Edit {
    /// The value that a key gets in place of `value`, in each of its revisions. `None` omits it.
    fn value(&self, key: &[u8], value: Bytes) -> Option<Bytes>;

    /// The keys to add, with their values. They have to be omitted too.
    fn additions(&self) -> Vec<(Bytes, Bytes)> {
        Vec::new()
    }

    /// Writes further files into the directory of the new member, with which they are installed.
    fn complete(&self, _member: &Path) -> anyhow::Result<()> {
        Ok(())
    }
}

/// A function omits the keys for which it is true.
impl<F: Fn(&[u8]) -> bool> Edit for F {
    fn value(&self, key: &[u8], value: Bytes) -> Option<Bytes> {
        (!self(key)).then_some(value)
    }
}

/// A locked data directory with a staging directory for a new store. Dropping it before [`Installer::install`] removes
/// all traces.
pub(crate) struct Installer {
    data_dir: PathBuf,
    /// What did not exist before, innermost first.
    created: Vec<PathBuf>,
    _lock: Lock,
}

impl Installer {
    /// Creates and locks the data directory.
    ///
    /// # Errors
    /// A server runs on it.
    pub(crate) fn begin(data_dir: &Path) -> anyhow::Result<Self> {
        let mut created =
            Vec::from([lock::NAME, gitignore::NAME, "store"].map(|it| data_dir.join(it)));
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

    /// Whether the data directory belongs to a cluster, as a server or as a node.
    pub(crate) fn has_cluster(&self) -> anyhow::Result<bool> {
        Ok(Lifecycle::read(&self.data_dir)?.has_cluster())
    }

    /// Installs a store's snapshot, as `edit` changes it, as a cluster of one server. Returns where
    /// the replaced data is, if there was any.
    pub(crate) fn install(
        mut self,
        database: &Import,
        files: ClusterFiles,
        edit: &dyn Edit,
    ) -> anyhow::Result<Option<PathBuf>> {
        let replaced = self.commit(database, files, edit)?;
        resume(&self.data_dir)?;
        Ok(Some(replaced).filter(|path| path.exists()))
    }

    /// Brings back the cluster that the last restore has replaced. Returns where the present one goes.
    pub(crate) fn undo(mut self) -> anyhow::Result<PathBuf> {
        let replaced = replacement::commit_return(&self.data_dir)?;
        self.created.clear();
        resume(&self.data_dir)?;
        Ok(replaced)
    }

    fn commit(
        &mut self,
        database: &Import,
        files: ClusterFiles,
        edit: &dyn Edit,
    ) -> anyhow::Result<PathBuf> {
        let (partial, scratch) = (self.data_dir.join(PARTIAL), self.scratch());
        check_keys(&files, &scratch)?;
        let file = scratch.join("filtered.db");
        let revision =
            filter(database, edit, &file).context("failed to copy the store's snapshot")?;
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
        edit.complete(&partial.join(data_dir::MEMBER))?;
        fs::remove_dir_all(&scratch)
            .with_context(|| format!("failed to remove {}", scratch.display()))?;
        let replaced = replacement::commit(&self.data_dir, files)?;
        self.created.clear();
        Ok(replaced)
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

/// Checks that a server can start with the CAs and keys, by issuing certificates with a copy of them.
pub(crate) fn check_keys(files: &ClusterFiles, scratch: &Path) -> anyhow::Result<()> {
    files.write(scratch)?;
    let (dir, names) = (scratch.join("pki"), pki::Names::default());
    pki::ensure(&dir, &names, SystemTime::now()).map_err(|error| {
        let cause = error
            .to_string()
            .replace(&format!("{}/", dir.display()), "");
        anyhow!("the cluster's CAs and keys cannot be used: {cause}")
    })?;
    Ok(())
}

/// Copies a store's snapshot with its edits, and returns its revision. Alarms and the store's users are left
/// out too: they would block the API server.
fn filter(database: &Import, edit: &dyn Edit, to: &Path) -> anyhow::Result<i64> {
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
            let mut pair = record.decode()?;
            let Some(value) = edit.value(&pair.key, pair.value.clone()) else {
                continue;
            };
            revision = revision.max(record.main);
            if record.tombstone || value == pair.value {
                records.put(&record)?;
            } else {
                pair.value = value;
                records.put(&Record::new(record.main, record.sub, false, &pair))?;
            }
        }
        for (key, value) in edit.additions() {
            revision += 1;
            let pair = KeyValue {
                key,
                value,
                create_revision: revision,
                mod_revision: revision,
                version: 1,
                lease: 0,
            };
            records.put(&Record::new(revision, 0, false, &pair))?;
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
