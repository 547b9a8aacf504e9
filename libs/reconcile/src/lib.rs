//! The controller runtime shared by all API server clients: controllers, scheduler, kubelet, kube-proxy and DNS.
//!
//! Each of them is a [`Controller`]: it is given a [`kube::Client`] and does not know what is behind it. All are
//! level-triggered: an event only names the key to reconcile, the decision is made from the current state, and a failed
//! key is requeued with backoff. No request is sent while nothing changes.
//!
//! [`run`] supervises controllers, [`queue`] and [`limiter`] are the work queue, [`informer`] caches and watches
//! objects, [`discovery`] maps kinds to resources, [`call`] sends requests, [`events`] records Events, [`election`] is
//! leader election, and [`process`] sets up standalone components. [`list_watch`] keeps informers in sync through
//! restarts and lost connections, [`client`] does the same for single requests, and [`decode`] and [`time`] cope with
//! extreme values. [`metrics`] defines Prometheus metrics.

pub mod call;
pub mod client;
pub mod decode;
mod deprecated;
pub mod discovery;
pub mod election;
mod error;
pub mod events;
pub mod informer;
mod key;
mod key_map;
pub mod limiter;
pub mod list_watch;
pub mod metrics;
#[cfg(test)]
mod mock;
pub mod node_affinity;
pub mod pod_resources;
pub mod process;
pub mod queue;
pub mod run;
pub mod taints;
pub mod time;

pub use error::Error;
pub use failures::FailureLog;
pub use key_map::KeyMap;
pub use run::{Controller, supervise};

#[allow(deprecated, reason = "alias of a released name")]
pub use crate::deprecated::in_run::*;
