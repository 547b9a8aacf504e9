//! The Kubernetes scheduler (`kube-scheduler`): filters and scores nodes, and binds each pod to the best one.
//!
//! ```text
//! source (informers) ─▶ state: snapshot, queue ─▶ cycle::decide (pure) ─▶ act: a binding, or why there is none
//!                                                  └─ no node? preempt::plan (pure) ─▶ act: delete the victims
//! ```
//!
//! [`plugin`] has the scheduling plugins, one file each; [`view`] has the scheduler's projections of API objects.
//! [`Scheduler`] is the control loop, and [`run`] the program with the `kube-scheduler` flags.
//!
//! The layers, from the top: `run`, `flags`; `scheduler`, `config`; `act`, `source`; `shared`, `state`; `preempt`, `cycle`;
//! `profile`, `plugin`; `snapshot`, `queue`, `cluster_event`, `events`, `metrics`; `dra`; `view`.

mod act;
mod cluster_event;
pub mod config;
pub mod cycle;
mod dra;
mod events;
#[cfg(test)]
mod fixture;
mod flags;
mod metrics;
pub mod plugin;
mod preempt;
pub mod profile;
mod queue;
pub mod run;
mod scheduler;
mod shared;
pub mod snapshot;
mod source;
pub mod state;
pub mod view;

pub use scheduler::Scheduler;
