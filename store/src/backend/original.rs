//! Keeps sled's files as they were before it opened them.
//!
//! sled's recovery takes a damaged message for the end of its log, and erases what follows: the rest of the log, and the blob
//! files that it names. Salvage can still read those. So they are kept until the checkpoint has proved sound, and put back
//! otherwise. Opening changes nothing in the extent file.

use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::{Path, PathBuf};

use osutil::fs::{create_private_dir, sync};

use super::files::{self, BLOBS, DATABASE, EXTENTS, RESERVE};
use crate::disk::{Disk as _, Real};

/// The disk space that the copy leaves for opening.
const MARGIN_BYTES: u64 = 64 << 20;

/// The files of a checkpoint, kept in another directory, which the caller removes.
pub(crate) struct Original {
    checkpoint: PathBuf,
    copy: PathBuf,
}

impl Original {
    /// Keeps the files of `checkpoint` in the new directory `copy`. Returns `None` without a log, or where no exact copy can be made.
    pub(crate) fn keep(checkpoint: &Path, copy: &Path) -> io::Result<Option<Self>> {
        let Ok(log) = fs::metadata(checkpoint.join(DATABASE)) else {
            return Ok(None);
        };
        if Real::buffered().free_bytes(checkpoint)? < log.len() + MARGIN_BYTES {
            return Ok(None);
        }
        // `etcdutl` may run as root on the files of another user.
        let give_back = |path: &Path| chown(path, Some(log.uid()), Some(log.gid()));
        create_private_dir(&copy.join(BLOBS))?;
        let may_copy = give_back(copy).is_ok() && give_back(&copy.join(BLOBS)).is_ok();
        if !may_copy {
            return Ok(None);
        }
        // Only the log is changed in place. A link fails across file systems, where `put_back` would too.
        for name in engine_files(checkpoint) {
            if name != Path::new(DATABASE)
                && fs::hard_link(checkpoint.join(&name), copy.join(&name)).is_err()
            {
                return Ok(None);
            }
        }
        fs::copy(checkpoint.join(DATABASE), copy.join(DATABASE))?;
        give_back(&copy.join(DATABASE))?;
        Ok(Some(Self {
            checkpoint: checkpoint.to_owned(),
            copy: copy.to_owned(),
        }))
    }

    /// Puts the files back, once the engine is closed.
    pub(crate) fn put_back(self) -> io::Result<()> {
        let kept = engine_files(&self.copy);
        for name in &kept {
            sync(&self.copy.join(name))?;
        }
        // The page table that opening has written describes the shortened log.
        for name in engine_files(&self.checkpoint) {
            if !kept.contains(&name) {
                fs::remove_file(self.checkpoint.join(name))?;
            }
        }
        for name in &kept {
            fs::rename(self.copy.join(name), self.checkpoint.join(name))?;
        }
        let directories = files::inventory(&self.checkpoint).directories;
        directories.iter().try_for_each(|dir| sync(dir))
    }
}

/// The paths of sled's files, relative to `dir`.
fn engine_files(dir: &Path) -> Vec<PathBuf> {
    let own = files::inventory(dir).files;
    let names = own.iter().filter_map(|path| path.strip_prefix(dir).ok());
    let ours = [EXTENTS, RESERVE].map(Path::new);
    let names = names.filter(|name| !ours.contains(name));
    names.map(Path::to_owned).collect()
}
