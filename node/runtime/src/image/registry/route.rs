//! The network from which an endpoint is dialled: the node's, or else that of a local node's host.
//!
//! The node's comes first, since a registry may run in the cluster, behind a Service or a port on the node's loopback.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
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
    /// The origins that stay with the node even then. On the host, such an address is another server's, or nobody's.
    reached_by_node: Mutex<HashSet<String>>,
}

impl Route {
    pub(super) fn new(client: Client, host: Option<Arc<HostThread>>) -> Self {
        Self {
            client,
            host: host.filter(|thread| !thread.host.disconnected_marker.exists()),
            prefers_host: AtomicBool::new(false),
            reached_by_node: Mutex::default(),
        }
    }

    pub(super) async fn send(&self, request: &Request) -> Result<Response, Failure> {
        let copy = || request.try_clone().expect("the body is in memory");
        let Some(host) = &self.host else {
            return self.client.execute(copy()).await.map_err(Failure::network);
        };
        let origin = request.url().origin().ascii_serialization();
        let is_of_node = self.reached_by_node.lock().contains(&origin);
        if is_of_node || !self.prefers_host.load(Ordering::Relaxed) {
            match self.client.execute(copy()).await {
                Err(error) if error.is_connect() && tls_error(&error).is_none() => {}
                result => {
                    self.reached_by_node.lock().insert(origin);
                    return result.map_err(Failure::network);
                }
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
