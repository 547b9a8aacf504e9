//! Eviction: of pods that exceed their own storage limits, and under node pressure.
//!
//! ```text
//! signals ─▶ monitor ─▶ manager: reclaim (containers, images, hooks) ─▶ usage ─▶ rank ─▶ evict one pod
//!    ▲                                                                                       │
//!    └─────────────────────────────── once it is cleaned up ◀────────────────────────────────┘
//! ```
//!
//! Source of the rules: "Node-pressure Eviction" in Kubernetes' documentation.

mod containers;
pub(crate) mod disk_usage;
mod disruption;
mod images;
mod manager;
mod message;
mod monitor;
mod rank;
mod signals;
mod storage;
mod usage;

use std::time::Duration;

pub(crate) use disruption::{DISRUPTION_REASON, mark_disruption};
pub(crate) use manager::follow;
pub(crate) use rank::is_critical;
pub(crate) use storage::enforce as enforce_storage_limits;

/// The reason in the status and the Event of an evicted pod.
pub(crate) const REASON: &str = "Evicted";
/// The grace period of an evicted pod, in seconds, unless the threshold is soft.
const GRACE: i64 = 1;
/// How the message of an eviction under node pressure begins.
const NODE_LOW: &str = "The node was low on resource";
/// The interval between checks for node pressure.
const PERIOD: Duration = Duration::from_secs(10);
