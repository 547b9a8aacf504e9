//! Write-ahead log (WAL): makes Raft entries and hard state durable before they are acknowledged.
//!
//! ```text
//! <dir>/0000000000000000.wal   segment 0: reserved at once, written from its beginning on
//! <dir>/0000000000000001.wal   segment 1: the one being written
//! <dir>/0000000000000002.wal   the spare: reserved before it is needed, blank
//!
//! segment   | frame | frame | frame | blank sectors, up to the file's size
//! frame     | header | record | record | ... | zeros, up to a whole sector      one per append
//! ```
//!
//! `sector.rs`, `frame.rs` and `record.rs` document the byte layout of each layer.
//!
//! Invariants:
//!
//! - an append is one write and one `fdatasync`, and is acknowledged after both;
//! - a frame's bytes are written once, and only after the last acknowledged frame;
//! - acknowledged data is read back exactly, or opening fails and reports where the log is corrupt; an unacknowledged
//!   append is either entirely present or absent;
//! - a full disk is detected while the spare segment still has space, and leaves the log unchanged.
//!
//! Decision, alternatives and measurements: `docs/adr/0002-log-format.md`.

mod cursor;
mod error;
mod frame;
mod log;
mod readahead;
mod reader;
mod record;
mod replay;
pub(crate) mod salvage;
mod scan;
mod sector;
mod segment;
mod span;

use bytes::Bytes;

pub use cursor::Cursor;
pub use error::Error;
pub use log::Wal;
pub use reader::Reader;
pub(crate) use segment::{parse as segment_number, path as segment_path};

/// A Raft entry.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Entry {
    /// The Raft index, starting at 1.
    pub index: u64,
    /// The term in which it was proposed.
    pub term: u64,
    /// Raft's type of entry; opaque here.
    pub kind: u8,
    /// The payload; opaque here.
    pub data: Bytes,
}

/// An [`Entry`] that borrows its data from a reused buffer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EntryRef<'a> {
    /// The Raft index, starting at 1.
    pub index: u64,
    /// The term in which it was proposed.
    pub term: u64,
    /// Raft's type of entry; opaque here.
    pub kind: u8,
    /// The payload; opaque here.
    pub data: &'a [u8],
}

impl EntryRef<'_> {
    /// Copies into an owned entry.
    pub(crate) fn to_entry(self) -> Entry {
        Entry {
            index: self.index,
            term: self.term,
            kind: self.kind,
            data: Bytes::copy_from_slice(self.data),
        }
    }
}

/// The Raft state that must be persisted besides the entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HardState {
    /// The latest term seen.
    pub term: u64,
    /// The member voted for in that term; 0 for none.
    pub vote: u64,
    /// The last index known to be committed. Never past the last entry of the log.
    pub commit: u64,
}

/// Records that the state up to an entry is durable outside the log.
///
/// A mark at an entry of the log (same index and term) is a checkpoint and lets [`Wal::cut`] remove earlier entries.
/// Any other mark stands for a snapshot received from another member: it replaces the whole log, which continues at
/// `index + 1`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SnapshotMark {
    /// The last entry the state contains.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
    /// The membership at that entry; opaque here.
    pub conf: Bytes,
}

/// The location of an entry's data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Position {
    /// The segment's number.
    pub segment: u64,
    /// The data's first byte in the segment's file.
    pub offset: u64,
    /// The data's length, excluding the per-sector overhead on disk.
    pub len: u32,
}

impl Position {
    /// Returns the location of `len` bytes of the data, from offset `start`.
    pub fn slice(self, start: u32, len: u32) -> Position {
        let head = (crate::disk::SECTOR - sector::BODY) as u64;
        let body = sector::BODY as u64;
        let sector = crate::disk::SECTOR as u64;
        let within = self.offset % sector - head + u64::from(start);
        let offset = (self.offset / sector + within / body) * sector + head + within % body;
        Position {
            segment: self.segment,
            offset,
            len,
        }
    }
}

/// The contents of one atomic append: the snapshot mark, then the entries, then the hard state.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Batch {
    /// New entries, in order. An existing index replaces that entry and all later ones.
    pub entries: Vec<Entry>,
    /// The hard state, if it changed.
    pub hard_state: Option<HardState>,
    /// A snapshot mark, if there is a new one.
    pub snapshot: Option<SnapshotMark>,
}

impl Batch {
    /// Whether there is nothing to write.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty() && self.hard_state.is_none() && self.snapshot.is_none()
    }
}

/// The WAL's settings.
#[derive(Debug, Clone)]
pub struct Options {
    /// The size of a segment in bytes. A batch that needs more gets a segment of its own size.
    pub segment_bytes: u64,
    /// Acknowledge without `fdatasync`: a power cut may then damage the log.
    pub unsafe_no_fsync: bool,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            segment_bytes: 64 << 20,
            unsafe_no_fsync: false,
        }
    }
}

/// An item found during replay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step<'a> {
    /// The next entry and its location. Its index follows the previous entry's, after truncation.
    Entry(EntryRef<'a>, Position),
    /// Entries from this index on are discarded, and replaced by later entries or a snapshot.
    Truncate {
        /// The first discarded index; 0 discards all.
        from: u64,
    },
    /// A snapshot mark: a checkpoint covers the entries up to this index, which never decreases.
    Covered(u64),
}

/// A WAL's contents other than entries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    /// The metadata passed to [`Wal::create`].
    pub metadata: Bytes,
    /// The last hard state; zeros if there was none.
    pub hard_state: HardState,
    /// The last snapshot mark.
    pub snapshot: Option<SnapshotMark>,
    /// The index of the last entry, or of the snapshot mark if no entry follows it.
    pub last_index: u64,
    /// Bytes of an interrupted append that were removed; 0 after a clean end.
    pub torn_bytes: u64,
}

/// A log read into memory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Replay {
    /// The metadata passed to [`Wal::create`].
    pub metadata: Bytes,
    /// The last hard state; zeros if there was none.
    pub hard_state: HardState,
    /// The last snapshot mark.
    pub snapshot: Option<SnapshotMark>,
    /// The entries, without gaps. They may begin before the snapshot mark.
    pub entries: Vec<(Entry, Position)>,
}

#[cfg(test)]
mod tests;
