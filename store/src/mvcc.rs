//! Multi-version (MVCC) key-value store: keeps every version of every key until compaction removes it.
//!
//! Each write transaction creates one revision, and a read names the revision that it wants to see. The Raft log is the
//! source of truth, so this module holds only what can be rebuilt from the last checkpoint and the log entries after
//! it:
//!
//! ```text
//!             +--------------------------------------------------+
//!   reads ->  | tree: key -> versions (32 bytes each), counted   |  always in memory
//!             +-----------+--------------------------------------+
//!                         | revision
//!             +-----------v-----------+   +----------------------+
//!             | recents: records since|   | chunks in the backend|
//!             | the last checkpoint   |   | (runs of records)    |
//!             +-----------------------+   +----------------------+
//! ```
//!
//! Invariants, asserted where they could break:
//!
//! - revisions strictly increase, and a transaction that writes nothing makes none;
//! - every version in the tree has exactly one record, in the recents or in a chunk, for its key;
//! - a checkpoint never goes back;
//! - a compacted revision is never read again.
//!
//! The store does no locking: keep it behind a `RwLock`; reads take `&self`.

mod checkpoint;
mod chunk;
mod chunks;
mod compact;
mod entry;
mod error;
mod events;
mod footprint;
mod hash;
mod load;
mod long_range;
mod manifest;
mod packed;
mod piece_import;
mod pieces;
mod pins;
mod range;
mod recent;
mod reclaim;
mod restore;
mod revision;
pub(crate) mod salvage;
mod scrub;
mod state;
mod transfer;
mod tree;
mod txn;
mod values;
mod varint;

pub(crate) use self::checkpoint::CheckpointDone;
pub use self::checkpoint::CheckpointJob;
pub(crate) use self::chunk::Header;
pub use self::error::Error;
pub(crate) use self::footprint::Footprint;
pub use self::hash::HashKv;
pub(crate) use self::hash::{Begun, HashJob, HashPlan, Planned};
pub(crate) use self::long_range::LongRange;
pub(crate) use self::piece_import::{PieceImportError, PieceImporter};
pub(crate) use self::pieces::{LiveRevisions, Piece, Pieces};
pub use self::range::RangeQuery;
pub(crate) use self::range::RangeResult;
pub use self::recent::{LogRef, ValueCursor, ValueSource};
pub(crate) use self::reclaim::Rewrite;
pub use self::revision::Revision;
pub use self::state::{Options, Store};
pub(crate) use self::transfer::ExportJob;
pub use self::transfer::Import;
pub(crate) use self::txn::omitted;
pub use self::txn::{Committed, PutOptions, WriteTxn};
pub(crate) use self::values::Unread;

#[cfg(test)]
mod tests;
