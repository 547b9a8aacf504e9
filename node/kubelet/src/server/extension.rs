//! Connections that are upgraded to a protocol of the program that embeds the kubelet.

use std::sync::Arc;

use http::header::{CONNECTION, HeaderValue, UPGRADE};
use http::request::Parts;
use http::{Method, StatusCode};
use hyper::upgrade::OnUpgrade;

use super::Server;
use super::reply::{Reply, Response, require_method};
use crate::base::hooks::Hooks;

/// Accepts the upgrade, and hands the connection to `hooks`.
pub(super) fn upgrade(
    server: &Server,
    hooks: &Arc<dyn Hooks>,
    parts: &mut Parts,
) -> Result<Response, Reply> {
    require_method(&parts.method, &[Method::POST])?;
    let protocol = parts.headers.remove(UPGRADE);
    let Some((protocol, upgrade)) = protocol.zip(parts.extensions.remove::<OnUpgrade>()) else {
        return Err(Reply::bad("Upgrade request required"));
    };
    let hooks = hooks.clone();
    let pods = server.pods.clone();
    tokio::spawn(async move {
        match upgrade.await {
            Ok(connection) => hooks.serve(connection, pods).await,
            Err(error) => tracing::debug!(%error, "failed to upgrade a connection"),
        }
    });
    let mut response = Response::default();
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
    headers.insert(UPGRADE, protocol);
    Ok(response)
}
