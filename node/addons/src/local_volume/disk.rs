//! One volume on a node's disk. All functions block.
//!
//! ```text
//! <name>/disk.img    the file system
//! <name>/size        the size that it has been grown to, in bytes
//! <name>/mount/data  what pods get; it hides lost+found, and does not exist while the image is not mounted
//! ```

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::Context;
use osutil::fs::{create_private_dir, write_private};

use crate::ext4;

/// The directory of a volume.
pub(super) struct Disk(PathBuf);

impl Disk {
    /// The API server guarantees that the name of a PV is a single path component.
    pub(super) fn new(directory: &Path, name: &str) -> Self {
        Self(directory.join(name))
    }

    pub(super) fn data(&self) -> PathBuf {
        self.mount_point().join("data")
    }

    /// Creates and mounts the volume as needed.
    pub(super) fn mount(&self, size: u64) -> anyhow::Result<()> {
        let (image, mount_point) = (self.image(), self.mount_point());
        create_private_dir(&mount_point)
            .with_context(|| format!("failed to create {}", mount_point.display()))?;
        if !image.try_exists()? {
            self.record_size(size)?;
            ext4::create(&image, &self.0.join("disk.img.new"), size)?;
            osutil::fs::sync_ancestors(&self.0)?;
        }
        ext4::mount(&image, &mount_point)?;
        if !self.data().try_exists()? {
            let staged = mount_point.join("data.new");
            fs::create_dir_all(&staged)?;
            // Pods run as any user. The directories above keep the host's users out.
            fs::set_permissions(&staged, Permissions::from_mode(0o777))?;
            fs::rename(staged, self.data())?;
        }
        Ok(())
    }

    /// Grows it to `size` if it is smaller. Unmounts it first if it `is_unused`, since online growth may be denied.
    pub(super) fn grow(&self, size: u64, is_unused: bool) -> anyhow::Result<()> {
        let recorded = fs::read_to_string(self.0.join("size")).unwrap_or_default();
        if recorded.parse().unwrap_or(0) >= size || !self.image().exists() {
            return Ok(());
        }
        if is_unused {
            sys::mount::unmount_below(&self.0)?;
            // This also detaches the copies of the mount that other pods' shims have inherited.
            _ = fs::remove_dir(self.mount_point());
        }
        ext4::grow(&self.image(), size)?;
        self.record_size(size)
    }

    pub(super) fn delete(&self) -> anyhow::Result<()> {
        sys::mount::unmount_below(&self.0)?;
        Ok(sys::fs::remove_tree(&self.0)?)
    }

    fn record_size(&self, size: u64) -> anyhow::Result<()> {
        Ok(write_private(
            &self.0.join("size"),
            size.to_string().as_bytes(),
        )?)
    }

    fn image(&self) -> PathBuf {
        self.0.join("disk.img")
    }

    fn mount_point(&self) -> PathBuf {
        self.0.join("mount")
    }
}
