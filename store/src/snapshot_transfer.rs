//! Raft snapshot transfer: a follower that is too far behind the log receives all MVCC records, in revision order, from
//! a consistent view of another member's state. Backups are in [`crate::snapshot`].
//!
//! ```text
//! sender (leader)                                        receiver
//! hello: cluster, raft's message            ---->
//!                                           <----        position: last revision received
//! view: index, revision, compact revision   ---->
//! live ...: live revisions up to position   ---->        removes the others
//! piece ...: records after it               ---->        writes them
//!     (if the view is released: view, live, piece ... once more, from there)
//! end: the other state, count, hash         ---->        verifies, flushes, publishes
//!                                           <----        verdict
//! ```
//!
//! **Resumable.** Committed records are immutable and ordered by revision, so received records stay useful with any
//! later view from any sender. Records compacted in between are identified by a *live list*, the revisions that are
//! still live (`mvcc/pieces.rs` explains why). The list is skipped if both views have the same compact revision and the
//! first had finished compacting. Each view must be at least as new as the previous one.
//!
//! **Bounded.** An open view blocks the sender's checkpoints, so its WAL grows meanwhile. After
//! [`Options::view_bytes_max`] of growth the view is released, a checkpoint runs, and the transfer continues from a new
//! view on the same stream. If the log has advanced far by the end, the difference is sent from another view, so that
//! little is left to replicate through the log. Both sides hold only the frames in flight in memory: the channels are
//! bounded, and each frame is one checkpoint chunk or a single larger record.
//!
//! **Verified.** Each frame has a checksum and a sequence number, and each chunk keeps its on-disk checksums. The end
//! frame has the record count and a hash over the whole transfer, across all the streams that carried it.
//!
//! ```text
//! frame:  | crc32c of the rest, 4 LE | protobuf: number within the stream and direction, one of the above |
//! piece:  the two entries of a chunk, as drawn in mvcc/chunk.rs; a live list as in mvcc/pieces.rs
//! hash:   SHA-256 over | hash so far | 3 | length of the headers, 8 LE | the two CRCs |  for a piece
//!                      | hash so far | 2 | main, 8 LE | sub, 8 LE | present |           for a live list
//! ```
//!
//! [`outgoing`] and [`incoming`] are the two ends as state machines without clock, threads or network. [`send()`] and
//! [`receive()`] drive them over channels of frames, which a transport must deliver in order but need not parse. A
//! [`Staging`] stores the received state: [`DiskStaging`] on disk, `MemoryStaging` in tests.

mod background;
mod checksum;
mod disk;
mod error;
mod frame;
mod inbox;
#[cfg(test)]
mod memory;
mod options;
mod receive;
mod send;
mod staging;
mod view;

pub(crate) mod incoming;
pub(crate) mod outgoing;

pub use disk::DiskStaging;
pub(crate) use disk::is_checkpoint_name;
pub(crate) use disk::{current, remove_others};
pub use error::Error;
pub use inbox::Inbox;
pub use incoming::Received;
pub use options::Options;
pub use outgoing::Greeting;
pub(crate) use outgoing::Sent;
pub use receive::receive;
pub use send::send;
pub(crate) use staging::Staging;
pub(crate) use view::View;
pub use view::ViewSource;

#[cfg(test)]
mod tests;
