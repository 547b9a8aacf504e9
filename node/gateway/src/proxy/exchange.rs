//! The steps of forwarding that all requests share, with or without annotations.

use std::sync::Arc;

use http::header::LOCATION;
use http::request::Parts;
use http::{HeaderName, HeaderValue, Response, StatusCode, Version};
use http_body::Body as _;
use hyper::upgrade::OnUpgrade;

use super::body::Body;
use super::connection::{Connection, Tunnel};
use super::origin::Origin;
use super::{framing, message};
use crate::backend::Backend;
use crate::filter::Filters;
use crate::table::Action;

/// RFC 8586. It has a token for each time that a gateway has sent the request to an external name.
const CDN_LOOP: HeaderName = HeaderName::from_static("cdn-loop");
const LOOP_TOKEN: &str = "pintle";
const MAX_EXTERNAL_HOPS: usize = 3;

/// A request's circumstances, once it has a route.
pub(super) struct Exchange<'a> {
    pub(super) connection: &'a Connection,
    pub(super) origin: &'a Origin,
    pub(super) action: &'a Arc<Action>,
    /// The length of the prefix that the path has matched.
    pub(super) matched: usize,
}

impl Exchange<'_> {
    pub(super) fn backend(&self, index: Option<usize>) -> Result<&Backend, StatusCode> {
        // Gateway API requires a 500. ingress-nginx sends a 503, which gRPC clients take as UNAVAILABLE.
        let rule = &self.action.rule;
        let invalid = match rule.is_grpc || rule.owner.is_ingress() {
            true => StatusCode::SERVICE_UNAVAILABLE,
            false => StatusCode::INTERNAL_SERVER_ERROR,
        };
        index
            .and_then(|it| self.action.backends.get(it)?.as_deref())
            .ok_or(invalid)
    }

    /// Replaces the headers that are the proxy's, and returns the upgrade that the client wants.
    pub(super) fn prepare(
        &self,
        request: &mut Parts,
        body: &Body,
    ) -> Result<Option<OnUpgrade>, StatusCode> {
        framing::check_request(&mut request.headers, body.size_hint().exact())?;
        let is_upgrade = message::prepare_request(request, self.origin);
        if self.action.rule.owner.is_ingress() {
            message::add_ingress_headers(&mut request.headers, self.origin);
        }
        Ok(request
            .extensions
            .remove::<OnUpgrade>()
            .filter(|_| is_upgrade))
    }

    /// Converts an endpoint's response for the client.
    pub(super) fn finish(
        &self,
        response: &mut Response<Body>,
        upgrade: Option<OnUpgrade>,
    ) -> Result<(), StatusCode> {
        *response.version_mut() = Version::HTTP_11;
        let status = response.status();
        if status == StatusCode::SWITCHING_PROTOCOLS {
            response.body_mut().lease = None;
            let client = upgrade.ok_or(StatusCode::BAD_GATEWAY)?;
            *self.connection.tunnel.lock() = Some(Tunnel {
                client,
                backend: hyper::upgrade::on(response),
                meter: None,
            });
        } else {
            framing::check_response(response.headers_mut(), status)?;
            message::prepare_response(response.headers_mut());
        }
        Ok(())
    }
}

/// Applies filters to a prepared request, and puts it into the form of a backend's protocol.
pub(super) fn address<'a>(
    request: &mut Parts,
    body: &Body,
    backend: &Backend,
    filters: impl IntoIterator<Item = &'a Filters>,
    matched: usize,
) -> Result<(), StatusCode> {
    // Counted before the filters and restored after them, so that they cannot hide a loop.
    let hops = backend.is_external.then(|| external_hops(request));
    for filter in filters {
        filter
            .change_request(request, matched)
            .map_err(|_| StatusCode::BAD_REQUEST)?;
    }
    if let Some(hops) = hops {
        if hops >= MAX_EXTERNAL_HOPS {
            return Err(StatusCode::LOOP_DETECTED);
        }
        for _ in external_hops(request)..=hops {
            request
                .headers
                .append(CDN_LOOP, HeaderValue::from_static(LOOP_TOKEN));
        }
    }
    message::convert(request, backend).map_err(|_| StatusCode::BAD_REQUEST)?;
    if body.size_hint().exact().is_none() && !backend.is_http2 {
        framing::set_chunked(&mut request.headers);
    }
    Ok(())
}

pub(super) fn empty(status: StatusCode) -> Response<Body> {
    let mut response = Response::new(Body::default());
    *response.status_mut() = status;
    response
}

pub(super) fn redirect(status: StatusCode, location: impl TryInto<HeaderValue>) -> Response<Body> {
    let Ok(location) = location.try_into() else {
        return empty(StatusCode::BAD_REQUEST);
    };
    let mut response = empty(status);
    response.headers_mut().insert(LOCATION, location);
    response
}

fn external_hops(request: &Parts) -> usize {
    framing::tokens(&request.headers, CDN_LOOP)
        .filter(|it| *it == LOOP_TOKEN.as_bytes())
        .count()
}
