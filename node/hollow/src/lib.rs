//! Nodes that run nothing: many of them in one process, for tests of size.
//!
//! To the API server they are as real as any: they register, renew their leases, say that their pods run and
//! let them go when they are deleted. One watch serves all of them, so that a thousand nodes cost hardly more
//! requests than their leases.

mod fleet;
mod node;
mod pod;
pub mod run;
