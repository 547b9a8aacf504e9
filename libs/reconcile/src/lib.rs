//! What all components that follow the API server share: controllers, scheduler, kubelet, proxy, DNS.
//!
//! Each of them is a [`Loop`]: it is handed a [`kube::Client`] and does not know what is behind it. All are
//! level-triggered: an event only names what to look at, the decision is made from the current state, and
//! what failed is looked at again after a growing pause. Nothing is asked for while nothing changes.
//!
//! [`run`] starts and restarts, [`queue`] and [`limiter`] order the work, [`informer`] follows changes,
//! [`discovery`] knows the kinds, [`call`] speaks to the server; [`election`] chooses among several;
//! [`process`] is for those that run alone. [`list_watch`] keeps informers in sync through restarts and lost
//! connections, [`client`] does the same for single requests, and [`decode`] and [`time`] cope with extreme values.

pub mod call;
pub mod client;
pub mod decode;
mod deprecated;
pub mod discovery;
pub mod election;
mod error;
pub mod events;
pub mod informer;
pub mod limiter;
pub mod list_watch;
#[cfg(test)]
mod mock;
pub mod pod_resources;
pub mod process;
pub mod queue;
pub mod run;
pub mod taints;
pub mod time;

pub use error::Error;
pub use failures::FailureLog;
pub use run::{Loop, supervise};
