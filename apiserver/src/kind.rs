//! Kind-specific strategies: one module for each kind that needs more than the generic create and update logic.

pub mod csr;
pub mod job;
pub mod pod;
pub mod service;
pub(crate) mod stateful_set;

#[allow(deprecated, reason = "alias of a released name")]
pub use crate::deprecated::in_kind::*;
