//! The pace of nodes' heartbeats, which is halved in a large cluster.
//!
//! ```text
//! API server ── header ──▶ node ── the Lease's duration ──▶ node lifecycle controller
//! ```
//!
//! A node renews its Lease four times in the Lease's duration. The controller gives a node with the longer Lease a longer
//! grace period, so that it has as much time for retries as any other.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use http::{Method, Request};
use kube::Client;
use kube::client::Body;

/// Kubernetes' default.
pub const LEASE_DURATION: Duration = Duration::from_secs(40);
const LONG_LEASE_DURATION: Duration = Duration::from_secs(80);
/// In the response to a renewal. Only a server that runs Pintle's controller sends it.
const LARGE_CLUSTER: &str = "pintle-large-cluster";

/// What the server has said at a node's last renewal.
#[derive(Clone, Debug, Default)]
pub struct Pace(Arc<AtomicBool>);

impl Pace {
    /// Returns the client with which to renew the Lease.
    #[must_use]
    pub fn observe(&self, client: &Client) -> Client {
        let (client, is_large) = (client.clone(), self.0.clone());
        let service = tower::service_fn(move |request: Request<Body>| {
            let (client, is_large) = (client.clone(), is_large.clone());
            async move {
                let is_renewal = request.method() == Method::PUT;
                let response = client.send(request).await?;
                if is_renewal && response.status().is_success() {
                    let has_header = response.headers().contains_key(LARGE_CLUSTER);
                    is_large.store(has_header, Ordering::Relaxed);
                }
                Ok::<_, kube::Error>(response)
            }
        });
        Client::new(service, "default")
    }

    /// The duration of the next Lease. One that the user has chosen is kept.
    #[must_use]
    pub fn lease_duration(&self, configured: Duration) -> Duration {
        if configured == LEASE_DURATION && self.0.load(Ordering::Relaxed) {
            return LONG_LEASE_DURATION;
        }
        configured
    }
}

/// What is added to the grace period of a node whose Lease has this duration.
#[must_use]
pub fn extra_grace(lease_duration: Duration) -> Duration {
    if lease_duration == LONG_LEASE_DURATION {
        return (LONG_LEASE_DURATION - LEASE_DURATION) / 4;
    }
    Duration::ZERO
}
