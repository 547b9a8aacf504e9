//! The scheduler: filters and ranks nodes, and binds pods to the best.
//!
//! ```text
//! source (API server) ─▶ state: snapshot, queue ─▶ cycle::decide (pure) ─▶ act: a binding, or why there is none
//!                                                   └─ nowhere? preempt::plan (pure) ─▶ act: others have to go
//! ```
//!
//! What decides is in [`plugin`], one file for each rule; [`view`] is what is known of objects. [`Scheduler`] is
//! the loop, [`run`] a process with upstream's flags.

mod act;
pub mod config;
pub mod cycle;
mod deprecated;
mod events;
#[cfg(test)]
mod fixture;
mod flags;
pub mod news;
pub mod plugin;
pub mod preempt;
pub mod profile;
pub mod queue;
pub mod run;
mod scheduler;
mod shared;
pub mod snapshot;
mod source;
pub mod state;
pub mod view;

pub use scheduler::Scheduler;
