//! SPDY tunneled over WebSocket, for proxies that only pass WebSocket upgrades.

use futures::FutureExt as _;
use http::request::Parts;

use super::{Upgraded, take_upgrade, upgraded};
use crate::upgrade::{self, Taken};
use crate::websocket::{self, Tunnel};

/// The WebSocket subprotocol that tunnels SPDY port forwarding.
pub const TUNNEL: &str = "SPDY/3.1+portforward.k8s.io";

/// The tunnelled byte stream.
pub(crate) type Tunnelled = Tunnel<Upgraded>;

/// Accepts a request to tunnel SPDY over WebSocket.
///
/// # Errors
/// The request is not a WebSocket upgrade for [`TUNNEL`].
pub fn tunnel(parts: &mut Parts) -> Taken<Tunnelled> {
    let (response, _) = upgrade::websocket(&parts.headers, &[TUNNEL])?;
    let upgrade = take_upgrade(parts);
    let tunnel = async move {
        let socket = websocket::accepted(upgraded(upgrade).await?).await;
        Ok(Tunnel::new(socket))
    };
    Ok((response, tunnel.boxed()))
}
