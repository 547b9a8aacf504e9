//! The kubelet: runs its node's pods through a CRI container runtime, and reports their status.
//!
//! ```text
//! source (API server) ─▶ workers, one per pod ─▶ plan (pure) ─▶ cri: the runtime ─▶ observed ─▶ status (pure)
//!                                                                     ▲
//!                              server: logs, exec, attach, port-forward, stats
//! ```
//!
//! Decisions are made by the functions in [`rules`], above all [`rules::plan`] and [`rules::status`]. The pod
//! [`worker`](pod_workers::worker) fetches their inputs and executes their results.

// Modules by layer, from the top. They have no cycles, and none imports from a layer above its own.

// The command and its wiring.
mod flags;
pub mod run;
mod serve;

// The node's loops and its HTTPS server.
mod loops;
pub mod server;

// The pod workers.
mod pod_workers;

// The steps of a pod sync.
mod steps;

// The state that they share.
mod state;

// A pod's admission, CRI configs, actions and status.
mod rules;

// Access to the runtime, the API server and the host.
mod host;

// The configuration, basic types and utilities.
mod base;

#[cfg(test)]
mod pod_fields;

pub use base::config::Config;
pub use base::hooks::{HookError, Hooks, OversizedVolume};
pub use base::{certificate_metrics, pod, pods, references};
pub use host::cri;
pub use loops::clean::clear_own;
pub use loops::offline_stop;
pub use pod_workers::workers::shutdown::Shutdown;
pub use rules::{dns, sandbox};
pub use serve::Error;
pub use state::image::docker_config;
pub use state::tokens::TokenRequest;
pub use steps::volume;
