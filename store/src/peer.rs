//! Peer transport (etcd's rafthttp): carries Raft messages, snapshots and a few RPCs between members.
//!
//! ```text
//!  raft ── Outbox ──▶ peers ─▶ link ─┬─ queue ─▶ lane ══ control ══╗
//!                                    ├─ queue ─▶ lane ══ append ═══╣ one connection each
//!                                    └─ queue ─▶ lane ══ bulk ═════╣
//!                                                 snapshot ════════╝
//!  raft ◀── Local ─── service ◀─ listeners of --listen-peer-urls
//! ```
//!
//! - Each member opens its own streams to every peer ([`lane`]); Raft responses arrive on the streams that the peer
//!   opens. A peer that cannot be dialled supplies the connections for them ([`connect`], [`callback`]).
//! - A connection is alive while any bytes arrive on it, however slowly ([`notices`]).
//! - Everything queued for a peer is sent as one message, one frame and one write ([`queue`]). Messages are opaque
//!   [`bytes::Bytes`], inspected only to separate log entries from the rest ([`kind`]), which never waits behind them.
//! - The log entry streams in both directions have a dedicated thread, on which a follower may write them to its WAL
//!   (docs/adr/0019).
//! - Nothing here blocks Raft: queues are bounded, and messages that do not fit are dropped and reported.
//! - A snapshot has its own connection and a thread at each end ([`snapshot`]); unary RPCs use the control connection.
//! - The caller's identity is checked before anything is read ([`greeting`]).
//!
//! The protocol is defined in `proto/proto/pintle/peer.proto`.

mod callback;
mod connect;
mod dial;
mod greeting;
mod kind;
mod lane;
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

pub use dial::{Caller, Client, DialError, Dialer};
pub use greeting::{Refusal, brings_entries};
pub use local::{Frames, Local};
pub use peers::{Peers, Settings};
pub use remote_cluster::{AskError, members};

#[cfg(test)]
mod tests;
