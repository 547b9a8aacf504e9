//! Peer transport (etcd's rafthttp): carries Raft messages, snapshots and a few RPCs between members.
//!
//! ```text
//!  raft ── Outbox ──▶ peers ─▶ link ─┬─ queue ─▶ writer ═ control ═╗
//!                                    ├─ queue ─▶ writer ═ append ══╣ one connection each
//!                                    └─ queue ─▶ writer ═ bulk ════╣
//!                                                 snapshot ════════╝
//!  raft ◀── Local ─── service ◀─ listeners of --listen-peer-urls
//! ```
//!
//! - Each member opens its own streams to every peer ([`stream_writer`]); Raft responses arrive on the streams that the peer
//!   opens. A peer that cannot be dialled supplies the connections for them ([`connect`], [`callback`]).
//! - A connection is alive while any bytes arrive on it, however slowly ([`notices`]).
//! - Everything queued for a peer is sent as one message, one frame and one write ([`queue`]). Messages are opaque
//!   [`bytes::Bytes`], inspected only to separate log entries from the rest ([`kind`]), which never waits behind them.
//! - The log entry streams in both directions have a dedicated thread, on which a follower may write them to its WAL
//!   (docs/adr/0019).
//! - The listeners and the control streams have another thread. Whatever may wait for the state lock leaves it.
//! - Nothing here blocks Raft: queues are bounded, and messages that do not fit are dropped and reported.
//! - A snapshot has its own connection and a thread at each end ([`snapshot`]); unary RPCs use the control connection.
//! - The caller's identity is checked before anything is read ([`handshake`]).
//!
//! The protocol is defined in `proto/proto/pintle/peer.proto`.

mod callback;
mod connect;
mod dial;
mod handshake;
mod kind;
mod link;
mod local;
mod notices;
mod peers;
mod queue;
mod remote_cluster;
mod renew;
pub(crate) mod server;
mod service;
mod snapshot;
mod status;
mod stream_writer;

pub use dial::{Caller, Client, Dialer};
pub(crate) use handshake::brings_entries;
pub(crate) use local::Frames;
pub use local::Local;
pub use peers::{Peers, Settings};
pub(crate) use remote_cluster::RemoteClusterError;
pub use remote_cluster::members;

#[cfg(test)]
mod tests;
