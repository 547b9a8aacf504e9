//! Basic types and utilities, which every layer may use.

pub(crate) mod blocking;
pub(crate) mod budget;
pub(crate) mod capacity;
pub(crate) mod cleanups;
pub(crate) mod config;
pub(crate) mod credential_providers;
pub(crate) mod expand;
pub(crate) mod hooks;
pub(crate) mod metrics;
pub(crate) mod retry;
pub(crate) mod sysctls;
pub(crate) mod thresholds;
