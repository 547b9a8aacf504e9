//! An HTTP request of the v2 API, independent of the endpoint it is sent to, and its response.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use http::{HeaderMap, Method, Request, Response, StatusCode};
use http_body_util::Full;
use serde::de::DeserializeOwned;

use super::url::{canonical, clean};
use super::{Error, Login, Url, json};

/// The target of a request.
#[derive(Clone, Debug)]
enum Route {
    /// The endpoint's URL itself.
    Here,
    /// A key; a trailing slash is kept.
    Key(Vec<u8>),
    /// Any other path under the endpoint.
    Below(Vec<u8>),
}

/// A v2 API request, not yet tied to an endpoint.
#[derive(Clone, Debug)]
pub(crate) struct Action {
    pub(super) method: Method,
    route: Route,
    /// The query parameters, sorted by name.
    parameters: Vec<(&'static str, Vec<u8>)>,
    content_type: Option<&'static str>,
    pub(super) body: Option<Vec<u8>>,
    /// The request must not be retried on another endpoint.
    pub(super) is_once: bool,
    /// A long poll, whose response has no timeout.
    pub(super) is_wait: bool,
}

impl Action {
    fn new(method: Method, route: Route) -> Self {
        Self {
            method,
            route,
            parameters: Vec::new(),
            content_type: None,
            body: None,
            is_once: false,
            is_wait: false,
        }
    }

    /// GETs a URL itself.
    pub(super) fn get() -> Self {
        Self::new(Method::GET, Route::Here)
    }

    /// A request of the keys API.
    pub(super) fn key(method: Method, key: &[u8]) -> Self {
        Self::new(method, Route::Key(key.to_vec()))
    }

    /// A request for the given path segments under the endpoint.
    pub(super) fn below(method: Method, parts: &[&[u8]]) -> Self {
        Self::new(method, Route::Below(parts.join(&b'/')))
    }

    /// Adds a query parameter.
    pub(super) fn with(mut self, name: &'static str, value: impl Into<Vec<u8>>) -> Self {
        self.parameters.push((name, value.into()));
        self.parameters.sort_unstable();
        self
    }

    /// Sets a form as the body.
    pub(super) fn form(mut self, fields: &[(&'static str, Vec<u8>)]) -> Self {
        self.content_type = Some("application/x-www-form-urlencoded");
        self.body = Some(encode(fields).into_bytes());
        self
    }

    /// Sets the form content type, without a body.
    pub(super) fn empty_form(mut self) -> Self {
        self.content_type = Some("application/x-www-form-urlencoded");
        self
    }

    /// Sets the JSON content type and an optional body.
    pub(super) fn json(mut self, body: Option<Vec<u8>>) -> Self {
        self.content_type = Some("application/json");
        self.body = body;
        self
    }

    /// Disables retries on other endpoints.
    pub(super) fn once(mut self) -> Self {
        self.is_once = true;
        self
    }

    /// Marks the request as a long poll.
    pub(super) fn wait(mut self) -> Self {
        self.is_wait = true;
        self
    }

    /// Returns the request's URL at an endpoint.
    pub(super) fn url(&self, endpoint: &Url) -> Url {
        let mut url = endpoint.clone();
        match &self.route {
            Route::Here => return url,
            Route::Key(key) => {
                let slash: &[u8] = match key.first() {
                    None | Some(b'/') => b"",
                    Some(_) => b"/",
                };
                let path = [&url.path, &b"/v2/keys"[..], slash, key].concat();
                url.path = canonical(&path);
            }
            Route::Below(below) => {
                let path = [&url.path[..], below].join(&b'/');
                url.path = clean(&path);
            }
        }
        if !self.parameters.is_empty() {
            url.query = Some(encode(&self.parameters));
        }
        url
    }

    /// Builds the HTTP request for a client that adds the host and the login.
    pub(crate) fn bare(&self) -> Result<Request<Full<Bytes>>, Error> {
        let anywhere = Url::parse("http://etcd").map_err(Error::other)?;
        self.request(&self.url(&anywhere), None)
    }

    /// Builds the HTTP request for an endpoint.
    pub(super) fn request(
        &self,
        url: &Url,
        login: Option<&Login>,
    ) -> Result<Request<Full<Bytes>>, Error> {
        let mut request = Request::builder()
            .method(self.method.clone())
            .uri(url.request_uri())
            .header(HOST, &url.host);
        if let Some(kind) = self.content_type {
            request = request.header(CONTENT_TYPE, kind);
        }
        if let Some(Login { user, password }) = login {
            let both = STANDARD.encode([user, &b":"[..], password].concat());
            request = request.header(AUTHORIZATION, format!("Basic {both}"));
        }
        let body = self.body.clone().unwrap_or_default();
        let request = request.body(Full::new(Bytes::from(body)));
        request.map_err(|why| Error::Other(why.to_string()))
    }
}

/// `name=value&…`, as in forms and queries.
fn encode(fields: &[(&'static str, Vec<u8>)]) -> String {
    let pairs: Vec<String> = fields
        .iter()
        .map(|(name, value)| format!("{name}={}", gocompat::url::escape_query(value)))
        .collect();
    pairs.join("&")
}

/// A server's response.
#[derive(Debug)]
pub(crate) struct HttpResponse {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

impl From<Response<Bytes>> for HttpResponse {
    fn from(response: Response<Bytes>) -> Self {
        let (head, body) = response.into_parts();
        Self {
            status: head.status,
            headers: head.headers,
            body,
        }
    }
}

impl HttpResponse {
    /// Decodes the body as JSON.
    pub(crate) fn json<T: DeserializeOwned>(&self) -> Result<T, Error> {
        json::read(&self.body)
    }

    /// Whether this is a member's default 404; those of the v2 API have a JSON body.
    pub(crate) fn is_unrouted(&self) -> bool {
        self.status == StatusCode::NOT_FOUND && self.body.starts_with(b"404 page not found")
    }

    /// Fails unless the status is one of these.
    pub(super) fn expect(&self, wanted: &[StatusCode]) -> Result<(), Error> {
        match wanted.contains(&self.status) {
            true => Ok(()),
            false => Err(Error::Other(format!(
                "unexpected status code {}",
                self.status.as_u16()
            ))),
        }
    }
}
