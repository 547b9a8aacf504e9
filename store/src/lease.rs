//! Leases. [`Table`] is the replicated part, updated by the apply loop; [`Deadlines`] tracks expiry on the leader's
//! clock; [`Lessor`] handles renewals and proposes expiries and TTL checkpoints.

mod deadlines;
mod lessor;

pub use deadlines::{CheckpointRef, Deadlines, DueProposal, LeaseRef, Renewal};
pub(crate) use lessor::{Lessor, RenewError};

pub use crate::state::leases::{Error, Lease};
pub(crate) use crate::state::leases::{TTL_MAX, Table};

#[cfg(test)]
mod tests;
