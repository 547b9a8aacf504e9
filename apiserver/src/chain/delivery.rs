//! How a response reaches the client: unchanged, compressed, or as WebSocket messages.

mod gzip;
mod websocket;

use http::Response;
use http::request::Parts;

use super::budget::Budget;
use super::info::Info;
use crate::serve::Body;

/// The delivery that the client requested.
pub(crate) enum Delivery {
    Plain,
    Gzip,
    WebSocket(Box<websocket::Upgrade>),
}

impl Delivery {
    /// Reads the request's headers. A long-running response is never compressed: that would delay its parts.
    pub(crate) fn of(parts: &Parts, info: &Info, is_long_running: bool) -> Self {
        if is_long_running {
            let upgrade = websocket::Upgrade::of(parts, info);
            upgrade.map_or(Self::Plain, |upgrade| Self::WebSocket(Box::new(upgrade)))
        } else if gzip::is_accepted(&parts.headers) {
            Self::Gzip
        } else {
            Self::Plain
        }
    }

    pub(crate) async fn apply(self, response: Response<Body>, budget: &Budget) -> Response<Body> {
        match self {
            Self::Plain => response,
            Self::Gzip => gzip::compress(response, budget).await,
            Self::WebSocket(upgrade) => upgrade.accept(response),
        }
    }
}
