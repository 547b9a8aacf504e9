//! A volume as restic reads it. All functions block.
//!
//! restic works with paths, and a pod could swap a directory for a link to the host's files. So restic gets a read-only
//! mount of the volume on which links are not followed.
//!
//! restic skips a file whose times are as in the last backup. A write through a memory map changes them only when it
//! dirties a clean page, and two writes within one tick of the clock get the same time. So each pass begins by writing
//! dirty pages back, and has restic read again the files that were modified after the last pass did that.

use std::fs::File;
use std::path::{Path, PathBuf};

use addons::local_volume::{Disk, Locked};
use anyhow::Context as _;
use beneath::Visit;
use jiff::Timestamp;
use rustix::fs::{AtFlags, CWD, FileType, Timespec, Timestamps, UTIME_OMIT};
use rustix::mount::MountFlags;

/// The name of the volume's directory in a backup.
pub(super) const DATA: &str = "data";
/// Some file systems keep times in whole seconds.
const SLACK_SECONDS: i64 = 1;
const ST_NOSYMFOLLOW: u64 = 0x2000;

pub(super) struct Source {
    /// `None` for a directory of the user's.
    disk: Option<Disk>,
    /// The directory that pods write to.
    files: File,
    /// Holds the mount point.
    view: PathBuf,
}

impl Source {
    /// Mounts a volume below `view`.
    pub(super) fn of_volume(disk: Disk, generation: u64, view: PathBuf) -> anyhow::Result<Self> {
        let locked = disk.lock()?;
        locked.existing()?;
        anyhow::ensure!(
            locked.generation()? >= generation,
            "this copy of it is outdated"
        );
        let mut source = Self::of_directory(&locked.mount()?, view)?;
        source.disk = Some(disk);
        Ok(source)
    }

    /// Mounts a directory below `view`, without the file systems that are mounted inside it.
    pub(super) fn of_directory(data: &Path, view: PathBuf) -> anyhow::Result<Self> {
        anyhow::ensure!(data.is_dir(), "{} is no directory", data.display());
        let files =
            File::open(data).with_context(|| format!("failed to open {}", data.display()))?;
        let target = view.join(DATA);
        super::create_dir(&target)?;
        let failed = || format!("failed to mount {}", target.display());
        rustix::mount::mount_bind(data, &target).with_context(failed)?;
        let source = Self {
            disk: None,
            files,
            view,
        };
        let flags = MountFlags::BIND | MountFlags::RDONLY | MountFlags::NOSYMFOLLOW;
        let harmless = MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
        rustix::mount::mount_remount(&target, flags | harmless, "").with_context(failed)?;
        // An earlier kernel ignores the flag.
        let flags = rustix::fs::statvfs(&target).with_context(failed)?.f_flag;
        anyhow::ensure!(
            flags.bits() & ST_NOSYMFOLLOW != 0,
            "backups of volumes need Linux 5.10 or later"
        );
        Ok(source)
    }

    /// The directory in which [`DATA`] is the volume.
    pub(super) fn view(&self) -> &Path {
        &self.view
    }

    /// Keeps pods from starting on the volume, and commands from replacing it. Fails if it has been replaced already.
    pub(super) fn lock(&self) -> anyhow::Result<Option<Locked>> {
        let Some(locked) = self.disk.as_ref().map(Disk::lock).transpose()? else {
            return Ok(None);
        };
        let present = rustix::fs::stat(locked.data(locked.existing()?.volume_type))?;
        let own = rustix::fs::fstat(&self.files)?;
        anyhow::ensure!(
            (present.st_dev, present.st_ino) == (own.st_dev, own.st_ino),
            "it was replaced meanwhile"
        );
        Ok(Some(locked))
    }

    /// Prepares a pass whose parent was prepared at the Unix time `last`. Returns that time for this one.
    pub(super) fn prepare(&self, last: Option<i64>) -> anyhow::Result<i64> {
        let now = Timestamp::now().as_second();
        rustix::fs::syncfs(&self.files).context("failed to write the volume's pages back")?;
        if let Some(last) = last {
            self.touch_since(last.min(now) - SLACK_SECONDS)
                .context("failed to look for changed files")?;
        }
        Ok(now)
    }

    /// Renews the ctime of the files that were modified at or after a Unix time, and changes nothing else.
    fn touch_since(&self, time: i64) -> Result<(), beneath::Error> {
        beneath::walk(&self.files, |visit, node| {
            let is_regular = FileType::from_raw_mode(node.stat.st_mode) == FileType::RegularFile;
            if visit == Visit::File
                && is_regular
                && i128::from(node.stat.st_mtime) >= i128::from(time)
            {
                let times = Timestamps {
                    last_access: Timespec {
                        tv_sec: node.stat.st_atime,
                        tv_nsec: node.stat.st_atime_nsec.try_into().unwrap_or_default(),
                    },
                    last_modification: Timespec {
                        tv_sec: 0,
                        tv_nsec: UTIME_OMIT,
                    },
                };
                // A file that has vanished, or is immutable or append-only, cannot be written through a map.
                let _ = node.open().and_then(|it| {
                    rustix::fs::utimensat(CWD, beneath::path_of(&it), &times, AtFlags::empty())
                });
            }
            Ok(true)
        })
    }
}

impl Drop for Source {
    fn drop(&mut self) {
        // The agent's clean-up tries again, and reports a failure.
        let _ = sys::mount::detach(&self.view.join(DATA));
    }
}
