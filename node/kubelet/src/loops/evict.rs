//! Node-pressure eviction.
//!
//! ```text
//! signals ─▶ monitor ─▶ manager: reclaim (containers, images, hooks) ─▶ usage ─▶ rank ─▶ evict one pod
//!    ▲                                                                                       │
//!    └─────────────────────────────── once it is cleaned up ◀────────────────────────────────┘
//! ```
//! The pods of [`oversized`] volumes are evicted before the hooks reclaim anything.
//!
//! Source of the rules: "Node-pressure Eviction" in Kubernetes' documentation.

mod containers;
mod images;
mod manager;
mod message;
mod monitor;
mod oversized;
mod rank;
mod signals;
mod usage;

use std::time::Duration;

pub(crate) use manager::run;

/// The interval between checks for node pressure.
const PERIOD: Duration = Duration::from_secs(10);
