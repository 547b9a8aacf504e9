//! The HTTP client for the etcd v2 API, with failover across endpoints.
//!
//! - [`url`]: endpoint URLs, parsed and formatted as in Go.
//! - [`action`]: a request that is not yet tied to an endpoint.
//! - [`wire`]: one request and its response over HTTP/1.
//! - [`keys`], [`members`], [`auth`]: the requests and responses of each API.
//!
//! An endpoint that is unreachable or returns a status of 500 or above is skipped; a request that is not idempotent
//! fails with the first such endpoint. The endpoint that responded is tried first from then on.

use std::hash::{BuildHasher as _, Hasher as _, RandomState};
use std::io::Write;
use std::time::Duration;

use gocompat::quote::quote;
use http::StatusCode;
use http::header::LOCATION;
use tokio::time::Instant;

pub(crate) use self::action::{Action, HttpResponse};
pub(super) use self::error::Error;
pub(super) use self::url::Url;
pub(super) use self::wire::Secure;

mod action;
pub(super) mod auth;
mod error;
mod json;
pub(crate) mod keys;
pub(super) mod members;
pub(super) mod url;
mod wire;

/// How many redirections are followed.
const REDIRECTS_MAX: u32 = 10;

/// The user name and password for basic authentication.
#[derive(Clone, Debug)]
pub(super) struct Login {
    pub(super) user: Vec<u8>,
    pub(super) password: Vec<u8>,
}

/// A client of one cluster.
pub(super) struct Client {
    endpoints: Vec<Url>,
    /// The endpoint that is tried first.
    pinned: usize,
    secure: Secure,
    login: Option<Login>,
    /// The timeout for one endpoint's response headers.
    header_timeout: Option<Duration>,
    /// Whether requests are printed.
    pub(super) is_debug: bool,
}

impl Client {
    /// Creates a client that tries these endpoints in random order.
    pub(super) fn new(
        endpoints: Vec<Url>,
        secure: Secure,
        login: Option<Login>,
        header_timeout: Option<Duration>,
        is_debug: bool,
    ) -> Self {
        Self {
            endpoints: shuffled(endpoints),
            pinned: 0,
            secure,
            login,
            header_timeout,
            is_debug,
        }
    }

    /// Joins the endpoints into a string.
    pub(super) fn endpoints_joined(&self, separator: &str) -> String {
        let endpoints: Vec<String> = self.endpoints.iter().map(Url::to_string).collect();
        endpoints.join(separator)
    }

    /// Replaces the endpoints by those of all members.
    pub(super) async fn sync(
        &mut self,
        deadline: Option<Instant>,
        stderr: &mut (dyn Write + Send),
    ) -> Result<(), Error> {
        let response = self.request(&members::list(), deadline, stderr).await?;
        let members = members::decode_list(&response)?;
        let urls = members.iter().flat_map(|member| &member.client_urls);
        let urls: Result<Vec<Url>, _> = urls.map(|url| Url::parse(url)).collect();
        let urls = urls.map_err(Error::other)?;
        if urls.is_empty() {
            return Err(Error::NoEndpoints);
        }
        let texts = |urls: &[Url]| {
            let mut texts: Vec<String> = urls.iter().map(Url::to_string).collect();
            texts.sort_unstable();
            texts
        };
        if texts(&urls) != texts(&self.endpoints) {
            self.endpoints = shuffled(urls);
            self.pinned = 0;
        }
        Ok(())
    }

    /// Tries the endpoints in turn, and returns the first response.
    pub(super) async fn request(
        &mut self,
        action: &Action,
        deadline: Option<Instant>,
        stderr: &mut (dyn Write + Send),
    ) -> Result<HttpResponse, Error> {
        let count = self.endpoints.len();
        let mut errors = Vec::new();
        for at in self.pinned..self.pinned + count {
            let at = at % count;
            let url = self.endpoints[at].clone();
            let outcome = self.send_to_endpoint(&url, action, deadline, stderr).await;
            let why = match outcome {
                // Outside /v2, a 404 says nothing about the API.
                Ok(response)
                    if response.is_unrouted() && action.url(&url).path.starts_with(b"/v2/") =>
                {
                    return Err(Error::NotServed(url.to_string()));
                }
                Ok(response) => match server_error(&url, response.status) {
                    None => {
                        self.pinned = at;
                        return Ok(response);
                    }
                    Some(why) => why,
                },
                Err(why @ Error::Deadline) => return Err(why),
                Err(why) => why,
            };
            if action.is_once {
                self.pinned = (at + 1) % count;
                return Err(why);
            }
            errors.push(why);
        }
        Err(Error::Cluster(errors))
    }

    /// Sends a request to one endpoint, following redirects.
    async fn send_to_endpoint(
        &mut self,
        endpoint: &Url,
        action: &Action,
        deadline: Option<Instant>,
        stderr: &mut (dyn Write + Send),
    ) -> Result<HttpResponse, Error> {
        let mut url = action.url(endpoint);
        let mut hops = 0;
        loop {
            self.show(&url, action, stderr)?;
            let response = self.once(endpoint, &url, action, deadline).await?;
            if !response.status.is_redirection() {
                return Ok(response);
            }
            let location = response.headers.get(LOCATION);
            let location = location.map(|value| String::from_utf8_lossy(value.as_bytes()));
            let location = location.filter(|text| !text.is_empty());
            let location = location.ok_or_else(|| Error::other("location header not set"))?;
            url = Url::parse(&location)
                .map_err(|_| Error::Other(format!("location header not valid URL: {location}")))?;
            hops += 1;
            if hops > REDIRECTS_MAX {
                return Err(Error::other("client: too many redirects"));
            }
        }
    }

    /// Performs one round trip, with timeouts.
    async fn once(
        &mut self,
        endpoint: &Url,
        url: &Url,
        action: &Action,
        deadline: Option<Instant>,
    ) -> Result<HttpResponse, Error> {
        let header_timeout = self.header_timeout.filter(|_| !action.is_wait);
        let request = action.request(url, self.login.as_ref())?;
        let secure = &mut self.secure;
        let exchange = async {
            let sent = wire::send(url, secure, request);
            let head = match header_timeout {
                Some(limit) => match tokio::time::timeout(limit, sent).await {
                    Ok(head) => head?,
                    Err(_) => {
                        return Err(Error::Other(format!(
                            "client: endpoint {endpoint} exceeded header timeout"
                        )));
                    }
                },
                None => sent.await?,
            };
            wire::read(head).await
        };
        match deadline {
            None => exchange.await,
            Some(deadline) if deadline <= Instant::now() => Err(Error::Deadline),
            Some(deadline) => match tokio::time::timeout_at(deadline, exchange).await {
                Ok(outcome) => outcome,
                Err(_) => Err(Error::Deadline),
            },
        }
    }

    /// GETs a URL outside the v2 API.
    pub(super) async fn get(&mut self, url: &str) -> Result<HttpResponse, Error> {
        let url = Url::parse(url).map_err(Error::other)?;
        let action = Action::get();
        let request = action.request(&url, None)?;
        let head = wire::send(&url, &mut self.secure, request).await?;
        wire::read(head).await
    }

    fn show(
        &self,
        url: &Url,
        action: &Action,
        stderr: &mut (dyn Write + Send),
    ) -> Result<(), Error> {
        if !self.is_debug {
            return Ok(());
        }
        let body = action.body.as_ref();
        let body = body.map_or_else(String::new, |body| format!(" -d {}", quote(body)));
        writeln!(
            stderr,
            "cURL Command: curl -X {} {url}{body}",
            action.method
        )
        .map_err(Error::other)
    }
}

/// Converts a 5xx status to an error.
fn server_error(url: &Url, status: StatusCode) -> Option<Error> {
    if !status.is_server_error() {
        return None;
    }
    Some(Error::Other(match status.as_u16() {
        500 | 503 => format!("client: etcd member {url} has no leader"),
        _ => format!(
            "client: etcd member {url} returns server error [{}]",
            status.canonical_reason().unwrap_or_default()
        ),
    }))
}

/// Shuffles the endpoints (Fisher-Yates), so that clients do not all try the same member first.
fn shuffled(mut urls: Vec<Url>) -> Vec<Url> {
    for at in (1..urls.len()).rev() {
        // Each `RandomState` has its own random key.
        let random = RandomState::new().build_hasher().finish();
        let other = random % (at as u64 + 1);
        urls.swap(at, usize::try_from(other).unwrap_or(at));
    }
    urls
}
