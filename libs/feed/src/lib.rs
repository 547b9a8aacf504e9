//! The node feed: one stream of changes to Services, EndpointSlices, Namespaces and Nodes, the same for all nodes.
//!
//! ```text
//! server: watches ─▶ projection ─▶ journal ─▶ publisher
//!                                                │ wire: shards to catch up, then batches of deltas
//! node:   roles ◀─ mirrors ◀─ replica ◀─ subscription
//! ```
//! A node's position consists of digests of what it has, so it is valid on any server and after a restore.
//! `docs/contribute/node-feed.md` describes the behaviour. This crate is internal to Pintle; only its wire format is stable.

mod journal;
mod kind;
mod mirrors;
mod position;
mod projection;
mod publisher;
mod replica;
mod subscription;
#[cfg(test)]
mod tests;
mod wire;

#[doc(hidden)]
pub use kind::Kind;
#[doc(hidden)]
pub use mirrors::Mirrors;
#[doc(hidden)]
pub use position::InvalidPosition;
#[doc(hidden)]
pub use publisher::Publisher;
#[doc(hidden)]
pub use replica::Mode;
#[doc(hidden)]
pub use subscription::{Progress, Refused, follow};
#[doc(hidden)]
pub use wire::PATH;
