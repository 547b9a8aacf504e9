//! Watch: delivers MVCC events to watchers.
//!
//! ```text
//! apply ──publish──▶ hub ──deliver──▶ mailbox of each stream ──▶ stream ──▶ rpc, lock, election
//!                     ▲                                            │
//!                     └──────── caught up: join again ─────────────┤
//!                                 history: read from mvcc ◀────────┘ lagging
//! ```
//!
//! A watcher is either *synced*, and the hub delivers each event to it, or *lagging* (etcd's unsynced), and reads
//! history from the store until it has caught up. A mailbox is bounded, and a watcher whose events do not fit starts
//! lagging from there, so a slow client costs a cursor rather than a queue and never slows the apply loop. Mailboxes
//! share their events (`change`), which are encoded only once.

mod batch;
mod change;
mod hub;
mod mailbox;
mod ranges;
mod stream;

pub use hub::Hub;
pub use stream::{Spec, Stream, Update};

#[cfg(test)]
mod tests;
