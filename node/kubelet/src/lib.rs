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

pub mod action;
pub mod admit;
pub mod back_off;
mod blocking;
mod budget;
pub mod certificate_metrics;
mod cgroup;
mod clean;
mod cleanups;
mod config;
pub mod container;
mod credentials;
pub mod cri;
mod csi;
mod deprecated;
mod devices;
pub mod dns;
pub mod downward_api;
pub mod env;
pub mod events;
mod evict;
mod expand;
pub mod flags;
mod hardening;
mod hook;
mod hooks;
pub mod hosts;
mod image;
mod log_links;
pub mod machine;
mod metrics;
mod node;
pub mod objects;
pub mod observed;
pub mod plan;
mod pleg;
mod plugins;
pub mod pod;
mod pod_certificates;
mod pod_files;
pub mod pods;
pub mod pressure;
mod probe;
pub mod references;
mod resize;
pub mod resources;
pub mod restart;
mod retry;
mod rotate;
pub mod run;
pub mod sandbox;
pub mod security;
mod serve;
pub mod server;
pub mod settings;
mod shared;
mod static_pods;
pub mod status;
mod status_manager;
mod sysctls;
mod table;
pub mod thresholds;
mod tokens;
mod trust_bundles;
pub mod volume;
mod worker;
pub mod worker_state;
mod workers;

pub use clean::{clear, clear_own};
pub use config::Config;
pub use hooks::Hooks;
pub use image::docker_config;
pub use serve::{Error, serve, serve_with_hooks, serve_with_shutdown};
pub use settings::Settings;

#[allow(deprecated, reason = "alias of a released name")]
pub use crate::deprecated::in_root::*;
