//! A request to an Ingress with annotations. The order is nginx's, and each step may respond instead of the next:
//!
//! ```text
//! redirect to HTTPS ─▶ client certificate ─▶ body size ─▶ preflight, redirects ─▶ limits ─▶ access ─▶ canary ─▶ send
//! ```
//! The steps and locations of snippets come before all of these but the client certificate: see [`rewriting`].

mod access;
mod balance;
mod client_certificate;
mod external_auth;
mod response;
mod rewriting;
mod scope;
mod upstream;
mod variables;

use std::time::Instant;

use http::header::{CONNECTION, CONTENT_LENGTH, EXPECT, ORIGIN, UPGRADE};
use http::request::Parts;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use http_body::Body as _;
use hyper::body::Incoming;
use nginxcompat::{Template, Variables, Verification};

use super::body::Body;
use super::exchange::{Exchange, empty, redirect};
use super::limiter::Permit;
use super::message;
use super::retry::Attempts;
use crate::path;
use crate::policy::Policy;
use crate::rule::{ACME_PATH, PathMatch};
pub(super) use client_certificate::Verified;
use scope::Scope;

struct Call<'a> {
    exchange: &'a Exchange<'a>,
    policy: &'a Policy,
    scope: &'a Scope,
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
    let length = body.size_hint().lower();
    let mut scope = Scope::new(exchange.action.clone());
    let has_snippets = scope.blocks().next().is_some();
    if has_snippets || policy.options.needs_variables() {
        variables::describe(&mut request, &exchange.action.rule);
    }
    let mut verdict = Ok(());
    if has_snippets && !is_challenge(exchange, &request) {
        verdict = Call::new(exchange, &scope, &request).identify(&mut request);
        verdict =
            verdict.and_then(|()| rewriting::follow(exchange, &mut scope, &mut request, length));
    }

    let exchange = Exchange {
        action: &scope.action,
        ..*exchange
    };
    let mut call = Call::new(&exchange, &scope, &request);
    if verdict.is_ok() {
        verdict = call.admit(&mut request, length).await;
    }
    let snippet_headers = call.snippet_headers(&request)?;
    let mut response = match verdict {
        Ok(()) => call
            .send(request, body, upgrade, attempts)
            .await
            .unwrap_or_else(empty),
        Err(reply) => *reply.0,
    };
    call.add_headers(&mut response, snippet_headers);
    if call.permit.is_some() {
        response.body_mut().meter().permit = call.permit;
    }
    Ok(response)
}

impl<'a> Call<'a> {
    fn new(exchange: &'a Exchange<'a>, scope: &'a Scope, request: &Parts) -> Self {
        let policy = scope.policy();
        let cors = policy.options.response.cors.as_ref();
        Self {
            exchange,
            policy,
            scope,
            is_challenge: is_challenge(exchange, request),
            allowed_origin: cors.and_then(|it| it.allow(request.headers.get(ORIGIN))),
            auth_cookies: Vec::new(),
            permit: None,
        }
    }

    /// Checks what a host demands of the connection, before a snippet may respond.
    fn identify(&self, request: &mut Parts) -> Result<(), Reply> {
        if self.policy.client_ca.is_none() {
            return Ok(());
        }
        self.remove_identity_headers(&mut request.headers);
        self.require_https(request)?;
        self.check_client_certificate(request)
    }

    async fn admit(&mut self, request: &mut Parts, length: u64) -> Result<(), Reply> {
        let options = &self.policy.options;
        let Exchange {
            connection,
            origin,
            action,
            ..
        } = self.exchange;
        self.remove_identity_headers(&mut request.headers);
        if !self.is_challenge {
            self.require_https(request)?;
            self.check_client_certificate(request)?;
            self.scope.check_length(length)?;
            if request.method == Method::OPTIONS && self.allowed_origin.is_some() {
                return Err(StatusCode::NO_CONTENT.into());
            }
            self.follow_redirects(request)?;
        }
        let inputs = self.scope.blocks().rev().flat_map(|it| &it.input_headers);
        variables::expand(inputs, request, &action.rule)?.apply_to_request(&mut request.headers);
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
        // A backend may answer its own challenges, unless the client would have to log in over HTTP for that.
        let options = &self.policy.options;
        let is_exempt = has_challenge_path(request)
            && !options.access.has_login()
            && !options.routing.forces_ssl_redirect
            && !options.routing.is_passthrough;
        let redirects = self.policy.redirects_to_https && !is_exempt;
        if self.exchange.origin.is_https || !(redirects || needs_certificate) {
            return Ok(());
        }
        let host = message::host_name(request)
            .filter(|it| !it.is_empty())
            .ok_or(StatusCode::BAD_REQUEST)?;
        let variables = request.extensions.get::<Variables>();
        let target = variables.map_or(&request.uri, |it| &it.target);
        Err(redirect(
            StatusCode::PERMANENT_REDIRECT,
            format!("https://{host}{target}"),
        )
        .into())
    }

    fn follow_redirects(&self, request: &Parts) -> Result<(), Reply> {
        if self.scope.has_final_path {
            return Ok(());
        }
        let routing = &self.policy.options.routing;
        let root = routing
            .app_root
            .as_ref()
            .filter(|_| path::normal(request.uri.path()) == "/");
        let other = routing.redirect.as_ref().map(|it| (it.0, &it.1));
        let Some((status, location)) = root.map(|it| (StatusCode::FOUND, it)).or(other) else {
            return Ok(());
        };
        let path = path::resolved(request.uri.path());
        let url = location.url(request, self.path().captures(&path).as_ref());
        Err(Reply::redirect(status, location, &url))
    }

    /// An Ingress's rule has one match.
    fn path(&self) -> &PathMatch {
        &self.exchange.action.rule.matches[0].path
    }
}

impl Reply {
    /// A redirect to the `url` that `template` has expanded to.
    fn redirect(status: StatusCode, template: &Template, url: &str) -> Self {
        // A browser would read what the client has put after two slashes as a host.
        if url.starts_with("//") && !template.as_str().starts_with("//") {
            return redirect(status, format!("/{}", url.trim_start_matches('/'))).into();
        }
        redirect(status, url).into()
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

fn is_challenge(exchange: &Exchange<'_>, request: &Parts) -> bool {
    exchange.action.rule.is_challenge() && has_challenge_path(request)
}

fn has_challenge_path(request: &Parts) -> bool {
    let token = request
        .uri
        .path()
        .strip_prefix(ACME_PATH)
        .and_then(|it| it.strip_prefix('/'));
    token.is_some_and(|it| {
        it.bytes()
            .all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it))
    })
}
