//! One volume on a node's disk. All functions block.
//!
//! ```text
//! <name>/volume.json      its record
//! <name>/generation.json  which copy it is, if the volume has been moved or deleted
//! <name>/data             what pods get, or else the files of an image
//! ```
//! A change of a volume requires an exclusive `flock` on its directory, so the agent and `pintle volume` take turns.

use std::fs::{self, File, TryLockError};
use std::io;
use std::ops::Deref;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::error::{VolumeError, failed_to};
use super::image::{Image, create_data_directory};
use super::record::{ReclaimPolicy, Record, VolumeType};

const RECORD: &str = "volume.json";
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The directory of a volume, which need not exist.
#[derive(Clone, Debug)]
pub struct Disk(PathBuf);

impl Disk {
    pub(super) fn at(path: PathBuf) -> Self {
        Self(path)
    }

    /// The name of the volume whose [data](Self::data) is at `path`. The rest of the path changes when the data
    /// directory or the volume is moved.
    pub(super) fn name_in(path: &Path) -> Option<&str> {
        let parent = path.parent().filter(|_| path.ends_with("data"))?;
        let own = parent.parent().filter(|_| parent.ends_with("mount"));
        let name = own.unwrap_or(parent).file_name()?.to_str()?;
        Some(name).filter(|it| !it.starts_with('.'))
    }

    /// The directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Its name.
    #[must_use]
    pub fn name(&self) -> &str {
        let name = self.0.file_name().and_then(|it| it.to_str());
        name.unwrap_or_default()
    }

    /// Where pods' files are, if it has this type and is mounted.
    #[must_use]
    pub fn data(&self, volume_type: VolumeType) -> PathBuf {
        let image = self.image(volume_type);
        image.map_or_else(|| self.0.join("data"), |it| it.data())
    }

    /// Its record, with the type that it really has; `None` if it has no data.
    ///
    /// # Errors
    /// If it cannot be read, or has a newer format.
    pub fn record(&self) -> Result<Option<Record>, VolumeError> {
        let exists = |path: PathBuf| path.try_exists().map_err(failed_to("examine", &path));
        let recorded = Record::read(&self.0.join(RECORD))?;
        let image = Image {
            directory: &self.0,
            is_sparse: true,
        };
        let volume_type = match recorded.as_ref().map(|it| it.volume_type) {
            Some(known) if known != VolumeType::Directory && !exists(image.file())? => None,
            Some(VolumeType::Directory) => {
                exists(self.data(VolumeType::Directory))?.then_some(VolumeType::Directory)
            }
            Some(known) => Some(known),
            None if exists(image.file())? => Some(VolumeType::SparseImage),
            None => exists(self.data(VolumeType::Directory))?.then_some(VolumeType::Directory),
        };
        // Release a2a9516 wrote none.
        let unrecorded = |volume_type| Record {
            persistent_volume: self.name().split('@').next().unwrap_or_default().to_owned(),
            claim: String::new(),
            reclaim_policy: ReclaimPolicy::Retain,
            volume_type,
            size: image.size(),
            storage_class: "local".to_owned(),
            access_modes: vec!["ReadWriteOnce".to_owned()],
        };
        Ok(volume_type.map(|it| recorded.unwrap_or_else(|| unrecorded(it))))
    }

    /// Whether it is an image that needs a check, as after an aborted journal.
    #[must_use]
    pub fn is_damaged(&self, volume_type: VolumeType) -> bool {
        self.image(volume_type).is_some_and(|it| it.is_damaged())
    }

    /// Whether it is an image that is mounted.
    #[must_use]
    pub fn is_mounted(&self, volume_type: VolumeType) -> bool {
        self.image(volume_type).is_some_and(|it| it.is_mounted())
    }

    /// Locks it, and waits a few seconds for that.
    ///
    /// # Errors
    /// [`VolumeError::Busy`], or [`VolumeError::Missing`] if the directory does not exist.
    pub fn lock(&self) -> Result<Locked, VolumeError> {
        let deadline = Instant::now() + LOCK_TIMEOUT;
        loop {
            match self.try_lock() {
                Err(VolumeError::Busy(_)) if Instant::now() < deadline => {}
                locked => return locked,
            }
            std::thread::sleep(LOCK_POLL_INTERVAL);
        }
    }

    pub(super) fn try_lock(&self) -> Result<Locked, VolumeError> {
        let file = match File::open(&self.0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(self.missing()),
            opened => opened.map_err(failed_to("open", &self.0))?,
        };
        let busy = || VolumeError::Busy(self.0.clone());
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => busy(),
            TryLockError::Error(error) => failed_to("lock", &self.0)(error),
        })?;
        // The last holder may have moved it.
        let identity = |it: fs::Metadata| (it.dev(), it.ino());
        if file.metadata().map(identity).ok() != fs::metadata(&self.0).map(identity).ok() {
            return Err(busy());
        }
        let disk = self.clone();
        Ok(Locked { disk, lock: file })
    }

    pub(super) fn image(&self, volume_type: VolumeType) -> Option<Image<'_>> {
        (volume_type != VolumeType::Directory).then_some(Image {
            directory: &self.0,
            is_sparse: volume_type == VolumeType::SparseImage,
        })
    }

    fn missing(&self) -> VolumeError {
        VolumeError::Missing(self.0.clone())
    }
}

/// A volume that this process may change, until this is dropped.
#[derive(Debug)]
pub struct Locked {
    disk: Disk,
    lock: File,
}

impl Drop for Locked {
    fn drop(&mut self) {
        // Closing is not enough: a child that another thread has forked has a copy of the descriptor.
        _ = self.lock.unlock();
    }
}

impl Deref for Locked {
    type Target = Disk;

    fn deref(&self) -> &Disk {
        &self.disk
    }
}

impl Locked {
    /// As [`Disk::record`].
    ///
    /// # Errors
    /// Also [`VolumeError::Missing`].
    pub fn existing(&self) -> Result<Record, VolumeError> {
        self.record()?.ok_or_else(|| self.missing())
    }

    /// Checks and mounts an image, and returns the directory with the files.
    ///
    /// # Errors
    /// If the data is missing, or a program fails.
    pub fn mount(&self) -> Result<PathBuf, VolumeError> {
        let volume_type = self.existing()?.volume_type;
        if let Some(image) = self.image(volume_type) {
            image.mount()?;
        }
        Ok(self.data(volume_type))
    }

    /// Unmounts whatever is mounted in it.
    ///
    /// # Errors
    /// If the kernel refuses.
    pub fn unmount(&self) -> Result<(), VolumeError> {
        if let Some(image) = self.image(VolumeType::Image) {
            image.unmount()?;
        }
        sys::mount::unmount_below(self.path()).map_err(failed_to("unmount", self.path()))
    }

    /// Makes it ready for a pod: grown to `size` if possible, repaired and mounted. Returns the directory with the files.
    pub(super) fn prepare(&self, size: u64, is_used: bool) -> Result<PathBuf, VolumeError> {
        let volume_type = self.existing()?.volume_type;
        let Some(image) = self.image(volume_type) else {
            return Ok(self.data(volume_type));
        };
        if !is_used && image.is_mounted() && !image.is_writable() {
            image.unmount()?;
        }
        // The volume's worker reports a failure.
        _ = self.maintain(size, || is_used);
        image.mount()?;
        match image.is_writable() {
            true => Ok(image.data()),
            false => Err(VolumeError::ReadOnly(image.file())),
        }
    }

    /// Grows an image to `size`, and keeps it allocated. An unused one is unmounted if it is damaged, so that the next
    /// mount checks it, and before it grows, since online growth may be denied.
    pub(super) fn maintain(
        &self,
        size: u64,
        is_used: impl FnOnce() -> bool,
    ) -> Result<(), VolumeError> {
        let Some(image) = self.image(self.existing()?.volume_type) else {
            return Ok(());
        };
        let is_small = image.size() < size;
        if (is_small || image.is_damaged()) && !is_used() {
            image.unmount()?;
        }
        if is_small {
            image.grow(size)?;
        }
        image.fill_holes()
    }

    /// Copies the settings of its PV to its record. The type stays that of the data, and the last claim is kept.
    pub(super) fn update(&self, wanted: &Record) -> Result<(), VolumeError> {
        let (found, mut record) = (self.existing()?, wanted.clone());
        // Only the PV says whether an image without a record is to be allocated.
        if (found.volume_type, wanted.volume_type) != (VolumeType::SparseImage, VolumeType::Image) {
            record.volume_type = found.volume_type;
        }
        if record.claim.is_empty() {
            record.claim = found.claim;
        }
        let path = self.path().join(RECORD);
        if Record::read(&path)?.as_ref() == Some(&record) {
            return Ok(());
        }
        let is_newly_retained = (found.reclaim_policy, record.reclaim_policy)
            == (ReclaimPolicy::Delete, ReclaimPolicy::Retain);
        match record.write(&path) {
            // On a full disk, no record is safer than one that permits deletion, and its block may be enough.
            Err(_) if is_newly_retained && fs::remove_file(&path).is_ok() => record.write(&path),
            written => written,
        }
    }

    /// Makes an empty volume of an empty directory.
    pub(super) fn format(&self, record: &Record) -> Result<(), VolumeError> {
        record.write(&self.path().join(RECORD))?;
        match self.image(record.volume_type) {
            Some(image) => image.create(record.size),
            None => create_data_directory(&self.data(VolumeType::Directory)),
        }
    }

    /// Unmounts and renames it, durably. `target` must be missing or an empty directory.
    pub(super) fn move_to(&mut self, target: &Disk) -> Result<(), VolumeError> {
        self.unmount()?;
        fs::rename(self.path(), target.path()).map_err(failed_to("move", self.path()))?;
        let source = std::mem::replace(&mut self.disk, target.clone());
        osutil::fs::sync_name(target.path())
            .and_then(|()| osutil::fs::sync_name(source.path()))
            .map_err(failed_to("sync", target.path()))
    }

    /// Deletes it for good.
    ///
    /// # Errors
    /// If a file cannot be removed.
    pub fn remove(self) -> Result<(), VolumeError> {
        self.unmount()?;
        sys::fs::remove_tree(self.path()).map_err(failed_to("delete", self.path()))
    }
}
