//! Live migration between two clusters that serve etcd's API. ADR 34 has the design.
//!
//! ```text
//! source ── snapshot ──▶ seed.db ── etcdutl snapshot restore ──▶ target, closed to clients
//!        ── watch ─────▶ spool ── one transaction per revision ─▶
//! ```
//!
//! Invariants: the source is fenced before the target opens; the phase is durable before its first effect; and the
//! target's own revision is the position of the replay.

// The clusters, the gateways and the directory.
mod cluster;
mod error;
mod gateways;
mod state;

// The steps.
mod access;
mod chain;
mod changes;
mod condense;
mod fence;
mod leases;
mod leftovers;
mod renew;
mod replay;
mod seed;
mod spool;
mod target;
mod v2;
mod verify;

// The commands.
mod control;
mod run;

pub(crate) use control::{abort, status, switch};
pub(crate) use error::Error;
pub(crate) use gateways::Gateways;
pub(crate) use leftovers::Accepted;
pub(crate) use run::{Migration, Options};
