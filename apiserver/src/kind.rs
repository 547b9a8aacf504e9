//! Kind-specific strategies: one module for each kind that needs more than the generic create and update logic.

pub mod job;
pub mod pod;
pub mod service;
pub mod signing;
pub(crate) mod stateful_set;
