//! Takes a backup (snapshot save) of a running member from a consistent view of its state.

use std::io::{self, Write};
use std::path::Path;

use super::export::export_with;
use super::{Auth, ConfState, Description, Downgrade, Error, Lease, Spool};
use crate::apply::{Shared, State};
use crate::bolt::{self, Sequential, Writer};
use crate::mvcc::ExportJob;
use crate::v2;

/// A backup whose size is known, and which can be written as a stream. It needs no disk space (docs/adr/0004).
pub(crate) struct Backup {
    pub(crate) description: Description,
    pub(crate) view: ExportJob,
    /// The length of the database in bytes.
    pub(crate) size: u64,
    /// The first pages, which name the root.
    head: Vec<u8>,
}

impl Backup {
    /// Takes a view of the state, and lays the file out from the records' headers. Blocks on the disk.
    pub(crate) fn plan(state: &Shared) -> Result<Self, Error> {
        let (description, view) = begin(&mut state.write());
        let writer = Writer::unbuffered(Sequential::new(io::sink()))?;
        let (layout, size) = export_with(&description, writer, |records| {
            view.headers(|header| records.put_stored(header, None))
        })?;
        Ok(Self {
            description,
            view,
            size,
            head: layout.head().to_vec(),
        })
    }

    /// Writes the database from its first byte to its last, in many small writes.
    pub(crate) fn write(&self, mut out: impl Write) -> Result<(), Error> {
        let failed = |page| move |source| bolt::Error::Write { page, source };
        out.write_all(&self.head).map_err(failed(0))?;
        let writer = Writer::unbuffered(Sequential::new(out))?;
        let (mut out, _) = export_with(&self.description, writer, |records| {
            self.view
                .records(|header, value| records.put_stored(header, Some(&value)))
        })?;
        if out.head() != self.head || out.written() != self.size {
            return Err(Error::State(
                "the backup differs from its planned layout".into(),
            ));
        }
        Ok(out
            .flush()
            .map_err(failed(self.size / bolt::PAGE_SIZE as u64))?)
    }
}

/// Writes a backup of the member's state as it is now into `directory`, to be read from there.
///
/// The state lock is held only briefly, but this blocks on the disk.
pub fn take(state: &Shared, directory: &Path) -> Result<Spool, Error> {
    let (description, view) = begin(&mut state.write());
    Spool::fill(directory, &description, |records| {
        view.records(|header, value| records.put_stored(header, Some(&value)))
    })
}

/// Takes a view of the records, and describes the rest of the state.
pub(crate) fn begin(state: &mut State) -> (Description, ExportJob) {
    let view = state.store.begin_pinned_export();
    (describe(state, &view), view)
}

/// The state apart from its records.
fn describe(state: &State, job: &ExportJob) -> Description {
    let compacted = Some(job.compact_revision()).filter(|revision| *revision > 0);
    let ids_of = |learners: bool| {
        let members = state.members.iter();
        let ids = members.filter(|member| member.is_learner == learners);
        ids.map(|member| member.id).collect()
    };
    let leases = state.leases.iter().map(|(id, lease)| Lease {
        id,
        ttl: lease.ttl,
        remaining: lease.remaining,
    });
    Description {
        consistent_index: state.applied.0,
        term: state.applied.1,
        configuration: Some(ConfState {
            voters: ids_of(false),
            learners: ids_of(true),
            ..ConfState::default()
        }),
        storage_version: Some(state.versions.cluster.to_string()),
        scheduled_compaction: compacted,
        // An unfinished compaction resumes after a restore.
        finished_compaction: compacted.filter(|_| !job.is_compacting()),
        cluster_version: Some(state.versions.cluster.to_string()),
        downgrade: state.versions.target.map(|target| Downgrade {
            target_version: target.to_string(),
            enabled: true,
        }),
        members: state.members.iter().cloned().collect(),
        removed_members: Vec::new(),
        leases: leases.collect(),
        alarms: state.alarms.iter().map(|(alarm, _)| alarm).collect(),
        auth: Auth {
            enabled: state.auth.is_enabled(),
            revision: state.auth.revision(),
            users: state.auth.users().cloned().collect(),
            roles: state.auth.roles().cloned().collect(),
        },
        v2: v2::Persisted::of(&state.v2),
    }
}
