//! Upgraded connections (SPDY, WebSocket) for exec, attach, port-forward and proxy: a byte tunnel to the backend.

use std::sync::Arc;

use http::Response;
use http::request::Parts;
use hyper::upgrade::OnUpgrade;

use super::dial::Kubelets;
use super::location::Location;
use super::pass::{self, Way};
use super::{broken, headers};
use crate::authn::strip_identity;
use crate::fault::{Result, Status};
use crate::serve::Body;

/// A stream to a kubelet.
///
/// # Errors
/// The request is not an upgrade, or the kubelet is unreachable.
pub(super) async fn open(
    kubelets: &Arc<Kubelets>,
    place: &Location,
    parts: Parts,
) -> Result<Response<Body>> {
    if !headers::is_upgrade(&parts.headers) {
        return Err(Status::bad_request("Upgrade request required"));
    }
    tunnel(kubelets, place, parts).await
}

/// Opens a tunnel if the backend accepts the upgrade, and otherwise returns its response.
///
/// # Errors
/// The backend is unreachable.
pub(super) async fn tunnel(
    kubelets: &Arc<Kubelets>,
    place: &Location,
    mut parts: Parts,
) -> Result<Response<Body>> {
    let Some(client) = parts.extensions.remove::<OnUpgrade>() else {
        return Err(Status::bad_request("Upgrade request required"));
    };
    let told = |why: String| broken(format!("error dialing backend: {why}"));
    let way = Way {
        io: kubelets.dial(place).await.map_err(told)?,
        authority: place.authority(),
        target: place.target(),
    };
    strip_identity(&mut parts.headers);
    pass::tunnel(way, parts, client).await.map_err(told)
}
