//! Compares the copies on a node's disk with the cluster's PVs, by their [generations](super::generation). All
//! functions block.

use std::collections::{BTreeMap, BTreeSet};

use super::disk::Disk;
use super::error::VolumeError;
use super::objects::Volume;
use super::volumes::Volumes;

/// The result of comparing all copies of a node with all PVs.
#[derive(Default)]
pub(super) struct Review {
    /// Those above 0 of the copies that are not outdated, by the name of the directory.
    pub(super) generations: BTreeMap<String, u64>,
    /// The PVs of other nodes whose newest copy is here, each with the message.
    pub(super) misplaced: Vec<(Volume, String)>,
    /// The names under which a PV needs a copy of the trash.
    pub(super) awaited: Vec<String>,
    /// A failure to read or update a copy.
    pub(super) failure: Option<VolumeError>,
}

impl Volumes {
    /// Checks that a PV does not lead to the wrong copy, as far as the disk of the node `node` tells.
    ///
    /// # Errors
    /// If the PV is on this node, that its copy is outdated or was deleted; otherwise, that the newest copy is here.
    pub fn check_copy(&self, volume: &Volume, node: &str) -> Result<(), VolumeError> {
        let name = &volume.directory;
        let copy = self.copy_of(name)?;
        let lineage = copy.as_ref().map(Disk::lineage).transpose()?;
        let lineage = lineage.unwrap_or_default().with(volume);
        let copy = copy.map(|it| it.name().to_owned());
        let is_deleted = lineage.is_deleted && copy.as_ref() != Some(name);
        if volume.node != node {
            let is_newer = lineage.generation > volume.generation
                || volume.newest_copy.as_deref() == Some(node);
            let is_needed = !volume.is_released && !is_deleted && lineage.newest.is_none();
            let is_tied = volume.generation > 0 && lineage.generation == volume.generation;
            let node = volume.node.clone();
            return match copy.filter(|_| is_needed) {
                Some(copy) if is_newer => Err(VolumeError::Misplaced { copy, node }),
                Some(copy) if is_tied => Err(VolumeError::Diverged { copy, node }),
                _ => Ok(()),
            };
        }
        match (lineage.newest, copy) {
            (Some(newest), copy) if newest.node != node => Err(VolumeError::Moved {
                volume: name.clone(),
                node: newest.node,
                copy,
            }),
            (Some(_), Some(copy)) => Err(VolumeError::Outdated { copy }),
            (None, Some(copy)) if is_deleted => Err(VolumeError::Deleted { copy }),
            _ => Ok(()),
        }
    }

    /// The highest generation that the copies of a directory know of, including those in the trash.
    ///
    /// # Errors
    /// If one cannot be read.
    pub fn highest_generation(&self, directory: &str) -> Result<u64, VolumeError> {
        self.highest_among(directory, &self.trash().list()?)
    }

    /// As [`highest_generation`](Self::highest_generation), for a caller that has listed the trash.
    ///
    /// # Errors
    /// If a copy cannot be read.
    pub fn highest_among(
        &self,
        directory: &str,
        trash: &[super::Trashed],
    ) -> Result<u64, VolumeError> {
        let mut highest = self.disk(directory).lineage()?.highest();
        for trashed in trash.iter().filter(|it| it.name == directory) {
            highest = highest.max(trashed.disk.lineage()?.highest());
        }
        Ok(highest)
    }

    /// Takes a missing volume back from the trash, unless it was deleted on request.
    ///
    /// # Errors
    /// If it cannot be read or moved.
    pub fn take_back(&self, name: &str) -> Result<(), VolumeError> {
        let Some(copy) = self.copy_of(name)?.filter(|it| it.name() != name) else {
            return Ok(());
        };
        if copy.lineage()?.is_deleted {
            return Ok(());
        }
        match copy.lock() {
            // The volume's worker was first.
            Err(VolumeError::Missing(_)) => Ok(()),
            locked => self.install(&mut locked?, name, None).map(drop),
        }
    }

    /// Records the generations of `all` PVs in the copies of the node `node`, and compares them.
    pub(super) fn review<'a>(
        &self,
        all: impl IntoIterator<Item = &'a Volume>,
        node: &str,
    ) -> Result<Review, VolumeError> {
        let mut copies = BTreeMap::<String, Vec<Disk>>::new();
        for disk in self.list()? {
            copies.entry(disk.name().to_owned()).or_default().push(disk);
        }
        let mut in_trash = BTreeSet::new();
        for trashed in self.trash().list()? {
            in_trash.insert(trashed.name.clone());
            copies.entry(trashed.name).or_default().push(trashed.disk);
        }
        let mut review = Review::default();
        for volume in all {
            let name = &volume.directory;
            let Some(disks) = copies.get(name) else {
                continue;
            };
            for disk in disks {
                review.failure = observe(disk, volume).err().or(review.failure);
            }
            let mut is_needed = volume.node == node && !volume.is_deletable;
            if volume.node != node
                && let Err(error @ (VolumeError::Misplaced { .. } | VolumeError::Diverged { .. })) =
                    self.check_copy(volume, node)
            {
                is_needed = true;
                // A move holds the lock from raising the copy's generation until it has replaced the PV.
                if !matches!(self.disk(name).try_lock(), Err(VolumeError::Busy(_))) {
                    review.misplaced.push((volume.clone(), error.to_string()));
                }
            }
            if is_needed && in_trash.contains(name) && !self.has_data(name) {
                review.awaited.push(name.clone());
            }
        }
        for (name, disks) in copies {
            let lineages = disks.iter().filter_map(|it| it.lineage().ok());
            let current = lineages.filter(|it| it.newest.is_none());
            let generation = current.map(|it| it.generation).max();
            let generation = generation.filter(|it| *it > 0);
            review.generations.extend(generation.map(|it| (name, it)));
        }
        Ok(review)
    }

    /// The volume of this name, or else the one that would return from the trash.
    fn copy_of(&self, name: &str) -> Result<Option<Disk>, VolumeError> {
        if self.has_data(name) {
            return Ok(Some(self.disk(name)));
        }
        Ok(self.trash().find(name)?.map(|it| it.disk))
    }

    fn has_data(&self, name: &str) -> bool {
        matches!(self.disk(name).record(), Ok(Some(_)))
    }
}

/// Records a higher generation of a PV in a copy. One that is busy is left to the next review.
fn observe(disk: &Disk, volume: &Volume) -> Result<(), VolumeError> {
    if volume.generation == 0 || volume.generation <= disk.lineage()?.highest() {
        return Ok(());
    }
    match disk.try_lock() {
        Err(VolumeError::Busy(_) | VolumeError::Missing(_)) => Ok(()),
        locked => locked?.edit_lineage(|it| it.with(volume)),
    }
}
