//! The kubelet: runs the pods of its node through a container runtime, and tells how they are.
//!
//! ```text
//! source (API server) ─▶ workers, one per pod ─▶ plan (pure) ─▶ cri: the runtime ─▶ observed ─▶ status (pure)
//!                                                                     ▲
//!                              server: logs, exec, attach, port-forward, stats
//! ```
//!
//! What is decided is decided by functions of values: [`plan`], [`status`], [`admit`], [`mod@env`], [`dns`],
//! [`hosts`], [`sandbox`], [`container`], [`volume::payload`]. What they need is fetched before, and what
//! they say is done after, by [`worker`].

pub mod action;
pub mod admit;
pub mod back_off;
mod cgroup;
mod changes;
mod clean;
pub mod container;
pub mod cri;
mod deprecated;
pub mod dns;
pub mod env;
pub mod events;
mod evict;
mod expand;
pub mod fields;
pub mod flags;
mod hook;
pub mod hosts;
mod image;
pub mod machine;
pub mod memory;
mod node;
pub mod objects;
pub mod observed;
pub mod plan;
pub mod pod;
pub mod pods;
pub mod pressure;
mod probe;
pub mod references;
mod report;
pub mod resources;
pub mod restart;
mod rotate;
pub mod run;
pub mod sandbox;
pub mod security;
mod serve;
pub mod server;
pub mod settings;
mod shared;
mod statics;
pub mod status;
mod table;
pub mod thresholds;
mod tokens;
pub mod volume;
mod worker;
mod workers;

pub use clean::{clear, clear_own};
pub use serve::{Error, serve};
pub use settings::Settings;
