//! What a component does about failures.
//!
//! - [`catch`] and its like limit a panic to one request, queue item or pod sync.
//! - [`FailureLog`] keeps a loop that fails visible, without flooding the log.
//! - [`Backoff`] and [`TokenBucket`] space out its retries.

mod backoff;
mod containment;
mod log;
mod token_bucket;

pub use backoff::Backoff;
pub use containment::{
    Unit, as_error, blocking, catch, catch_async, detached, fatal, fatal_async, install_hook,
    is_contained, restart,
};
pub use log::FailureLog;
pub use token_bucket::TokenBucket;
