//! Point-in-time restore: rebuilds the state at a given revision or time by replaying the command archive.
//!
//! ```text
//! nothing, or a backup ─▶ state ─ commands of the archive ─▶ state of that moment ─▶ backup
//! ```
//!
//! Commands are replayed by the same code that first applied them, so the result is identical. The output is an
//! ordinary backup, restored like any other.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::RwLock;
use proto::etcdserverpb as pb;

use super::{Description, Digest, Error, Import, load, take};
use crate::apply::machine::execute;
use crate::apply::{Effects, Meta, State};
use crate::archive::{self, Reader};
use crate::backend::MemoryBackend;
use crate::cluster::{Conf, Members};
use crate::command::Command;
use crate::mvcc::{self, Store};
use crate::raft::Committed;

/// The point in time to restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moment {
    /// The end of the archive.
    Last,
    /// When the store reached this revision.
    Revision(i64),
    /// This time, in milliseconds of Unix time.
    Time(i64),
}

/// A summary of the rebuilt state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rebuilt {
    /// The revision of the store.
    pub revision: i64,
    /// Index of the last replayed command.
    pub index: u64,
}

/// Rebuilds the state at a point in time, and writes it as a backup to `target`.
///
/// `base` is a backup from before that point; without one, the archive must start at the cluster's creation. All data
/// is held in memory.
///
/// # Errors
/// The archive or the backup cannot be read, entries are missing, or the point is outside the archive.
pub fn rebuild(
    base: Option<&Path>,
    directories: &[PathBuf],
    point: Moment,
    target: &Path,
) -> Result<Rebuilt, Error> {
    let (meta, store) = match base {
        Some(file) => from_backup(file)?,
        None => {
            let reader = Reader::open(directories, 0)?;
            let backend = Arc::new(MemoryBackend::default());
            (
                Meta::first(reader.identity()),
                Store::open(backend, mvcc::Options::default())?,
            )
        }
    };
    let mut state = meta
        .restore(store)
        .map_err(|why| Error::State(why.to_string()))?;
    let mut reader = Reader::open(directories, state.applied.0)?;
    advance(&mut state, &mut reader, point)?;
    let rebuilt = Rebuilt {
        revision: state.store.revision(),
        index: state.applied.0,
    };
    write(state, target)?;
    Ok(rebuilt)
}

/// Applies commands up to the restore point.
fn advance(state: &mut State, reader: &mut Reader, point: Moment) -> Result<(), Error> {
    let base = state.applied.0;
    let mut effects = Effects::new();
    loop {
        let revision = state.store.revision();
        if let Moment::Revision(wanted) = point {
            if revision == wanted {
                return Ok(());
            }
            if revision > wanted {
                return Err(Error::Moment(format!(
                    "revision {wanted} is older than the backup, which is at revision {revision}"
                )));
            }
        }
        let Some(entry) = reader.next_entry()? else {
            return match point {
                Moment::Revision(wanted) => Err(Error::Moment(format!(
                    "the archive ends at revision {revision}, before revision {wanted}"
                ))),
                Moment::Last | Moment::Time(_) => Ok(()),
            };
        };
        if matches!(point, Moment::Time(end) if entry.time > end) {
            return Ok(());
        }
        let index = entry.index;
        let unknown = || Error::Moment(format!("entry {index} was written by a newer release"));
        let committed = entry.committed().ok_or_else(unknown)?;
        recover_grant_index(state, &committed, base);
        execute(state, &committed, &mut effects);
        effects.clear();
        while !state.store.compact_step(usize::MAX) {}
    }
}

/// Recovers a lease's grant index, which a backup lacks, from its expiry command. That refers to the backup's lease if
/// the grant precedes the backup.
fn recover_grant_index(state: &mut State, committed: &Committed, base: u64) {
    if let Ok((_, Command::LeaseExpire(expiry))) = Command::decode(&committed.data)
        && expiry.granted <= base
    {
        state.leases.set_grant_index(expiry.id, expiry.granted);
    }
}

/// The state that a backup holds.
fn from_backup(file: &Path) -> Result<(Meta, Store), Error> {
    let import = Import::open(file, Digest::Ignored)?;
    let store = load::store(&import, file)?;
    Ok((meta(import.description()), store))
}

fn meta(description: &Description) -> Meta {
    let members = description.members.iter();
    let conf = Conf::of(&Members::new(members.clone().cloned(), []));
    Meta {
        applied_index: description.consistent_index,
        applied_term: description.term,
        members: members.map(pb::Member::from).collect(),
        voters: conf.voters,
        learners: conf.learners,
        ..load::meta(description)
    }
}

/// Writes a state as a backup.
fn write(state: State, target: &Path) -> Result<(), Error> {
    let location = target.parent().unwrap_or(Path::new("."));
    let shared = Arc::new(RwLock::new(state));
    let mut spool = take(&shared, location)?;
    let mut options = File::options();
    options.write(true).create(true).truncate(true).mode(0o600);
    let mut file = options.open(target).map_err(Error::io("create", target))?;
    while let Some(chunk) = spool.next_chunk().map_err(Error::io("read", target))? {
        file.write_all(&chunk.blob)
            .map_err(Error::io("write", target))?;
    }
    fs::File::sync_all(&file)
        .and_then(|()| osutil::fs::sync_name(target))
        .map_err(Error::io("sync", target))
}

impl From<archive::Error> for Error {
    fn from(why: archive::Error) -> Self {
        Self::Moment(why.to_string())
    }
}
