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
mod urgency;
mod wire;

pub use kind::Kind;
pub use mirrors::Mirrors;
pub use publisher::Publisher;
pub use replica::Mode;
pub use subscription::{Progress, Refused, follow};
pub use wire::PATH;
