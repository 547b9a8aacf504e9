//! The attempts to send a request to a backend's endpoints.
//!
//! A request is sent again only if the endpoint has certainly not run it, or if its method is safe (RFC 9110, 9.2.1) and
//! the connection was lost before a response. The latter happens whenever an endpoint closes an idle connection just as
//! it is reused. Bodies are not kept, so a request with one is never sent twice.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use http::request::Parts;
use http::{Request, Response, StatusCode};
use tokio::time::error::Elapsed;
use tokio::time::timeout;

use super::body::{Body, BoxError};
use super::pool::{Pool, Sender, h2_cause};
use crate::backend::Backend;

/// One for each attempt. A deleted pod's address does not respond at all, so the first is short.
const CONNECT_TIMEOUTS: [Duration; 3] = [
    Duration::from_millis(1500),
    Duration::from_secs(3),
    Duration::from_secs(5),
];

/// An Ingress's changes to the attempts, and where they have led.
#[derive(Default)]
pub(super) struct Attempts {
    /// The endpoint to try first.
    pub(super) preferred: Option<SocketAddr>,
    pub(super) tries: Option<u32>,
    pub(super) connect_timeout: Option<Duration>,
    /// The endpoint that was tried last.
    pub(super) last: Option<SocketAddr>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Failure {
    /// The request was not sent, or the endpoint guarantees that it has not processed it.
    Unprocessed,
    /// The connection ended before a response.
    ConnectionLost,
    /// The response was invalid or a reset, or the client's body failed.
    Final,
}

pub(super) async fn send(
    pool: &Arc<Pool>,
    backend: &Backend,
    mut head: Parts,
    mut body: Body,
    attempts: &mut Attempts,
) -> Result<Response<Body>, StatusCode> {
    let (is_safe, is_http2) = (head.method.is_safe(), backend.is_http2);
    let needs_copy = body.stream.is_none() && (is_safe || is_http2);
    // `dropped_by` has the endpoints that took the request on a new connection, which cannot have been stale.
    let (mut failed, mut dropped_by) = (Vec::new(), Vec::new());
    let mut status = StatusCode::BAD_GATEWAY;
    while failed.len()
        < attempts
            .tries
            .map_or(CONNECT_TIMEOUTS.len(), |it| it as usize)
    {
        let address = attempts
            .preferred
            .filter(|_| failed.is_empty())
            .or_else(|| backend.next(&failed))
            .ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
        if dropped_by.contains(&address) {
            break;
        }
        (attempts.last, status) = (Some(address), StatusCode::BAD_GATEWAY);
        // The other idle connections may be as stale as the one that has failed.
        let mut sender = failed
            .is_empty()
            .then(|| pool.reuse(address, backend))
            .flatten();
        let is_reused = sender.is_some();
        if !is_reused {
            let limit = attempts
                .connect_timeout
                .unwrap_or(CONNECT_TIMEOUTS[failed.len().min(CONNECT_TIMEOUTS.len() - 1)]);
            // Boxed, so that the future of every other request is small.
            let connected = Box::pin(connect(pool, address, backend, limit)).await;
            if attempts.connect_timeout.is_some()
                && connected.as_ref().is_err_and(|it| it.is::<Elapsed>())
            {
                status = StatusCode::GATEWAY_TIMEOUT;
            }
            sender = connected.ok();
        }
        let Some(sender) = sender else {
            failed.push(address);
            continue;
        };

        let copy = needs_copy.then(|| head.clone());
        let mut error = match sender.send(Request::from_parts(head, body)).await {
            Ok(response) => return Ok(response),
            Err(error) => error,
        };
        tracing::debug!(%address, error = %error.error(), "failed to send request to endpoint");
        let (failure, request) = match error.take_message() {
            Some(unsent) => (Failure::Unprocessed, Some(unsent.into_parts())),
            None => (
                Failure::of(error.error()),
                copy.map(|head| (head, Body::default())),
            ),
        };
        match failure {
            // Not an attempt: it has only removed a closing connection from the pool.
            Failure::Unprocessed if is_reused => {}
            Failure::Unprocessed => failed.push(address),
            Failure::ConnectionLost if is_safe => {
                failed.push(address);
                dropped_by.extend((!is_reused).then_some(address));
            }
            Failure::ConnectionLost | Failure::Final => break,
        }
        (head, body) = request.ok_or(StatusCode::BAD_GATEWAY)?;
    }
    Err(status)
}

impl Failure {
    fn of(error: &hyper::Error) -> Self {
        let Some(cause) = h2_cause(error) else {
            return match error.is_parse() || error.is_user() {
                true => Self::Final,
                false => Self::ConnectionLost,
            };
        };
        // RFC 9113, 8.7. A GOAWAY fails only the streams after the last one that the endpoint has taken.
        let is_refused = cause.is_go_away() || cause.reason() == Some(h2::Reason::REFUSED_STREAM);
        match cause.is_remote() && is_refused {
            true => Self::Unprocessed,
            false => Self::Final,
        }
    }
}

async fn connect(
    pool: &Arc<Pool>,
    address: SocketAddr,
    backend: &Backend,
    limit: Duration,
) -> Result<Sender, BoxError> {
    let connected = timeout(limit, pool.connect(address, backend)).await;
    connected
        .unwrap_or_else(|elapsed| Err(elapsed.into()))
        .inspect_err(|error| tracing::debug!(%address, %error, "failed to connect to endpoint"))
}
