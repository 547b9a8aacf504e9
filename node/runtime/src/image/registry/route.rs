//! The network from which an endpoint is dialled: the node's, or else that of a local node's host.
//!
//! The node's comes first, since a registry may run in the cluster, behind a Service or a port on the node's loopback.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use hyper_util::client::proxy::matcher::Matcher;
use parking_lot::Mutex;
use reqwest::{Client, ClientBuilder, Request, Response, Url};

use super::loopback;
use super::retry::{Failure, display_url, tls_error};
use crate::image::Error;
use crate::image::local_host::HostThread;

/// Sends the requests of one pull to one endpoint.
pub(super) struct Route {
    /// It follows no redirect by itself.
    pub(super) client: Client,
    /// `None` for one of a descriptor's `urls`.
    endpoint: Option<Url>,
    host: Option<Host>,
    /// Set once the host has reached what the node could not, so that a pull waits for one timeout only.
    prefers_host: AtomicBool,
    /// The origins that stay with the node even then. On the host, such an address is another server's, or nobody's.
    reached_by_node: Mutex<HashSet<String>>,
}

struct Host {
    thread: Arc<HostThread>,
    /// It resolves no name to loopback, and shares no connection with the other client.
    guarded: Client,
}

impl Route {
    pub(super) fn new(
        builder: impl Fn() -> ClientBuilder,
        endpoint: Option<Url>,
        host: Option<Arc<HostThread>>,
    ) -> reqwest::Result<Self> {
        let host = match host {
            Some(thread) if !thread.host.disconnected_marker.exists() => Some(Host {
                thread,
                guarded: builder()
                    .no_proxy()
                    .dns_resolver(loopback::Resolver)
                    .build()?,
            }),
            _ => None,
        };
        Ok(Self {
            client: builder().build()?,
            endpoint,
            host,
            prefers_host: AtomicBool::new(false),
            reached_by_node: Mutex::default(),
        })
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
        let client = self.client_on_host(host, request.url())?;
        let request = copy();
        let response = host
            .thread
            .run(async move { client.execute(request).await })
            .await?;
        self.prefers_host.store(response.is_ok(), Ordering::Relaxed);
        response.map_err(Failure::network)
    }

    fn client_on_host(&self, host: &Host, url: &Url) -> Result<Client, Error> {
        if self.allows_loopback(url) {
            return Ok(self.client.clone());
        }
        if loopback::is_named_by(url) {
            let refused = loopback::Refused(display_url(url));
            return Err(Error::Registry(refused.to_string()));
        }
        // A proxy may be on loopback, and resolves the name itself.
        let target = url.as_str().parse::<http::Uri>();
        if target.is_ok_and(|target| Matcher::from_env().intercept(&target).is_some()) {
            return Ok(self.client.clone());
        }
        Ok(host.guarded.clone())
    }

    /// The endpoint itself may be on the host's loopback. If it is, so may its token service and its storage.
    fn allows_loopback(&self, url: &Url) -> bool {
        let Some(endpoint) = &self.endpoint else {
            return false;
        };
        let origin = endpoint.origin();
        let is_of_node = self
            .reached_by_node
            .lock()
            .contains(&origin.ascii_serialization());
        url.origin() == origin || (loopback::is_named_by(endpoint) && !is_of_node)
    }
}
