//! The server side of exec, attach and port-forward.

mod exec;
mod forward;
mod tunnel;

use std::io;

use http::request::Parts;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;

pub use crate::status::End;
pub use crate::upgrade::{is_upgrade, is_websocket, subprotocols, websocket};
pub use crate::websocket::finish as finish_websocket;
pub use exec::{Session, Size, Sizes, Wanted, exec};
pub use forward::{Forward, Forwards, forward};
pub use tunnel::{TUNNEL, tunnel};

/// The connection after the 101 response.
pub(crate) type Upgraded = TokioIo<hyper::upgrade::Upgraded>;

/// Waits for the upgrade to complete.
async fn upgraded(upgrade: Option<OnUpgrade>) -> io::Result<Upgraded> {
    let Some(upgrade) = upgrade else {
        return Err(io::Error::other("the connection cannot be upgraded"));
    };
    upgrade.await.map(TokioIo::new).map_err(io::Error::other)
}

/// Takes the upgrade handle out of a request.
fn take_upgrade(parts: &mut Parts) -> Option<OnUpgrade> {
    parts.extensions.remove::<OnUpgrade>()
}
