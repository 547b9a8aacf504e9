//! HTTP access control: keeps web pages out of the client port, unless `--cors` lists them.
//!
//! A browser lets any page send a POST or open a WebSocket without asking the server, so it is not enough to withhold
//! the CORS headers: a request with a foreign `Origin` is refused. A page can also point its own name at the store (DNS
//! rebinding), and then has the store's origin. So browsers must use a name that the store knows. Other programs may
//! use any, unless `--host-whitelist` lists some.

use super::response::plain;
use crate::config::Config;
use crate::gateway::websocket;
use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::{
    ACCEPT_LANGUAGE, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_ALLOW_ORIGIN, HOST, HeaderName, HeaderValue, ORIGIN, USER_AGENT,
};
use axum::http::{Method, StatusCode};
use axum::middleware::{self, Next};
use axum::response::Response;
use std::net::IpAddr;
use std::sync::Arc;

/// In a list, it allows everything.
const ANY: &str = "*";

/// Allowed hosts and origins.
#[derive(Debug, Clone, Default)]
pub struct Access {
    /// `--host-whitelist`: Host headers, without port.
    pub(super) hosts: Vec<String>,
    /// The hosts of the advertised client URLs.
    pub(super) advertised: Vec<String>,
    /// `--cors`.
    pub(super) origins: Vec<String>,
}

impl Access {
    /// The rules of a member's flags.
    #[must_use]
    pub fn new(config: &Config) -> Self {
        let advertised = config.advertise_client_urls.iter();
        Self {
            hosts: config.host_whitelist.clone(),
            advertised: advertised.map(|url| url.host().to_owned()).collect(),
            origins: config.cors.clone(),
        }
    }

    /// The value of `Access-Control-Allow-Origin`, if `--cors` lists the request's origin.
    fn listed_origin(&self, request: &Request) -> Option<HeaderValue> {
        if self.origins.iter().any(|listed| listed == ANY) {
            return Some(HeaderValue::from_static(ANY));
        }
        let origin = text(request, ORIGIN)?;
        let is_listed = self.origins.iter().any(|it| is_same_origin(it, origin));
        request.headers().get(ORIGIN).filter(|_| is_listed).cloned()
    }

    fn allows_host(&self, host: &str, may_be_rebound: bool) -> bool {
        let is_host = |known: &String| known.eq_ignore_ascii_case(host);
        if !self.hosts.is_empty() {
            return self.hosts.iter().any(|it| it == ANY || is_host(it));
        }
        // No stranger's DNS decides where these lead.
        !may_be_rebound
            || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || host == "localhost"
            || self.advertised.iter().any(is_host)
    }
}

/// Puts the checks in front of a router.
pub(super) fn guard(router: Router, access: Access) -> Router {
    router.layer(middleware::from_fn_with_state(Arc::new(access), check))
}

async fn check(State(access): State<Arc<Access>>, request: Request, next: Next) -> Response {
    let authority = request.uri().authority().map(|it| it.as_str());
    let authority = authority.or_else(|| text(&request, HOST));
    let authority = authority.unwrap_or_default();
    let host = without_port(authority);
    let listed = access.listed_origin(&request);
    if !access.allows_host(host, listed.is_none() && may_be_rebound(&request)) {
        tracing::warn!(
            host,
            "rejecting HTTP request to prevent DNS rebinding attacks"
        );
        return plain(StatusCode::MISDIRECTED_REQUEST, &misdirected(host));
    }
    if let Some(origin) = request.headers().get(ORIGIN).filter(|_| listed.is_none()) {
        let origin = String::from_utf8_lossy(origin.as_bytes());
        // WebSocket libraries name the server itself.
        let own = origin.split_once("://");
        let own = own.map(|(scheme, _)| format!("{scheme}://{authority}"));
        if !own.is_some_and(|own| is_same_origin(&own, &origin)) {
            tracing::warn!(%origin, "rejecting HTTP request from an origin that --cors does not list");
            return plain(StatusCode::FORBIDDEN, &foreign(&origin));
        }
    }
    let mut response = if request.method() == Method::OPTIONS {
        Response::default()
    } else {
        next.run(request).await
    };
    if let Some(origin) = listed {
        let headers = response.headers_mut();
        let methods = HeaderValue::from_static("POST, GET, OPTIONS, PUT, DELETE");
        let names = HeaderValue::from_static("accept, content-type, authorization");
        headers.insert(ACCESS_CONTROL_ALLOW_METHODS, methods);
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.insert(ACCESS_CONTROL_ALLOW_HEADERS, names);
    }
    response
}

/// Whether the request may come from a page that has pointed its own name at the store.
fn may_be_rebound(request: &Request) -> bool {
    let has = |name: &str| request.headers().contains_key(name);
    // A page can change these two headers, but not remove them. Every browser claims to be Gecko or like it.
    let is_browser = has(ACCEPT_LANGUAGE.as_str())
        || text(request, USER_AGENT).is_some_and(|agent| agent.contains("Gecko"));
    if has(ORIGIN.as_str()) {
        return is_browser || !websocket::is_upgrade(request.headers());
    }
    // A page's GET of its own origin has no `Origin`. `Sec-Fetch-Mode` comes from Node's `fetch`, and from browsers only
    // for localhost and over TLS, where the certificate vouches for the name.
    let path = request.uri().path();
    is_browser
        && !has("sec-fetch-mode")
        && (path.starts_with("/v2/") || path.starts_with("/debug/"))
}

/// `--cors` always has the port, and browsers leave out the scheme's default.
fn is_same_origin(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|origin| {
        let is_tls = origin.starts_with("https:") || origin.starts_with("wss:");
        let port = if is_tls { ":443" } else { ":80" };
        origin.strip_suffix(port).unwrap_or(origin)
    });
    one.eq_ignore_ascii_case(other)
}

fn text(request: &Request, name: HeaderName) -> Option<&str> {
    request
        .headers()
        .get(name)
        .and_then(|value| value.to_str().ok())
}

fn without_port(host: &str) -> &str {
    gocompat::net::split_host_port(host).map_or(host, |(host, _)| host)
}

fn misdirected(host: &str) -> String {
    let host = crate::config::quote(host);
    format!(
        "\nThe Host header of this request is not in the list of known hosts.\n\n\
         Either call by a known name, or add the name to the list: --host-whitelist {host}\n\n\
         The list protects against DNS rebinding (CVE-2018-5702).\n"
    )
}

fn foreign(origin: &str) -> String {
    let origin = crate::config::quote(origin);
    format!(
        "The origin {origin} may not use this store. To allow it, list it with its port in --cors."
    )
}
