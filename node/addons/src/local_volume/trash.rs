//! The trash of a node's volumes. All functions block.
//!
//! ```text
//! .trash/<name>@<time>           a deleted volume; it returns if its PV does, unless it is outdated or was discarded
//! .trash/<name>@<time>.replaced  data that was replaced; it returns only on request
//! .trash/.<anything>             a volume that is being created or purged; removed once it is unlocked
//! ```

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;

use super::disk::{Disk, Locked};
use super::error::{VolumeError, failed_to};

/// In UTC, and without the colons that some file systems reject.
const TIME_FORMAT: &str = "%Y%m%dT%H%M%S%.3fZ";
const REPLACED: &str = ".replaced";

/// The directory of deleted volumes.
pub struct Trash(pub(super) PathBuf);

/// A volume in the trash.
#[derive(Clone, Debug)]
pub struct Trashed {
    /// Its directory in the trash.
    pub disk: Disk,
    /// The name that it had.
    pub name: String,
    /// When it was deleted.
    pub time: Timestamp,
    is_replaced: bool,
}

impl Trashed {
    pub(super) fn is_expired(&self, ages: &Range<Duration>, now: Timestamp) -> bool {
        let age = Duration::try_from(now.duration_since(self.time));
        age.is_ok_and(|it| ages.contains(&it))
    }

    fn of(disk: Disk) -> Option<Self> {
        let (name, suffix) = disk.name().split_once('@')?;
        let time = DateTime::strptime(TIME_FORMAT, suffix.trim_end_matches(REPLACED)).ok()?;
        Some(Self {
            name: Some(name).filter(|it| !it.starts_with('.'))?.to_owned(),
            time: TimeZone::UTC.to_timestamp(time).ok()?,
            is_replaced: suffix.ends_with(REPLACED),
            disk,
        })
    }
}

impl Trash {
    /// Its volumes, oldest first.
    ///
    /// # Errors
    /// If the directory cannot be read.
    pub fn list(&self) -> Result<Vec<Trashed>, VolumeError> {
        let all = subdirectories(&self.0)?.into_iter();
        let mut entries: Vec<Trashed> = all.filter_map(Trashed::of).collect();
        entries.sort_by_key(|it| it.time);
        Ok(entries)
    }

    /// Moves a deleted volume here, and returns its new name.
    ///
    /// # Errors
    /// If it cannot be unmounted or moved.
    pub fn put(&self, volume: &mut Locked) -> Result<String, VolumeError> {
        // Release 0.1.2 restores a discarded volume without removing the mark.
        _ = volume.set_deleted(false);
        self.put_as(volume, "")
    }

    /// As [`put`](Self::put), for a volume that is to return only on request.
    ///
    /// # Errors
    /// If it cannot be unmounted or moved.
    pub fn discard(&self, volume: &mut Locked) -> Result<String, VolumeError> {
        // The suffix has the same effect, and needs no space.
        let suffix = volume.set_deleted(true).map_or(REPLACED, |()| "");
        self.put_as(volume, suffix)
    }

    /// Deletes a volume for good.
    ///
    /// # Errors
    /// If it is busy, or a file cannot be removed.
    pub fn purge(&self, entry: &Trashed) -> Result<(), VolumeError> {
        let mut locked = entry.disk.try_lock()?;
        // A partly deleted volume must never be restored.
        match locked.move_to(&self.hidden(entry.disk.name())) {
            Err(error) if !is_disk_full(&error) => Err(error),
            _ => locked.remove(),
        }
    }

    pub(super) fn put_replaced(&self, volume: &mut Locked) -> Result<String, VolumeError> {
        self.put_as(volume, REPLACED)
    }

    /// The data that a PV had when it was deleted.
    pub(super) fn find(&self, name: &str) -> Result<Option<Trashed>, VolumeError> {
        let newest = self.list()?.into_iter().rfind(|it| it.name == name);
        Ok(newest.filter(|it| !it.is_replaced))
    }

    /// A new, locked directory, which is swept up unless it is moved away.
    pub(super) fn scratch(&self, name: &str) -> Result<Locked, VolumeError> {
        let disk = self.hidden(&format!("{name}@{}", Timestamp::now().as_nanosecond()));
        loop {
            let created = osutil::fs::create_private_dir(disk.path());
            created.map_err(failed_to("create", disk.path()))?;
            match disk.lock() {
                // A sweep came in between.
                Err(VolumeError::Missing(_)) => {}
                locked => return locked,
            }
        }
    }

    /// Its volumes, oldest first, without those that would return under one of the `awaited` names.
    pub(super) fn purgeable(&self, awaited: &[String]) -> Result<Vec<Trashed>, VolumeError> {
        let mut entries = self.list()?;
        let mut awaited = std::collections::BTreeSet::from_iter(awaited);
        // As in `find`, only the newest copy of each would return.
        entries.reverse();
        entries.retain(|it| !awaited.remove(&it.name) || it.is_replaced);
        entries.reverse();
        Ok(entries)
    }

    /// Removes what interrupted creations and purges have left.
    pub(super) fn remove_leftovers(&self) -> Result<(), VolumeError> {
        let mut leftovers = subdirectories(&self.0)?;
        leftovers.retain(|it| it.name().starts_with('.'));
        let remove = |disk: &Disk| disk.try_lock().and_then(Locked::remove);
        first_failure(leftovers.iter().map(remove).collect())
    }

    /// Purges the volumes whose age is among `ages`, except for the `awaited` ones.
    pub(super) fn expire(
        &self,
        ages: &Range<Duration>,
        now: Timestamp,
        awaited: &[String],
    ) -> Result<(), VolumeError> {
        let mut entries = self.purgeable(awaited)?;
        entries.retain(|it| it.is_expired(ages, now));
        first_failure(entries.iter().map(|it| self.purge(it)).collect())
    }

    /// Purges a volume because its space is needed.
    pub(super) fn purge_early(&self, entry: &Trashed) -> Result<(), VolumeError> {
        self.purge(entry)?;
        // btrfs reports the freed space only after a commit; until then, newer volumes would be purged too.
        if let Ok(directory) = std::fs::File::open(&self.0) {
            _ = rustix::fs::syncfs(directory);
        }
        let volume = entry.disk.name();
        tracing::warn!(
            volume,
            "disk is short of space, purged a volume from the trash"
        );
        Ok(())
    }

    fn put_as(&self, volume: &mut Locked, suffix: &str) -> Result<String, VolumeError> {
        osutil::fs::create_private_dir(&self.0).map_err(failed_to("create", &self.0))?;
        let time = Timestamp::now().strftime(TIME_FORMAT);
        let name = format!("{}@{time}{suffix}", volume.name());
        volume.move_to(&Disk::at(self.0.join(&name)))?;
        Ok(name)
    }

    fn hidden(&self, name: &str) -> Disk {
        Disk::at(self.0.join(format!(".{name}")))
    }
}

pub(super) fn is_disk_full(error: &VolumeError) -> bool {
    matches!(error, VolumeError::Io { cause, .. } if cause.kind() == io::ErrorKind::StorageFull)
}

/// None if `parent` is missing.
pub(super) fn subdirectories(parent: &Path) -> Result<Vec<Disk>, VolumeError> {
    let entries = match std::fs::read_dir(parent) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        read => read.and_then(Iterator::collect::<io::Result<Vec<_>>>),
    };
    let entries = entries.map_err(failed_to("read", parent))?;
    let paths = entries.iter().map(std::fs::DirEntry::path);
    Ok(paths.filter(|it| it.is_dir()).map(Disk::at).collect())
}

/// A volume that another process has locked or removed is no failure.
fn first_failure(mut results: Vec<Result<(), VolumeError>>) -> Result<(), VolumeError> {
    results.retain(|it| !matches!(it, Err(VolumeError::Busy(_) | VolumeError::Missing(_))));
    results.into_iter().collect()
}
