//! Floating IP addresses: one machine on a link holds each, and another takes over when it fails (docs/adr/0037).
//!
//! ```text
//! plan ─▶ keeper ─▶ filter: only the claimed ports are open
//!            └────▶ speaker (a thread) ─▶ election, one per address (pure)
//!                      ├─▶ sockets: heartbeats, ARP and NDP
//!                      └─▶ host: the address on an interface, with a lifetime
//! ```
//! Nothing here knows Kubernetes or needs its API. No maintained crate implements such an election, and the four
//! fixed-size ARP and NDP messages do not warrant a packet library.

// Modules by layer, from the top.

pub mod keeper;
pub mod probe;

mod filter;
mod speaker;

mod election;
mod sockets;

mod heartbeat;
pub mod host;
pub mod neighbor;
pub mod plan;
pub mod pool;
