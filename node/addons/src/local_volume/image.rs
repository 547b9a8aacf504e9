//! The image of a volume with a hard size limit. All functions block.
//!
//! ```text
//! disk.img    the file system
//! size        the size that it has been grown to, in bytes
//! mount/data  what pods get; it hides lost+found, and does not exist while the image is not mounted
//! ```

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use osutil::fs::{create_private_dir, write_private};
use rustix::fs::{FallocateFlags, IFlags, StatVfsMountFlags};

use super::error::{VolumeError, failed_to};
use crate::ext4;

/// One inode for each block, so that inodes last as long as space does.
const BYTES_PER_INODE: u32 = 4096;
/// The kernel frees a loop device asynchronously: how often and at what interval that is checked.
const RELEASE_POLLS: u32 = 20;
const RELEASE_INTERVAL: Duration = Duration::from_millis(50);

pub(super) struct Image<'a> {
    /// The volume's directory.
    pub(super) directory: &'a Path,
    pub(super) is_sparse: bool,
}

impl Image<'_> {
    pub(super) fn file(&self) -> PathBuf {
        self.directory.join("disk.img")
    }

    pub(super) fn data(&self) -> PathBuf {
        self.mount_point().join("data")
    }

    /// The size of the file system.
    pub(super) fn size(&self) -> u64 {
        let recorded = fs::read_to_string(self.directory.join("size"));
        recorded.unwrap_or_default().parse().unwrap_or(0)
    }

    /// The bytes of the file that have no disk space.
    pub(super) fn unallocated(&self) -> u64 {
        let file = fs::metadata(self.file());
        file.map_or(0, |it| it.len().saturating_sub(it.blocks() * 512))
    }

    pub(super) fn is_mounted(&self) -> bool {
        sys::fs::is_mount_point(&self.mount_point()).unwrap_or(true)
    }

    /// Whether it needs a check, as after an aborted journal.
    pub(super) fn is_damaged(&self) -> bool {
        if !self.is_mounted() {
            return ext4::is_marked_with_errors(&self.file());
        }
        let found = rustix::fs::statvfs(self.mount_point());
        ext4::has_errors(&self.mount_point())
            || found.is_ok_and(|it| it.f_flag.contains(StatVfsMountFlags::RDONLY))
    }

    /// Whether the mounted file system commits a change. The kernel notices an aborted journal only at the next one.
    pub(super) fn is_writable(&self) -> bool {
        let touched = File::open(self.mount_point()).and_then(|root| {
            root.set_modified(SystemTime::now())?;
            root.sync_all()
        });
        touched.is_ok()
    }

    pub(super) fn create(&self, size: u64) -> Result<(), VolumeError> {
        let path = self.file();
        self.record_size(size)?;
        if self.is_sparse {
            let staged = path.with_extension("img.new");
            let created = ext4::create_sparse(&path, &staged, size, BYTES_PER_INODE);
            return created.map_err(VolumeError::Ext4);
        }
        let mut options = File::options();
        let file = options.write(true).create_new(true).mode(0o600).open(&path);
        let file = file.map_err(failed_to("create", &path))?;
        // Only btrfs has this flag. Without it, overwriting an allocated block needs free space there.
        if let Ok(flags) = rustix::fs::ioctl_getflags(&file) {
            _ = rustix::fs::ioctl_setflags(&file, flags | IFlags::NOCOW);
        }
        self.allocate(size)?;
        ext4::mkfs(&path, BYTES_PER_INODE).map_err(VolumeError::Ext4)?;
        // mkfs zeroes blocks by punching holes.
        self.allocate(size)
    }

    /// Allocates the holes that `fstrim` or a sparse copy have left in an image that must have none.
    pub(super) fn fill_holes(&self) -> Result<(), VolumeError> {
        match !self.is_sparse && self.unallocated() > 0 {
            true => self.allocate(0),
            false => Ok(()),
        }
    }

    /// Checks and mounts it, unless it is mounted.
    pub(super) fn mount(&self) -> Result<(), VolumeError> {
        let (file, target) = (self.file(), self.mount_point());
        if !self.is_mounted() {
            create_private_dir(&target).map_err(failed_to("create", &target))?;
            let mount = || {
                // With a loop device, a container still has it mounted.
                if ext4::loop_device(&file)?.is_none() {
                    ext4::check(&file, &[])?;
                }
                let discard = if self.is_sparse {
                    "discard"
                } else {
                    "nodiscard"
                };
                ext4::mount_with(&file, &target, discard)
            };
            mount().map_err(VolumeError::Ext4)?;
        }
        let data = self.data();
        if data.try_exists().map_err(failed_to("examine", &data))? {
            return Ok(());
        }
        if fs::read_dir(target.join("lost+found")).is_ok_and(|mut it| it.next().is_some()) {
            return Err(VolumeError::LostAndFound(data));
        }
        create_data_directory(&data)
    }

    pub(super) fn unmount(&self) -> Result<(), VolumeError> {
        let target = self.mount_point();
        if !self.file().exists() {
            return Ok(());
        }
        sys::mount::detach(&target).map_err(failed_to("unmount", &target))?;
        // This also detaches the copies of the mount that other namespaces have inherited, even after `pintle down`.
        _ = fs::remove_dir(&target);
        for _ in 0..RELEASE_POLLS {
            if !matches!(ext4::loop_device(&self.file()), Ok(Some(_))) {
                break;
            }
            std::thread::sleep(RELEASE_INTERVAL);
        }
        Ok(())
    }

    pub(super) fn grow(&self, size: u64) -> Result<(), VolumeError> {
        if !self.is_sparse {
            self.allocate(size)?;
        }
        ext4::grow(&self.file(), size).map_err(|error| match self.is_mounted() {
            true => VolumeError::OnlineGrowth(error),
            false => VolumeError::Ext4(error),
        })?;
        self.record_size(size)
    }

    /// Allocates the whole file, and extends it to `size` if it is shorter.
    fn allocate(&self, size: u64) -> Result<(), VolumeError> {
        let path = self.file();
        let file = File::options().write(true).open(&path);
        let file = file.map_err(failed_to("open", &path))?;
        let found = file.metadata().map_err(failed_to("examine", &path))?;
        let disk = rustix::fs::fstatvfs(&file).map_err(failed_to("examine", &path))?;
        let size = size.max(found.len());
        let needed = size.saturating_sub(found.blocks() * 512);
        let available = disk.f_bavail.saturating_mul(disk.f_frsize);
        // A failed allocation would fill the disk for a moment.
        if needed > available {
            return Err(VolumeError::NoSpace { needed, available });
        }
        let allocated = rustix::fs::fallocate(&file, FallocateFlags::empty(), 0, size);
        if allocated.is_err() {
            _ = file.set_len(found.len());
        }
        allocated.map_err(failed_to("allocate", &path))?;
        file.sync_all().map_err(failed_to("sync", &path))
    }

    fn record_size(&self, size: u64) -> Result<(), VolumeError> {
        let path = self.directory.join("size");
        write_private(&path, size.to_string().as_bytes()).map_err(failed_to("write", &path))
    }

    fn mount_point(&self) -> PathBuf {
        self.directory.join("mount")
    }
}

/// Creates the directory that pods get. They run as any user; the directories above keep the host's users out.
pub(super) fn create_data_directory(path: &Path) -> Result<(), VolumeError> {
    let staged = path.with_extension("new");
    fs::create_dir_all(&staged)
        .and_then(|()| fs::set_permissions(&staged, Permissions::from_mode(0o777)))
        .and_then(|()| fs::rename(&staged, path))
        .and_then(|()| osutil::fs::sync_name(path))
        .map_err(failed_to("create", path))
}
