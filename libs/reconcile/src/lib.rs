//! The controller runtime shared by all API server clients: controllers, scheduler, kubelet, kube-proxy and DNS.
//!
//! Each of them is a [`Controller`]: it is given a [`kube::Client`] and does not know what is behind it. All are
//! level-triggered: an event only names the key to reconcile, the decision is made from the current state, and a failed
//! key is requeued with backoff. No request is sent while nothing changes.
//!
//! The modules, from the top layer down:
//!
//! 1. [`process`] sets up standalone components, [`run`] supervises controllers, [`election`] is leader election,
//!    [`events`] records Events, and [`discovery`] maps kinds to resources.
//! 2. [`informer`] caches and watches objects; [`queue`] and [`limiter`] are the work queue.
//! 3. [`list_watch`] keeps informers in sync through restarts and lost connections, and [`call`] sends single requests.
//! 4. [`client`] connects, [`decode`] and [`time`] cope with extreme values, and [`metrics`] defines Prometheus metrics.
//!    [`node_affinity`], [`pod_resources`] and [`taints`] evaluate typed objects, and `config_file` reads YAML.

pub mod call;
pub mod client;
pub mod config_file;
pub mod decode;
pub mod discovery;
pub mod election;
mod error;
pub mod events;
pub mod heartbeat;
pub mod informer;
mod key;
mod key_map;
pub mod labels;
pub mod limiter;
pub mod list_watch;
pub mod metrics;
#[cfg(test)]
mod mock;
pub mod node_affinity;
pub mod pod_resources;
pub mod process;
pub mod queue;
mod resource;
pub mod run;
pub mod shared_watches;
pub mod taints;
pub mod time;

pub use error::Error;
pub use failures::Backoff;
pub use failures::FailureLog;
pub use key_map::KeyMap;
pub use run::{Controller, supervise};
