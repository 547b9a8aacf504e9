//! Snapshot restore: creates a data directory from a backup.
//!
//! `member` is built inside the data directory under a temporary name, and renamed when it is complete and
//! durable. It is private to its owner. A failed restore leaves nothing behind.
//!
//! ```text
//! <data-dir>/member/sled/   a checkpoint: every record, leases, alarms, the new membership
//! <data-dir>/member/wal/    a WAL that begins after the checkpoint and names the new member
//! ```
//!
//! The restored member belongs to a new cluster: its IDs come from the flags, and the WAL restarts at term 1 with index
//! = number of members, as if they had just been configured. Revisions, leases, alarms, users and roles are preserved.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use osutil::fs::{parent, sync_ancestors};
use prost::Message;
use proto::etcdserverpb as pb;

use super::target::{Created, Target, staging_in};
use super::{Description, Digest, Error, Import, load};
use crate::apply::{Identity, META_KEY, Meta};
use crate::backend::{Backend, SledBackend};
use crate::cluster::Initial;
use crate::datadir;
use crate::disk::{Disk, Real};
use crate::lease::TTL_MAX;
use crate::mvcc;
use crate::wal::{self, Wal};

/// The term in which a restored log begins.
const FIRST_TERM: u64 = 1;

/// The source and destination of a restore.
#[derive(Debug)]
pub struct Restore<'a> {
    /// Path of the backup file.
    pub file: &'a Path,
    /// Whether its checksum must be right.
    pub digest: Digest,
    /// The data directory to create; may exist if it is empty.
    pub data_dir: &'a Path,
    /// A separate WAL directory, if any; must not exist.
    pub wal_dir: Option<&'a Path>,
    /// The new cluster and this member's identity in it.
    pub initial: &'a Initial,
    /// How far to bump the revision beyond the backup's, marking everything before as compacted. 0 for no bump.
    pub bump_revision: u64,
}

/// Summary of a completed restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restored {
    /// The revision that the member starts at.
    pub revision: i64,
    /// The compact revision, or -1.
    pub compact_revision: i64,
}

impl Restore<'_> {
    /// Checks that the target is free, which etcdutl does before it reads the backup.
    pub fn check_target(&self) -> Result<(), Error> {
        Target::check(self.data_dir)
    }

    /// Creates the data directory. The backup is only read.
    pub fn run(&self) -> Result<Restored, Error> {
        self.run_in(&Target::claim(self.data_dir)?)
    }

    /// Restores into a data directory that the caller has claimed.
    pub(crate) fn run_in(&self, target: &Target) -> Result<Restored, Error> {
        let staging = target.staging()?;
        let (revision, compact_revision) = Import::load(self.file, self.digest, |import| {
            let sled = staging.path().join("sled");
            let backend = SledBackend::create(&sled).map_err(mvcc::Error::from)?;
            self.fill_checkpoint(import, &backend)
        })?;
        let _log_parents = match self.wal_dir {
            Some(wal) => Some(self.fill_separate_wal(staging.path(), wal)?),
            None => {
                self.fill_log(&staging.path().join("wal"))?;
                None
            }
        };
        let member = self.data_dir.join("member");
        if let Err(error) = fs::rename(staging.path(), &member) {
            if let Some(wal) = self.wal_dir {
                // The failure of the rename is the one to report.
                let _ = fs::remove_dir_all(wal);
            }
            return Err(Error::io("move the restored directory to", member)(error));
        }
        // The directory has been renamed, so the guard must not remove it.
        let _ = staging.keep();
        sync_ancestors(&member).map_err(Error::io("sync", &member))?;
        Ok(Restored {
            revision,
            compact_revision,
        })
    }

    /// Writes the log to `wal`, which may be on another file system, and records that in `member`.
    fn fill_separate_wal(&self, member: &Path, wal: &Path) -> Result<Created, Error> {
        datadir::record_wal_location(member, Some(wal)).map_err(Error::io("write in", member))?;
        let parents = Created::dir(parent(wal))?;
        let staging = staging_in(parent(wal))?;
        let log = staging.path().join("wal");
        self.fill_log(&log)?;
        fs::rename(&log, wal).map_err(Error::io("move the restored WAL to", wal))?;
        sync_ancestors(wal).map_err(Error::io("sync", wal))?;
        Ok(parents)
    }

    fn fill_checkpoint(&self, import: &Import, backend: &dyn Backend) -> Result<(i64, i64), Error> {
        let chunk_bytes = mvcc::Options::default().chunk_bytes;
        let mut target = mvcc::Import::new(backend, chunk_bytes);
        let last = load::records(import, self.file, &mut target)?;
        let (revision, compacted) = self.revisions(import.description(), last)?;
        let meta = self.meta(import.description())?.encode_to_vec();
        let extra = vec![(Bytes::from(META_KEY), Bytes::from(meta))];
        target.finish(revision, compacted, extra)?;
        Ok((revision, compacted))
    }

    /// Revision and compact revision to start with, by etcd's rules.
    fn revisions(&self, description: &Description, last: i64) -> Result<(i64, i64), Error> {
        if self.bump_revision == 0 {
            return Ok(load::revisions(description, last));
        }
        let compacted = load::compacted(description);
        let bump = i64::try_from(self.bump_revision).ok();
        let bumped = bump.and_then(|bump| last.max(compacted.unwrap_or(1)).checked_add(bump));
        let bumped = bumped.ok_or(Error::BumpTooLarge(self.bump_revision))?;
        Ok((bumped, bumped))
    }

    /// The state besides the records, with the new membership.
    fn meta(&self, description: &Description) -> Result<Meta, Error> {
        for lease in &description.leases {
            if lease.id == 0 || lease.ttl > TTL_MAX {
                let key = lease.id.to_be_bytes().to_vec();
                return Err(load::content(
                    self.file,
                    "lease",
                    key,
                    super::Violation::Lease,
                ));
            }
        }
        let Meta {
            leases,
            alarms,
            auth,
            v2,
            ..
        } = load::meta(description);
        Ok(Meta {
            applied_index: self.first_index(),
            applied_term: FIRST_TERM,
            leases,
            alarms,
            auth,
            v2,
            ..Meta::first(&self.identity())
        })
    }

    fn fill_log(&self, directory: &Path) -> Result<(), Error> {
        let disk: Arc<dyn Disk> = Arc::new(Real::new());
        let metadata = self.identity().encode_to_vec();
        let mut log = Wal::create(disk, directory, &metadata, wal::Options::default())?;
        log.append(&wal::Batch {
            entries: Vec::new(),
            hard_state: Some(wal::HardState {
                term: FIRST_TERM,
                vote: self.initial.member_id,
                commit: self.first_index(),
            }),
            snapshot: Some(wal::SnapshotMark {
                index: self.first_index(),
                term: FIRST_TERM,
                conf: Bytes::new(),
            }),
        })?;
        Ok(())
    }

    fn identity(&self) -> Identity {
        Identity {
            cluster_id: self.initial.cluster_id,
            member_id: self.initial.member_id,
            members: self.initial.members.iter().map(pb::Member::from).collect(),
        }
    }

    fn first_index(&self) -> u64 {
        self.initial.members.len() as u64
    }
}

#[cfg(test)]
mod tests;
