//! What a kind has of its own: one file per kind that needs more than the rules of all.

pub mod job;
pub mod pod;
pub mod service;
pub mod signing;
pub(crate) mod stateful_set;
