//! The HTTP ports of `kube-proxy`: health checks for load balancers, and metrics.

use std::convert::Infallible;
use std::future::{pending, ready};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use anyhow::anyhow;
use http::StatusCode;
use http::request::Parts;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client};
use reconcile::informer::{self, Store};
use serde_json::{Map, json};
use serving::server::{Port, Response, not_found, respond, text};

use crate::metrics;

/// The default of `--healthz-bind-address`.
pub(super) const HEALTH: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 10256);
/// The default of `--metrics-bind-address`.
pub(super) const METRICS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 10249);
/// The taint with which the cluster autoscaler announces that it removes a node.
const TO_BE_DELETED: &str = "ToBeDeletedByClusterAutoscaler";

/// The bound ports; `None` where one is disabled.
pub(super) struct Ports {
    health: Option<Port>,
    metrics: Option<Port>,
}

impl Ports {
    /// Binds the addresses of the two flags. Unless `is_required`, one that is in use is only a warning.
    pub(super) async fn bind(
        health: Option<&str>,
        metrics: Option<&str>,
        is_required: bool,
    ) -> anyhow::Result<Self> {
        Ok(Self {
            health: bind("--healthz-bind-address", health, HEALTH, is_required).await?,
            metrics: bind("--metrics-bind-address", metrics, METRICS, is_required).await?,
        })
    }

    /// Serves for as long as it is polled.
    pub(super) async fn serve(self, client: Client, node: &str) -> Infallible {
        let health = async {
            let Some(port) = self.health else {
                return pending().await;
            };
            let eligible: Store<bool> = Store::default();
            let config = informer::config().fields(&format!("metadata.name={node}"));
            let watching = informer::follow(
                Api::all(client),
                config,
                eligible.clone(),
                is_eligible,
                |_| {},
            );
            let handle = move |request: Parts, _| ready(health(request.uri.path(), &eligible));
            tokio::join!(watching, port.serve(None, handle)).1
        };
        let metrics = async {
            let Some(port) = self.metrics else {
                return pending().await;
            };
            let handle = |request: Parts, _| {
                ready(match request.uri.path() {
                    "/metrics" => serving::metrics::response(),
                    "/healthz" => text(StatusCode::OK, "ok"),
                    "/proxyMode" => text(StatusCode::OK, "nftables"),
                    _ => not_found(),
                })
            };
            port.serve(None, handle).await
        };
        tokio::select! {
            never = health => never,
            never = metrics => never,
        }
    }
}

/// Parses `IP:port`, or an IP address that gets the default's port. Empty disables the port.
pub(super) fn address(
    text: Option<&str>,
    default: SocketAddr,
) -> anyhow::Result<Option<SocketAddr>> {
    match text {
        None => Ok(Some(default)),
        Some("") => Ok(None),
        Some(text) => {
            let without_port = |_| text.parse().map(|ip| SocketAddr::new(ip, default.port()));
            let parsed = text.parse().or_else(without_port);
            parsed
                .map(Some)
                .map_err(|_| anyhow!("{text:?} is neither an IP address nor IP:port"))
        }
    }
}

async fn bind(
    flag: &str,
    text: Option<&str>,
    default: SocketAddr,
    is_required: bool,
) -> anyhow::Result<Option<Port>> {
    match address(text, default).map_err(|error| anyhow!("{flag}: {error}"))? {
        Some(address) => Port::bind(address, flag, is_required)
            .await
            .map(Some)
            .map_err(anyhow::Error::msg),
        None => Ok(None),
    }
}

/// Whether load balancers should send new connections to the node.
fn is_eligible(node: Node) -> bool {
    let taints = node.spec.and_then(|spec| spec.taints).unwrap_or_default();
    node.metadata.deletion_timestamp.is_none()
        && !taints.iter().any(|taint| taint.key == TO_BE_DELETED)
}

/// `/livez` fails if the rules are stale, and `/healthz` also if the node is being removed.
fn health(path: &str, eligible: &Store<bool>) -> Response {
    if !matches!(path, "/healthz" | "/livez") {
        return not_found();
    }
    let (now, families) = (Timestamp::now(), metrics::status());
    let time = |time: Option<Timestamp>| time.unwrap_or(now).to_string();
    let mut is_healthy = families.iter().all(|(_, status)| status.is_healthy());
    let each = families.iter().map(|(family, status)| {
        let status = json!({"lastUpdated": time(status.updated), "healthy": status.is_healthy()});
        ((*family).to_owned(), status)
    });
    let mut body = json!({
        "lastUpdated": time(families.iter().filter_map(|(_, status)| status.updated).max()),
        "currentTime": now.to_string(),
        "status": each.collect::<Map<_, _>>(),
    });
    if path == "/healthz" {
        let is_eligible = eligible.all().iter().all(|(_, is_eligible)| **is_eligible);
        body["nodeEligible"] = is_eligible.into();
        is_healthy &= is_eligible;
    }
    body["healthy"] = is_healthy.into();
    let code = if is_healthy {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    metrics::probed(path == "/healthz", code);
    respond(code, "application/json", body.to_string())
}
