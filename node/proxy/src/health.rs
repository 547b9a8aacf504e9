//! The `healthCheckNodePort` server: reports to load balancers whether this node has local endpoints of a Service.
//!
//! For `externalTrafficPolicy: Local`, a load balancer sends traffic only to nodes that return 200; a node without
//! endpoints returns 503. The response body matches that of Kubernetes' kube-proxy.

use std::collections::BTreeMap;
use std::net::{Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use http::{HeaderName, StatusCode, header};
use parking_lot::Mutex;
use reconcile::informer::Key;
use serde_json::json;
use serving::server::{Port, Response};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::endpoint::{NodeTopology, count_local};
use crate::source::ServiceInputs;

const WEIGHT: HeaderName = HeaderName::from_static("x-load-balancing-endpoint-weight");

/// The health check servers, one per `healthCheckNodePort`.
pub(crate) struct Health {
    ports: watch::Sender<BTreeMap<u16, Arc<HealthCheck>>>,
    written: Arc<AtomicBool>,
}

/// The health check response for one Service.
#[derive(Debug)]
struct HealthCheck {
    service: Key,
    endpoints: Mutex<usize>,
    written: Arc<AtomicBool>,
}

impl Default for Health {
    fn default() -> Self {
        Self {
            ports: watch::Sender::new(BTreeMap::new()),
            written: Arc::new(AtomicBool::new(false)),
        }
    }
}

impl Health {
    /// Applies changed Services, or all Services in a full sync.
    pub(crate) fn update(
        &self,
        inputs: &BTreeMap<Key, ServiceInputs>,
        topology: &NodeTopology,
        is_full_sync: bool,
    ) {
        self.ports.send_if_modified(|ports| {
            let before: Vec<u16> = ports.keys().copied().collect();
            let is_updated = |service: &Key| inputs.contains_key(service);
            let wanted = |check: &HealthCheck, port: u16| {
                let inputs = inputs.get(&check.service);
                inputs
                    .and_then(|(service, _)| service.as_ref()?.health_port)
                    .is_some_and(|wanted| wanted == port)
            };
            ports.retain(|port, check| {
                (!is_full_sync && !is_updated(&check.service)) || wanted(check, *port)
            });
            for (key, (service, slices)) in inputs {
                let Some((service, port)) = service
                    .as_ref()
                    .and_then(|service| Some((service, service.health_port?)))
                else {
                    continue;
                };
                let slices = slices.iter().map(std::convert::AsRef::as_ref);
                let count = count_local(service, slices, topology);
                let check = ports.entry(port).or_insert_with(|| {
                    Arc::new(HealthCheck {
                        service: key.clone(),
                        endpoints: Mutex::new(0),
                        written: self.written.clone(),
                    })
                });
                if check.service == *key {
                    *check.endpoints.lock() = count;
                }
            }
            !before.iter().eq(ports.keys())
        });
    }

    /// Records whether the last sync of the rules succeeded.
    pub(crate) fn written(&self, done: bool) {
        self.written.store(done, Ordering::Relaxed);
    }

    /// Listens on the ports for as long as it is polled.
    pub(crate) async fn serve(&self) {
        let mut ports = self.ports.subscribe();
        let mut servers: BTreeMap<u16, JoinSet<()>> = BTreeMap::new();
        loop {
            let wanted = ports.borrow_and_update().clone();
            // Dropping a `JoinSet` stops its listener.
            servers.retain(|port, _| wanted.contains_key(port));
            for (port, check) in wanted {
                servers.entry(port).or_insert_with(|| {
                    let mut set = JoinSet::new();
                    set.spawn(listen(port, check));
                    set
                });
            }
            if ports.changed().await.is_err() {
                return;
            }
        }
    }
}

async fn listen(port: u16, check: Arc<HealthCheck>) {
    let address = SocketAddr::from((Ipv6Addr::UNSPECIFIED, port));
    let listener = match TcpListener::bind(address).await {
        Ok(listener) => Ok(listener),
        // A kernel without IPv6.
        Err(_) => TcpListener::bind(SocketAddr::from(([0; 4], port))).await,
    };
    match listener {
        Ok(listener) => {
            let handle = move |_, _| std::future::ready(respond(&check));
            match Port::from(listener).serve(None, handle).await {}
        }
        Err(error) => {
            let Key { namespace, name } = &check.service;
            tracing::warn!(namespace, name, port, %error, "failed to serve health check node port");
        }
    }
}

fn respond(check: &HealthCheck) -> Response {
    let count = *check.endpoints.lock();
    let written = check.written.load(Ordering::Relaxed);
    let code = if count > 0 && written {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    let Key { namespace, name } = &check.service;
    let body = json!({
        "service": {"namespace": namespace, "name": name},
        "localEndpoints": count,
        "serviceProxyHealthy": written,
    });
    let response = http::Response::builder()
        .status(code)
        .header(header::CONTENT_TYPE, "application/json")
        .header(header::X_CONTENT_TYPE_OPTIONS, "nosniff")
        .header(WEIGHT, count);
    response
        .body(body.to_string().into())
        .expect("the headers are valid")
}
