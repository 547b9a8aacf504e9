//! Hollow nodes, as in Kubemark: many simulated nodes in one process, for scale tests.
//!
//! Each has the connection and the watches of a joined node. It registers, renews its Lease, reports its pods as
//! running in one status update, and removes them when they are deleted. It requests no tokens and records no Events.
//!
//! The layers, from the top: [`run`]; `fleet`; `heartbeat` and `watches`; `clients` and `pod`; `node`; `flags`.

mod clients;
mod flags;
mod fleet;
mod heartbeat;
mod node;
mod pod;
pub mod run;
mod watches;
