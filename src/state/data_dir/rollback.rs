//! Undoes what a failed join has written to a data directory, and nothing else.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context;
use osutil::fs::{missing_ancestors, write_private};

use super::lock::{self, Lock};
use super::{PREEXISTING, gitignore, lifecycle, membership};

/// A locked data directory. Dropping it before [`Rollback::commit`] puts `pki` and the records back as they were.
pub(crate) struct Rollback {
    data_dir: PathBuf,
    /// The content of the files that a join may write; `None` after the commit.
    saved: Option<BTreeMap<String, Vec<u8>>>,
    /// The markers and directories that did not exist, innermost first.
    created: Vec<PathBuf>,
    _lock: Lock,
}

impl Rollback {
    /// Creates and locks the data directory.
    pub(crate) fn begin(data_dir: &Path) -> anyhow::Result<Self> {
        let own = ["pki/etcd", "pki", PREEXISTING, gitignore::NAME, lock::NAME];
        let mut created = Vec::from(own.map(|name| data_dir.join(name)));
        created.retain(|path| path.symlink_metadata().is_err());
        created.extend(missing_ancestors(data_dir).into_iter().map(Path::to_owned));
        super::create(data_dir)?;
        let lock = Lock::take(data_dir)?;
        let saved =
            read(data_dir).with_context(|| format!("failed to read {}", data_dir.display()));
        Ok(Self {
            data_dir: data_dir.to_owned(),
            saved: Some(saved?),
            created,
            _lock: lock,
        })
    }

    /// Keeps what has been written, and releases the lock.
    pub(crate) fn commit(mut self) {
        self.saved = None;
    }

    fn undo(&self, saved: &BTreeMap<String, Vec<u8>>) -> io::Result<()> {
        let present = read(&self.data_dir)?;
        // The records last: keys without them would be taken for a server's that has lost its store.
        let mut names = Vec::from_iter(present.keys().chain(saved.keys()));
        names.sort_by_key(|name| !name.starts_with("pki/"));
        for name in names {
            let path = self.data_dir.join(name);
            match saved.get(name) {
                None => fs::remove_file(path)?,
                Some(old) if fs::read(&path).ok().as_ref() != Some(old) => {
                    write_private(&path, old)?
                }
                Some(_) => {}
            }
        }
        for path in &self.created {
            // It may never have been made, or someone else has put files in it.
            let _ = fs::remove_file(path).or_else(|_| fs::remove_dir(path));
        }
        Ok(())
    }
}

impl Drop for Rollback {
    fn drop(&mut self) {
        if let Some(saved) = &self.saved
            && let Err(error) = self.undo(saved)
        {
            let path = self.data_dir.display();
            tracing::warn!(%path, %error, "failed to undo the join");
        }
    }
}

fn read(data_dir: &Path) -> io::Result<BTreeMap<String, Vec<u8>>> {
    let mut names = super::files_below(data_dir, "pki")?;
    names.extend([membership::NAME, lifecycle::NAME].map(str::to_owned));
    names.retain(|name| data_dir.join(name).exists());
    let read = |name: String| Ok((name.clone(), fs::read(data_dir.join(name))?));
    names.into_iter().map(read).collect()
}
