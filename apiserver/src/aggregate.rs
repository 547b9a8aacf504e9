//! The aggregation layer: extension API servers registered by APIServices, and in-process components that serve a
//! group version of their own.
//!
//! ```text
//! APIServices (cache) ─▶ controller ─┬─▶ autoregister: one APIService per locally served group version
//!                                    ├─▶ probe: availability and discovery ─▶ status
//!                                    └─▶ served: one route per group version
//! ```
//!
//! Requests follow those routes in `extension_api`. `autoregister` and `trust::combined` are pure.
//!
//! Source of the rules: Kubernetes, `k8s.io/kube-aggregator`.

mod autoregister;
mod controller;
mod probe;
mod trust;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use tokio::sync::watch;

pub use trust::Trust;

pub(crate) use crate::extension_api::{Aggregation, Backend};
use crate::extension_api::{GROUP, available, registration, remote};
pub use crate::extension_api::{Inner, ReadRequest, Remote, Route};
use crate::server::{Gvr, Server};

/// The storage key prefix of APIServices.
const STORAGE_PREFIX: &str = "apiregistration.k8s.io/apiservices";
/// The resource of APIServices.
const APISERVICES: Gvr<'_> = Gvr::new(GROUP, "v1", "apiservices");

/// Runs the APIService controller and publishes the `extension-apiserver-authentication` ConfigMap, until `stop`
/// becomes true.
pub async fn run(server: Arc<Server>, trust: Trust, mut stop: watch::Receiver<bool>) {
    let both = async {
        tokio::join!(
            controller::run_controller(&server),
            trust::keep(&server, &trust)
        )
    };
    tokio::select! {
        _ = both => {}
        _ = stop.wait_for(|stopped| *stopped) => {}
    }
}
