//! The configuration, basic types and utilities, which every layer may use.

pub(crate) mod back_off;
pub(crate) mod blocking;
pub(crate) mod budget;
pub(crate) mod capacity;
pub mod certificate_metrics;
pub(crate) mod cleanups;
pub(crate) mod config;
pub(crate) mod credential_providers;
pub(crate) mod expand;
pub(crate) mod hooks;
pub(crate) mod metrics;
pub(crate) mod observed;
pub mod pod;
pub mod pods;
pub mod references;
pub(crate) mod resources;
pub(crate) mod retry;
pub(crate) mod sysctls;
pub(crate) mod thresholds;
pub(crate) mod worker_state;
