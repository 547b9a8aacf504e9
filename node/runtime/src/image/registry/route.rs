//! The network from which an endpoint is dialled: the node's, or else that of a local node's host.
//!
//! The node's comes first, since a registry may run in the cluster, behind a Service or a port on the node's loopback.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use reqwest::{Client, Request, Response};

use super::retry::{Failure, tls_error};
use crate::image::local_host::HostThread;

/// Sends the requests of one pull to one endpoint.
pub(super) struct Route {
    /// It follows no redirect by itself.
    pub(super) client: Client,
    host: Option<Arc<HostThread>>,
    /// Set once the host has reached what the node could not, so that a pull waits for one timeout only.
    prefers_host: AtomicBool,
}

impl Route {
    pub(super) fn new(client: Client, host: Option<Arc<HostThread>>) -> Self {
        Self {
            client,
            host: host.filter(|thread| !thread.host.disconnected_marker.exists()),
            prefers_host: AtomicBool::new(false),
        }
    }

    pub(super) async fn send(&self, request: &Request) -> Result<Response, Failure> {
        let copy = || request.try_clone().expect("the body is in memory");
        let Some(host) = &self.host else {
            return self.client.execute(copy()).await.map_err(Failure::network);
        };
        if !self.prefers_host.load(Ordering::Relaxed) {
            match self.client.execute(copy()).await {
                Err(error) if error.is_connect() && tls_error(&error).is_none() => {}
                result => return result.map_err(Failure::network),
            }
        }
        let client = self.client.clone();
        let request = copy();
        let response = host
            .run(async move { client.execute(request).await })
            .await?;
        self.prefers_host.store(response.is_ok(), Ordering::Relaxed);
        response.map_err(Failure::network)
    }
}
