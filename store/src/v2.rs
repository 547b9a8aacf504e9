//! The etcd v2 store: a tree of files and directories with its own index, replicated through the same Raft log as v3.
//!
//! ```text
//! Request (in the log) ─► Store::execute ───► Tree      current nodes
//!                                          ├► History   the last 1,000 events, for watchers from the past
//!                                          └► Watchers  registered watches
//! ```
//!
//! Behaviour, error codes and texts are those of etcd 3.4 with `--enable-v2` (`etcdserver/api/v2store`), which current
//! etcd releases lack. As in etcd, the clients' `/` is `/1` in the tree, and auth data is under `/2`.
//!
//! Nothing here reads a clock: each request carries its timestamp, and keys expire when the leader proposes it. Paths
//! are absolute and normalized ([`path::clean`]).

mod error;
mod event;
mod history;
pub mod path;
mod persisted;
mod request;
mod stats;
mod store;
mod tree;
mod watchers;

pub use error::{Code, Error};
pub use event::Event;
pub(crate) use event::{Action, NodeExtern};
pub use persisted::Persisted;
pub(crate) use request::Method;
pub use request::Request;
pub(crate) use stats::Stats;
pub use store::Store;
pub use watchers::Watching;

/// The directory of clients' keys.
pub(crate) const KEYS: &str = "/1";
/// The directory of users, roles and the flag that enables authentication.
pub(crate) const PERMISSIONS: &str = "/2";

#[cfg(test)]
mod tests;
