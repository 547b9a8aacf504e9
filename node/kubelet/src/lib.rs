//! The kubelet: runs its node's pods through a CRI container runtime, and reports their status.
//!
//! ```text
//! source (API server) ─▶ workers, one per pod ─▶ plan (pure) ─▶ cri: the runtime ─▶ observed ─▶ status (pure)
//!                                                                     ▲
//!                              server: logs, exec, attach, port-forward, stats
//! ```
//!
//! Decisions are made by pure functions: [`plan`], [`status`], [`admit`], [`mod@env`], [`dns`],
//! [`hosts`], [`sandbox`], [`container`], [`volume::payload`]. The pod [`worker`](pod_workers::worker) fetches their
//! inputs and executes their results.

// Modules by layer, from the top. They have no cycles, and none imports from a layer above its own.
// Below the wiring, each layer keeps its private modules in one folder. Public modules stay at their released paths.

// The command and its wiring.
pub mod flags;
pub mod run;
mod serve;

// The node's loops and its HTTPS server.
mod loops;
pub mod offline_stop;
pub mod server;

// The pod workers.
mod pod_workers;

// The steps of a pod sync.
mod steps;
pub mod volume;

// The state that they share.
mod state;

// A pod's admission, CRI configs, actions and status.
pub mod admit;
pub mod container;
pub mod dns;
pub mod downward_api;
pub mod env;
pub mod hosts;
pub mod plan;
pub mod restart;
mod rules;
pub mod sandbox;
pub mod security;
pub mod status;

// Access to the runtime, the API server and the host.
pub mod action;
pub mod cri;
pub mod events;
mod host;
pub mod machine;
pub mod objects;
pub mod pressure;

// Basic types and utilities.
pub mod back_off;
mod base;
pub mod certificate_metrics;
pub mod observed;
pub mod pod;
pub mod pods;
pub mod references;
pub mod resources;
pub mod worker_state;

pub use base::config::Config;
pub use base::hooks::{HookError, Hooks, OversizedVolume};
pub use loops::clean::clear_own;
pub use pod_workers::workers::shutdown::Shutdown;
pub use serve::Error;
pub use state::image::docker_config;
pub use state::tokens::TokenRequest;
