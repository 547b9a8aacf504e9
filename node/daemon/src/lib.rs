//! Daemons: child processes that serve the sockets of DNS and the gateway, and outlive the server (docs/adr/0029).
//!
//! ```text
//! server: informers ─▶ Supervisor ── updates, bound sockets ──▶ Child ─▶ Service ◀── clients
//!                          ▲                                      │
//!                          └──── its sockets, log lines ──────────┘
//! ```
//! Each process listens on a Unix socket of its own, by which a later server finds it. The server trusts nothing that a
//! daemon sends: messages are small, a descriptor is identified by the kernel, and so is the process.

mod child;
mod directory;
mod link;
mod log;
mod message;
mod socket;
mod supervisor;

pub use child::{Child, Service};
pub use directory::Directory;
pub use socket::{Address, Socket, Sockets};
pub use supervisor::{Daemon, Supervisor};
