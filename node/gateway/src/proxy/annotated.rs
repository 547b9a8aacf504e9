//! A request to an Ingress with annotations. The order is nginx's, and each step may respond instead of the next:
//!
//! ```text
//! redirect to HTTPS ─▶ client certificate ─▶ body size ─▶ preflight, redirects ─▶ limits ─▶ access ─▶ canary ─▶ send
//! ```

mod access;
mod balance;
mod client_certificate;
mod external_auth;
mod response;
mod upstream;

use std::time::Instant;

use http::header::{CONNECTION, CONTENT_LENGTH, EXPECT, ORIGIN, UPGRADE};
use http::request::Parts;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use http_body::Body as _;
use hyper::body::Incoming;
use nginxcompat::Verification;

use super::body::Body;
use super::exchange::{Exchange, empty, redirect};
use super::limiter::Permit;
use super::message;
use super::retry::Attempts;
use crate::path;
use crate::policy::Policy;
use crate::rule::{ACME_PATH, PathMatch};
pub(super) use client_certificate::Verified;

struct Call<'a> {
    exchange: &'a Exchange<'a>,
    policy: &'a Policy,
    /// It is exempt from authentication and redirects, so that certificates can be issued.
    is_challenge: bool,
    /// The `Access-Control-Allow-Origin` of the response.
    allowed_origin: Option<HeaderValue>,
    /// The `Set-Cookie` headers of the auth service.
    auth_cookies: Vec<HeaderValue>,
    permit: Option<Permit>,
}

/// A response of the gateway itself.
struct Reply(Box<Response<Body>>);

pub(super) async fn forward(
    exchange: &Exchange<'_>,
    policy: &Policy,
    mut request: Parts,
    body: Incoming,
    attempts: &mut Attempts,
) -> Result<Response<Body>, StatusCode> {
    let body = Body::new(body);
    let upgrade = exchange.prepare(&mut request, &body)?;
    let cors = policy.options.response.cors.as_ref();
    let mut call = Call {
        exchange,
        policy,
        is_challenge: exchange.action.rule.is_challenge() && is_challenge(request.uri.path()),
        allowed_origin: cors.and_then(|it| it.allow(request.headers.get(ORIGIN))),
        auth_cookies: Vec::new(),
        permit: None,
    };
    let mut response = match call.admit(&mut request, body.size_hint().lower()).await {
        Ok(()) => call
            .send(request, body, upgrade, attempts)
            .await
            .unwrap_or_else(empty),
        Err(reply) => *reply.0,
    };
    call.add_headers(&mut response);
    if call.permit.is_some() {
        response.body_mut().meter().permit = call.permit;
    }
    Ok(response)
}

impl Call<'_> {
    async fn admit(&mut self, request: &mut Parts, length: u64) -> Result<(), Reply> {
        let (
            options,
            Exchange {
                connection,
                origin,
                action,
                ..
            },
        ) = (&self.policy.options, self.exchange);
        self.remove_identity_headers(&mut request.headers);
        if !self.is_challenge {
            self.require_https(request)?;
            self.check_client_certificate(request)?;
            if options.upstream.max_body.is_some_and(|it| length > it) {
                return Err(StatusCode::PAYLOAD_TOO_LARGE.into());
            }
            if request.method == Method::OPTIONS && self.allowed_origin.is_some() {
                return Err(StatusCode::NO_CONTENT.into());
            }
            self.follow_redirects(request)?;
        }
        let client = (&action.rule.owner, origin.address);
        self.permit =
            connection
                .site
                .shared
                .limiter
                .admit(&options.limits, client, Instant::now())?;
        self.check_access(request).await
    }

    fn require_https(&self, request: &Parts) -> Result<(), Reply> {
        let needs_certificate = self
            .client_certificate()
            .is_some_and(|it| it.0.verification == Verification::Required);
        if self.exchange.origin.is_https || !(self.policy.redirects_to_https || needs_certificate) {
            return Ok(());
        }
        let host = message::host_name(request)
            .filter(|it| !it.is_empty())
            .ok_or(StatusCode::BAD_REQUEST)?;
        Err(redirect(
            StatusCode::PERMANENT_REDIRECT,
            format!("https://{host}{}", request.uri),
        )
        .into())
    }

    fn follow_redirects(&self, request: &Parts) -> Result<(), Reply> {
        let routing = &self.policy.options.routing;
        let root = routing
            .app_root
            .as_ref()
            .filter(|_| request.uri.path() == "/");
        let other = routing.redirect.as_ref().map(|it| (it.0, &it.1));
        let Some((status, location)) = root.map(|it| (StatusCode::FOUND, it)).or(other) else {
            return Ok(());
        };
        let decoded = path::decoded(&path::normal(request.uri.path()));
        let captures = match self.path() {
            PathMatch::Pattern(_, regex) => regex.captures(&decoded),
            _ => None,
        };
        let mut url = location.url(request, captures.as_ref());
        // A browser would read what the client has put after two slashes as a host.
        if url.starts_with("//") && !location.as_str().starts_with("//") {
            url = format!("/{}", url.trim_start_matches('/'));
        }
        Err(redirect(status, url).into())
    }

    /// An Ingress's rule has one match.
    fn path(&self) -> &PathMatch {
        &self.exchange.action.rule.matches[0].path
    }
}

impl From<Response<Body>> for Reply {
    fn from(response: Response<Body>) -> Self {
        Self(Box::new(response))
    }
}

impl From<StatusCode> for Reply {
    fn from(status: StatusCode) -> Self {
        empty(status).into()
    }
}

/// `GET /` without a body, with the headers of a prepared request.
fn subrequest(request: &Parts) -> Parts {
    let mut new = Request::new(()).into_parts().0;
    (new.version, new.headers) = (request.version, request.headers.clone());
    for name in [CONNECTION, CONTENT_LENGTH, EXPECT, UPGRADE] {
        new.headers.remove(name);
    }
    new
}

fn is_challenge(path: &str) -> bool {
    let token = path
        .strip_prefix(ACME_PATH)
        .and_then(|it| it.strip_prefix('/'));
    token.is_some_and(|it| {
        it.bytes()
            .all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it))
    })
}
