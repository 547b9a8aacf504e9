//! Leases: [`Table`] is the replicated part, carried out by apply; [`Deadlines`] is what the
//! leader alone reckons with, on its own clock; [`Lessor`] proposes what falls due.

mod deadlines;
mod lessor;
mod table;

pub use deadlines::{Deadlines, Due, Noted, Renewal, Which};
pub use lessor::{Lessor, RenewError};
pub use table::{Error, Lease, TTL_MAX, Table};

#[allow(deprecated, reason = "alias of a released name")]
pub use crate::deprecated::in_lease::*;

#[cfg(test)]
mod tests;
