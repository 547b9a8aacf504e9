//! The kubelet: runs its node's pods through a CRI container runtime, and reports their status.
//!
//! ```text
//! source (API server) ─▶ workers, one per pod ─▶ plan (pure) ─▶ cri: the runtime ─▶ observed ─▶ status (pure)
//!                                                                     ▲
//!                              server: logs, exec, attach, port-forward, stats
//! ```
//!
//! Decisions are made by pure functions: [`plan`], [`status`], [`admit`], [`mod@env`], [`dns`],
//! [`hosts`], [`sandbox`], [`container`], [`volume::payload`]. The pod [`worker`] fetches their
//! inputs and executes their results.

// Modules by layer, from the top. They have no cycles, and none imports from a layer above its own.

// The command and its wiring.
mod deprecated;
pub mod flags;
pub mod run;
mod serve;

// The node's loops and its HTTPS server.
mod clean;
mod credentials;
mod evict;
mod node;
#[doc(hidden)]
pub mod offline_stop;
mod pleg;
mod plugins;
mod pod_resources;
mod rotate;
pub mod server;
mod static_pods;
mod status_manager;

// The pod workers.
mod storage_limits;
mod worker;
mod workers;

// The steps of a pod sync.
mod csi;
mod hook;
mod pod_certificates;
mod probe;
mod runtime_features;
pub mod volume;

// The state that they share.
mod config;
mod csi_state;
mod devices;
mod dra;
mod image;
mod log_links;
mod pod_files;
mod shared;
mod table;
mod tokens;

// A pod's admission, CRI configs, actions and status.
pub mod admit;
pub mod container;
pub mod dns;
pub mod downward_api;
pub mod env;
mod evicted;
pub mod hosts;
pub mod plan;
mod resize;
pub mod restart;
pub mod sandbox;
pub mod security;
pub mod status;
mod sysctls;
mod trust_bundles;

// Access to the runtime, the API server and the host.
pub mod action;
mod capacity;
mod cgroup;
pub mod cri;
pub mod events;
mod fs_group;
pub mod machine;
pub mod objects;
mod plugin_socket;
mod pod_dir;
pub mod pressure;

// Basic types and utilities.
pub mod back_off;
mod blocking;
mod budget;
pub mod certificate_metrics;
mod cleanups;
mod expand;
mod hooks;
mod metrics;
pub mod observed;
pub mod pod;
pub mod pods;
pub mod references;
pub mod resources;
mod retry;
pub mod settings;
pub mod thresholds;
pub mod worker_state;

pub use clean::{clear, clear_own};
pub use config::Config;
pub use hooks::Hooks;
#[doc(hidden)]
pub use hooks::OversizedVolume;
pub use image::docker_config;
pub use serve::{Error, serve, serve_with_hooks, serve_with_shutdown};
pub use settings::Settings;
#[doc(hidden)]
pub use tokens::TokenRequest;

#[allow(deprecated, reason = "alias of a released name")]
pub use crate::deprecated::in_root::*;
