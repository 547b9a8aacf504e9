//! Hollow nodes, as in Kubemark: many simulated nodes in one process, for scale tests.
//!
//! To the API server they look real: they register, renew their Leases, report their pods as running and remove them
//! when they are deleted. They share one watch, so a thousand nodes cost few requests beyond their Lease renewals.

mod fleet;
mod node;
mod pod;
pub mod run;
