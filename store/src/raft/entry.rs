//! Encodes and decodes Raft log entries for callers that use the WAL without running Raft.

use bytes::Bytes;
use raft::eraftpb::EntryType;

use super::convert::{change_from_raft, change_to_raft, from_raft, to_raft};
use super::{Change, Committed, Kind};
use crate::wal;

/// Returns an entry's kind and its encoded command, which may be empty.
///
/// # Panics
/// If the entry is malformed.
pub(crate) fn read_entry(entry: &wal::Entry) -> (Kind, Bytes) {
    let entry = to_raft(entry);
    if entry.get_entry_type() == EntryType::EntryNormal {
        return (Kind::Command, entry.data);
    }
    let change = change_from_raft(&entry);
    match change.changes.is_empty() {
        true => (Kind::Leave, change.context),
        false => (Kind::Change, change.context),
    }
}

impl Committed {
    /// Decodes a WAL entry, for applying it without Raft.
    ///
    /// # Panics
    /// As [`read_entry`].
    pub fn read(entry: &wal::Entry) -> Self {
        let (kind, data) = read_entry(entry);
        Self {
            index: entry.index,
            term: entry.term,
            kind,
            data,
            position: None,
            waiter: None,
        }
    }
}

/// Builds a configuration change entry with its equivalent command. Without changes it leaves a joint configuration.
pub(crate) fn change_entry(
    index: u64,
    term: u64,
    changes: &[Change],
    command: Bytes,
) -> wal::Entry {
    wal::Entry {
        index,
        term,
        ..from_raft(&change_to_raft(changes, command))
    }
}
