//! The HTTP client for webhooks of every sort: admission, conversion, authentication, authorization and audit.
//!
//! Connections are pooled. Each call has a timeout that covers the whole response, whose size is limited. Error
//! messages are client-go's.

mod connector;
mod error;
mod kubeconfig;
mod proxy;

use crate::config_file::ConfigError;
use std::fmt;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use api::status::text::quote;
use api::status::{Cause, Details, Reason, Status};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, USER_AGENT};
use http::{Method, Request, Uri};
use http_body::Body as _;
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use hyper_util::client::legacy;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use serde::Deserialize;

use connector::Connector;
pub(crate) use error::{CallError, ResponseError, TransportError};
pub(crate) use kubeconfig::Kubeconfig;

/// The default limit of a response's size.
const RESPONSE_LIMIT: usize = 16 * 1024 * 1024;
/// How much of an error response is quoted.
const QUOTED_MAX: usize = 2048;
const IDLE_CONNECTIONS: usize = 25;
const IDLE_TIMEOUT: Duration = Duration::from_secs(90);
/// A silent HTTP/2 connection is pinged after this long, or every call would go on waiting for a dead one.
const PING_INTERVAL: Duration = Duration::from_secs(15);

/// How a client verifies the server and identifies itself.
#[derive(Clone, Default)]
pub(crate) struct ClientConfig {
    /// The trusted CAs in PEM; those of the system if empty.
    pub(crate) ca: Vec<u8>,
    /// Whether any server certificate is accepted.
    pub(crate) is_insecure: bool,
    /// The name that the server's certificate must have; the URL's host if empty.
    pub(crate) server_name: String,
    /// The client certificate and its key, in PEM.
    pub(crate) cert: Vec<u8>,
    pub(crate) key: Vec<u8>,
    /// The same as files, which are reloaded when they change.
    pub(crate) cert_files: Option<(PathBuf, PathBuf)>,
    pub(crate) token: String,
    /// A file with the bearer token, which is read for each call.
    pub(crate) token_file: Option<PathBuf>,
    pub(crate) username: String,
    pub(crate) password: String,
    /// Whether to avoid HTTP/2, whose single connection a load balancer cannot spread.
    pub(crate) is_http1: bool,
    /// The proxy to use in place of the environment's.
    pub(crate) proxy_url: String,
    /// Whether the URL names a Service, which no proxy outside the cluster could reach.
    pub(crate) is_service: bool,
}

/// A client for one URL.
pub(crate) struct Client {
    url: String,
    uri: Uri,
    http: legacy::Client<Connector, Full<Bytes>>,
    authorization: Option<String>,
    token_file: Option<PathBuf>,
    response_limit: usize,
}

/// A successful response.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) code: u16,
    pub(crate) content_type: String,
    pub(crate) body: Bytes,
}

impl fmt::Debug for Client {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut out = out.debug_struct("Client");
        out.field("url", &self.url).finish_non_exhaustive()
    }
}

impl Client {
    /// Creates a client. It connects on its first call.
    pub(crate) fn new(url: &str, config: &ClientConfig) -> Result<Self, ConfigError> {
        let uri: Uri = url
            .parse()
            .map_err(|error| ConfigError::context(format!("invalid URL {}", quote(url)), error))?;
        let (Some("http" | "https"), Some(_)) = (uri.scheme_str(), uri.host()) else {
            return Err(format!("invalid URL {}: not HTTP or HTTPS", quote(url)).into());
        };
        let http = legacy::Client::builder(TokioExecutor::new())
            .timer(TokioTimer::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .pool_max_idle_per_host(IDLE_CONNECTIONS)
            .http2_keep_alive_interval(PING_INTERVAL)
            .build(Connector::new(&uri, config)?);
        let authorization = if !config.token.is_empty() {
            Some(format!("Bearer {}", config.token))
        } else if !config.username.is_empty() {
            let pair = format!("{}:{}", config.username, config.password);
            Some(format!("Basic {}", BASE64_STANDARD.encode(pair)))
        } else {
            None
        };
        Ok(Self {
            url: url.to_owned(),
            uri,
            http,
            authorization,
            token_file: config.token_file.clone(),
            response_limit: RESPONSE_LIMIT,
        })
    }

    /// Creates a client for the server and the user of a kubeconfig's current context.
    pub(crate) fn from_kubeconfig(path: &Path) -> Result<Self, ConfigError> {
        let (url, config) = Kubeconfig::read(path)?.current()?;
        Self::new(&url, &config)
    }

    /// Sets the limit of a response's size, in bytes.
    pub(crate) fn with_response_limit(mut self, bytes: usize) -> Self {
        self.response_limit = bytes;
        self
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// Posts JSON and returns the body of a successful response.
    pub(crate) async fn post(&self, json: Bytes, timeout: Duration) -> Result<Bytes, CallError> {
        Ok(self
            .call(Some(json), None, timeout, self.response_limit)
            .await?
            .body)
    }

    /// Returns the body of a successful response to GET.
    pub(crate) async fn get(&self, timeout: Duration) -> Result<Bytes, CallError> {
        Ok(self
            .call(None, None, timeout, self.response_limit)
            .await?
            .body)
    }

    /// Posts `json`, or sends a GET without it. `address` is the host and port to dial in place of the URL's.
    pub(crate) async fn call(
        &self,
        json: Option<Bytes>,
        address: Option<&str>,
        timeout: Duration,
        response_limit: usize,
    ) -> Result<Reply, CallError> {
        let (method, operation) = match json {
            Some(_) => (Method::POST, "Post"),
            None => (Method::GET, "Get"),
        };
        let exchange = self.exchange(&method, json.unwrap_or_default(), address, response_limit);
        let reply = tokio::time::timeout(timeout, exchange)
            .await
            .unwrap_or(Err(TransportError::Timeout))
            .map_err(|source| CallError::Transport {
                operation,
                url: self.url.clone(),
                source,
            })?;
        if (200..=206).contains(&reply.code) {
            return Ok(reply);
        }
        Err(CallError::Status(Box::new(error_status(&method, &reply))))
    }

    async fn exchange(
        &self,
        method: &Method,
        body: Bytes,
        address: Option<&str>,
        limit: usize,
    ) -> Result<Reply, TransportError> {
        let mut request = Request::builder()
            .method(method)
            .header(ACCEPT, "application/json, */*")
            .header(USER_AGENT, "kube-apiserver-admission");
        if method == Method::POST {
            request = request.header(CONTENT_TYPE, "application/json");
        }
        if let Some(authorization) = self.authorization().await? {
            request = request.header(AUTHORIZATION, authorization);
        }
        request = match (address, self.uri.authority()) {
            // The pool's key is the URI's authority, so that each endpoint has its own connections.
            (Some(address), Some(host)) => {
                let target = self.uri.path_and_query().map_or("/", |it| it.as_str());
                let uri = format!("https://{address}{target}");
                request.uri(uri).header(HOST, host.as_str())
            }
            _ => request.uri(&self.uri),
        };
        let request = request.body(Full::new(body))?;
        let response = self.http.request(request).await;
        let (parts, body) = response
            .map_err(|error| TransportError::Connection(error.into()))?
            .into_parts();

        if body.size_hint().lower() > limit as u64 {
            return Err(TransportError::TooLarge(limit));
        }
        let body = Limited::new(body, limit)
            .collect()
            .await
            .map_err(|error| match error.is::<LengthLimitError>() {
                true => TransportError::TooLarge(limit),
                false => TransportError::Connection(error),
            })?;
        let content_type = parts.headers.get(CONTENT_TYPE);
        let content_type = content_type.and_then(|value| value.to_str().ok());
        Ok(Reply {
            code: parts.status.as_u16(),
            content_type: content_type.unwrap_or_default().to_owned(),
            body: body.to_bytes(),
        })
    }

    async fn authorization(&self) -> Result<Option<String>, TransportError> {
        let Some(path) = &self.token_file else {
            return Ok(self.authorization.clone());
        };
        let token = tokio::fs::read_to_string(path).await;
        let token = token.map_err(|source| TransportError::TokenFile {
            path: path.clone(),
            source,
        })?;
        Ok(Some(format!("Bearer {}", token.trim())))
    }
}

/// A `Status` as a webhook sends it.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct WireStatus {
    kind: Option<String>,
    pub(crate) status: Option<String>,
    pub(crate) message: Option<String>,
    pub(crate) reason: Option<String>,
    code: Option<i32>,
    details: Option<WireDetails>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct WireDetails {
    name: String,
    group: String,
    kind: String,
    uid: String,
    causes: Option<Vec<WireCause>>,
    retry_after_seconds: u32,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct WireCause {
    reason: String,
    message: String,
    field: String,
}

impl WireStatus {
    /// Converts it to a failure. A reason that Kubernetes does not define is dropped.
    pub(crate) fn into_failure(self) -> Status {
        let is_it = |reason: &Reason| Some(reason.as_str()) == self.reason.as_deref();
        let reason = Reason::ALL.into_iter().find(is_it);
        let message = self.message.unwrap_or_default();
        let mut status = Status::failure(reason.unwrap_or(Reason::Unknown), message);
        status.code = u16::try_from(self.code.unwrap_or(0)).unwrap_or(0);
        status.details = self.details.map(|details| {
            let causes = details.causes.into_iter().flatten().map(|cause| Cause {
                reason: cause.reason,
                message: cause.message,
                field: cause.field,
            });
            Box::new(Details {
                name: details.name,
                group: details.group,
                kind: details.kind,
                uid: details.uid,
                causes: causes.collect(),
                retry_after_seconds: details.retry_after_seconds,
            })
        });
        status
    }
}

pub(crate) fn is_loopback(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|it| it.is_loopback())
}

/// Returns the `Status` in an error response, or else the generic one of its code.
fn error_status(method: &Method, reply: &Reply) -> Status {
    if let Ok(sent) = serde_json::from_slice::<WireStatus>(&reply.body)
        && sent.kind.as_deref() == Some("Status")
        && sent.status.as_deref() == Some("Failure")
    {
        return sent.into_failure();
    }
    let is_text = reply.content_type.is_empty() || reply.content_type.starts_with("text/");
    let text = String::from_utf8_lossy(&reply.body[..reply.body.len().min(QUOTED_MAX)]);
    let text = if is_text { text.trim() } else { "unknown" };
    Status::generic(reply.code, method.as_str(), "", "", "", text, 0)
}
