//! Upgraded connections (SPDY, WebSocket) for exec, attach, port-forward and proxy: a byte tunnel to the backend.

use std::sync::Arc;

use http::Response;
use http::request::Parts;
use hyper::upgrade::OnUpgrade;

use super::dial::Kubelets;
use super::location::Location;
use super::pass::{self, Way};
use super::{headers, transport_error};
use crate::authn::strip_identity;
use crate::fault::{Result, Status};
use crate::serve::Body;

/// A stream to a kubelet.
///
/// # Errors
/// The request is not an upgrade, or the kubelet is unreachable.
pub(super) async fn open(
    kubelets: &Arc<Kubelets>,
    location: &Location,
    parts: Parts,
) -> Result<Response<Body>> {
    if !headers::is_upgrade(&parts.headers) {
        return Err(Status::bad_request("Upgrade request required"));
    }
    tunnel(kubelets, location, parts).await
}

/// Opens a tunnel if the backend accepts the upgrade, and otherwise returns its response.
///
/// # Errors
/// The backend is unreachable.
pub(super) async fn tunnel(
    kubelets: &Arc<Kubelets>,
    location: &Location,
    mut parts: Parts,
) -> Result<Response<Body>> {
    let Some(client) = parts.extensions.remove::<OnUpgrade>() else {
        return Err(Status::bad_request("Upgrade request required"));
    };

    let backend = Way {
        io: kubelets.dial(location).await.map_err(dial_error)?,
        authority: location.authority(),
        target: location.target(),
    };
    strip_identity(&mut parts.headers);
    pass::tunnel(backend, parts, client)
        .await
        .map_err(dial_error)
}

fn dial_error(error: impl std::fmt::Display) -> Status {
    transport_error(format!("error dialing backend: {error}"))
}
