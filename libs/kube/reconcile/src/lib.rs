//! The controller runtime shared by all API server clients: controllers, scheduler, kubelet, kube-proxy and DNS.
//!
//! Each of them is a [`Controller`]: it is given a [`kube::Client`] and does not know what is behind it. All are
//! level-triggered: an event only names the key to reconcile, the decision is made from the current state, and a failed
//! key is requeued with backoff. No request is sent while nothing changes.

// Modules by layer, from the top.

// Standalone components, supervision, leader election, Events and discovery.
pub mod discovery;
pub mod election;
pub mod events;
pub mod process;
pub mod run;

// Caches of watched objects, and the work queue.
pub mod informer;
mod limiter;
pub mod queue;
pub mod shared_watches;

// Watches that survive restarts and lost connections, and single requests.
pub mod call;
pub mod list_watch;

// The connection, and the decoding of responses and files.
pub mod client;
pub mod config_file;
pub mod decode;
#[cfg(test)]
mod mock;

// Basic types, and rules on typed objects.
mod error;
pub mod heartbeat;
mod key;
mod key_map;
pub mod labels;
pub mod metrics;
pub mod node_affinity;
pub mod pod_resources;
mod resource;
pub mod taints;
pub mod time;

pub use error::Error;
pub use faults::Backoff;
pub use faults::FailureLog;
pub use key_map::KeyMap;
pub use run::{Controller, supervise};
