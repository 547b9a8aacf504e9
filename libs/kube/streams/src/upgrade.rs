//! The HTTP upgrade handshake and subprotocol negotiation for SPDY and WebSocket.

use std::io;

use bytes::Bytes;
use futures::future::BoxFuture;
use http::header::{
    CONNECTION, CONTENT_TYPE, HOST, HeaderMap, HeaderName, HeaderValue, SEC_WEBSOCKET_ACCEPT,
    SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION, UPGRADE,
};
use http::{Response, StatusCode};
use http_body_util::Full;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;

/// The header with the stream protocols that a client offers, or the one that the server selects.
pub(crate) const PROTOCOL: HeaderName = HeaderName::from_static("x-stream-protocol-version");
/// The header with the protocols that the server supports.
const ACCEPTED: HeaderName = HeaderName::from_static("x-accepted-stream-protocol-versions");

/// SPDY, as `Upgrade` calls it.
pub(crate) const SPDY: &str = "SPDY/3.1";

/// A rejected upgrade request. Status code, body and headers match Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct Refused {
    /// The HTTP status of the response.
    pub code: StatusCode,
    /// The response body.
    pub text: String,
    /// Response headers besides `Content-Type`.
    headers: Vec<(HeaderName, String)>,
}

/// The response to an upgrade request, and a future that resolves once it has been sent.
pub type Taken<T> = Result<(Response<Full<Bytes>>, BoxFuture<'static, io::Result<T>>), Refused>;

impl Refused {
    fn new(code: StatusCode, text: impl Into<String>) -> Self {
        Self {
            code,
            text: text.into(),
            headers: Vec::new(),
        }
    }

    /// The HTTP response that rejects the upgrade.
    #[must_use]
    pub fn response(self) -> Response<Full<Bytes>> {
        let text = match self.text.as_str() {
            "" => Bytes::new(),
            text => format!("{text}\n").into(),
        };
        let mut response = Response::new(Full::new(text));
        *response.status_mut() = self.code;
        let headers = response.headers_mut();
        let plain = HeaderValue::from_static("text/plain; charset=utf-8");
        headers.insert(CONTENT_TYPE, plain);
        for (name, value) in self.headers {
            if let Ok(value) = HeaderValue::from_str(&value) {
                headers.append(name, value);
            }
        }
        response
    }
}

/// Whether a request is a protocol upgrade.
#[must_use]
pub fn is_upgrade(headers: &HeaderMap) -> bool {
    listed(headers, &CONNECTION).any(|it| it.eq_ignore_ascii_case("upgrade"))
}

/// Whether the request is a WebSocket upgrade.
#[must_use]
pub fn is_websocket(headers: &HeaderMap) -> bool {
    let requested = headers.get(UPGRADE);
    is_upgrade(headers)
        && requested.is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

/// The offered WebSocket subprotocols, most preferred first.
pub fn subprotocols(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    listed(headers, &SEC_WEBSOCKET_PROTOCOL)
}

/// The comma-separated values of all headers with this name.
fn listed<'a>(
    headers: &'a HeaderMap,
    name: &HeaderName,
) -> impl Iterator<Item = &'a str> + use<'a> {
    let values = headers.get_all(name).into_iter();
    let values = values.filter_map(|value| value.to_str().ok());
    let parts = values.flat_map(|value| value.split(','));
    parts.map(str::trim).filter(|part| !part.is_empty())
}

/// Accepts a SPDY upgrade, with the client's first supported protocol.
pub(crate) fn spdy(
    headers: &HeaderMap,
    supported: &[&'static str],
) -> Result<(Response<Full<Bytes>>, &'static str), Refused> {
    let offered: Vec<&str> = listed(headers, &PROTOCOL).collect();
    if offered.is_empty() {
        // Go does not count `Host` as a header.
        let count = headers.keys().filter(|name| *name != HOST).count();
        let text = match headers.contains_key(&PROTOCOL) {
            true => format!("unable to upgrade: header {SHOWN} is empty"),
            false => format!(
                "unable to upgrade: header {SHOWN} does not exist in request with {count} headers"
            ),
        };
        return Err(Refused::new(StatusCode::BAD_REQUEST, text));
    }
    let known = |offer: &&str| supported.iter().find(|it| *it == offer);
    let Some(taken) = offered.iter().find_map(known).copied() else {
        let text = format!(
            "unable to upgrade: unable to negotiate protocol: client supports [{}], server accepts [{}]",
            offered.join(" "),
            supported.join(" ")
        );
        let mut refused = Refused::new(StatusCode::FORBIDDEN, text);
        refused.headers = supported
            .iter()
            .map(|it| (ACCEPTED, (*it).to_owned()))
            .collect();
        return Err(refused);
    };
    let requested = headers.get(UPGRADE).and_then(|it| it.to_str().ok());
    let requested = requested.unwrap_or_default().to_ascii_lowercase();
    if !is_upgrade(headers) || !requested.contains("spdy/3.1") {
        let text = "unable to upgrade: missing upgrade headers in request";
        return Err(Refused::new(StatusCode::BAD_REQUEST, text));
    }
    let mut response = switching(SPDY);
    let value = HeaderValue::from_static(taken);
    response.headers_mut().insert(PROTOCOL, value);
    Ok((response, taken))
}

/// How Kubernetes writes the header's name.
const SHOWN: &str = "X-Stream-Protocol-Version";

/// Accepts a WebSocket upgrade, with the client's first supported protocol. A client may offer none if `""` is
/// supported.
///
/// # Errors
/// The request is not a WebSocket upgrade, or offers no supported protocol.
pub fn websocket(
    headers: &HeaderMap,
    supported: &[&'static str],
) -> Result<(Response<Full<Bytes>>, &'static str), Refused> {
    let bad = |text| Err(Refused::new(StatusCode::BAD_REQUEST, text));
    if !is_websocket(headers) {
        return bad("not websocket protocol");
    }
    let Some(key) = headers.get(SEC_WEBSOCKET_KEY) else {
        return bad("mismatch challenge/response");
    };
    if headers
        .get(SEC_WEBSOCKET_VERSION)
        .is_none_or(|it| it != "13")
    {
        let mut refused = Refused::new(StatusCode::BAD_REQUEST, "missing or bad WebSocket Version");
        refused.headers = vec![(SEC_WEBSOCKET_VERSION, "13".to_owned())];
        return Err(refused);
    }
    let mut offered: Vec<&str> = subprotocols(headers).collect();
    if offered.is_empty() {
        offered.push("");
    }
    let known = |offer: &&str| supported.iter().find(|it| *it == offer);
    let Some(taken) = offered.iter().find_map(known).copied() else {
        return Err(Refused::new(StatusCode::FORBIDDEN, ""));
    };
    let mut response = switching("websocket");
    let accept_key = derive_accept_key(key.as_bytes());
    let accept_key = HeaderValue::from_str(&accept_key).expect("base64 is text");
    response
        .headers_mut()
        .insert(SEC_WEBSOCKET_ACCEPT, accept_key);
    if !taken.is_empty() {
        let value = HeaderValue::from_static(taken);
        response.headers_mut().insert(SEC_WEBSOCKET_PROTOCOL, value);
    }
    Ok((response, taken))
}

fn switching(to: &'static str) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::default());
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
    headers.insert(UPGRADE, HeaderValue::from_static(to));
    response
}
