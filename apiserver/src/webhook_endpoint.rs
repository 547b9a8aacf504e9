//! The endpoint of an admission or conversion webhook, as its `clientConfig` names it: a URL or a Service.
//!
//! A Service is resolved for each call, and reached over HTTP/1.1, so that calls spread over its endpoints.

mod metrics;

use std::sync::OnceLock;
use std::time::Duration;

use api::status::text::quote;
use api::unstructured::text;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http::Uri;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub(crate) use self::metrics::{AdmissionOutcome, Metrics};
use crate::cache::Cache;
use crate::config_file::ConfigError;
use crate::service_resolver::{self, ResolveError};
use crate::webhook::{
    CallError, Client, ClientConfig, Kubeconfig, Reply, ResponseError, TransportError, is_loopback,
};

const MIB: usize = 1024 * 1024;
/// A response may have this many bytes, which is the largest object as a patch in base64, and twice those of its
/// request, which some webhooks echo.
const RESPONSE_BASE: usize = 4 * MIB;
/// The largest response that is read as YAML if it is not JSON.
const YAML_MAX: usize = 64 * 1024;

/// The settings shared by all webhook calls of a server.
#[derive(Debug)]
pub(crate) struct Settings {
    /// Whether a Service is reached by an endpoint instead of its ClusterIP (`--enable-aggregator-routing`).
    by_endpoint: bool,
    pub(crate) metrics: Metrics,
    /// The kubeconfigs of `--admission-control-config-file`, set before the server starts.
    pub(crate) mutating_credentials: OnceLock<Kubeconfig>,
    pub(crate) validating_credentials: OnceLock<Kubeconfig>,
}

impl Settings {
    pub(crate) fn new(by_endpoint: bool, metrics: Metrics) -> Self {
        Self {
            by_endpoint,
            metrics,
            mutating_credentials: OnceLock::new(),
            validating_credentials: OnceLock::new(),
        }
    }
}

/// The server state that a webhook call needs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Caller<'a> {
    pub(crate) cache: &'a Cache,
    pub(crate) settings: &'a Settings,
}

/// One webhook's address and client.
#[derive(Debug)]
pub(crate) struct Endpoint {
    config: Value,
    timeout: Duration,
    /// Built on the first call: it may have to load the system's CAs.
    client: OnceLock<Result<Client, ConfigError>>,
}

/// An `AdmissionReview` or a `ConversionReview` that a webhook returned.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Review<T> {
    api_version: Option<String>,
    kind: Option<String>,
    pub(crate) response: Option<T>,
}

impl Endpoint {
    pub(crate) fn new(client_config: &Value, timeout: Duration) -> Self {
        Self {
            config: client_config.clone(),
            timeout,
            client: OnceLock::new(),
        }
    }

    /// Returns the client. `credentials` must be the same in every call.
    pub(crate) fn client(&self, credentials: Option<&Kubeconfig>) -> Result<&Client, &ConfigError> {
        let client = self.client.get_or_init(|| self.build(credentials));
        client.as_ref()
    }

    /// Posts a review, and decodes the one that comes back.
    pub(crate) async fn review<T: DeserializeOwned>(
        &self,
        client: &Client,
        caller: Caller<'_>,
        request: Bytes,
    ) -> Result<Review<T>, CallError> {
        let address = self.resolve(caller).map_err(|why| CallError::Transport {
            operation: "Post",
            url: client.url().to_owned(),
            source: TransportError::Unresolved(why),
        })?;
        let limit = (RESPONSE_BASE + 2 * request.len()).next_multiple_of(MIB);
        let reply = client.call(Some(request), address.as_deref(), self.timeout, limit);
        decode(&reply.await?).map_err(CallError::Response)
    }

    /// Returns the namespace, name and port of the Service, if there is one.
    fn service(&self) -> Option<(&str, &str, u16)> {
        let service = self.config.get("service").filter(|it| it.is_object())?;
        let port = service["port"].as_u64().and_then(|it| it.try_into().ok());
        let (namespace, name) = (text(&service["namespace"]), text(&service["name"]));
        Some((namespace, name, port.unwrap_or(443)))
    }

    fn resolve(&self, caller: Caller<'_>) -> Result<Option<String>, ResolveError> {
        let Some((namespace, name, port)) = self.service() else {
            return Ok(None);
        };
        let by_endpoint = caller.settings.by_endpoint;
        let (host, port) =
            service_resolver::resolve(caller.cache, (namespace, name), port, by_endpoint)?;
        Ok(Some(match host.contains(':') {
            true => format!("[{host}]:{port}"),
            false => format!("{host}:{port}"),
        }))
    }

    fn build(&self, credentials: Option<&Kubeconfig>) -> Result<Client, ConfigError> {
        let url = match self.service() {
            Some((namespace, name, port)) => {
                let path = text(&self.config["service"]["path"]);
                format!("https://{name}.{namespace}.svc:{port}{path}")
            }
            None => text(&self.config["url"]).to_owned(),
        };
        let uri: Uri = url
            .parse()
            .map_err(|error| ConfigError::context("Unparsable URL", error))?;
        let host = uri.host().unwrap_or_default();
        let target = format!("{host}:{}", uri.port_u16().unwrap_or(443));
        let ca = BASE64_STANDARD.decode(text(&self.config["caBundle"]));
        let config = ClientConfig {
            ca: ca.map_err(|error| ConfigError::context("invalid caBundle", error))?,
            is_http1: !is_loopback(host),
            is_service: self.service().is_some(),
            ..credentials
                .map_or_else(|| Ok(ClientConfig::default()), |it| it.for_target(&target))?
        };
        let url = format!(
            "https://{}/{}?timeout={}s",
            uri.authority().map_or("", |it| it.as_str()),
            uri.path().trim_matches('/'),
            self.timeout.as_secs()
        );
        Client::new(&url, &config)
    }
}

/// Why the review that a webhook has returned is not accepted.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidReview {
    #[error("expected webhook response of {expected}, got {found}")]
    Kind { expected: String, found: String },
    #[error("expected response.uid={}, got {}", quote(.expected), quote(.found))]
    Uid { expected: String, found: String },
    /// A field is missing, or must not be set.
    #[error("{0}")]
    Field(&'static str),
    /// The webhook reports a failure of its own.
    #[error("{0}")]
    Failed(String),
}

impl<T> Review<T> {
    /// Checks that the review names its own version and kind, which a `v1` review must.
    pub(crate) fn expect_kind(&self, api_version: &str, kind: &str) -> Result<(), InvalidReview> {
        let found_version = self.api_version.as_deref().unwrap_or_default();
        let found_kind = self.kind.as_deref().unwrap_or_default();
        if (found_version, found_kind) == (api_version, kind) {
            return Ok(());
        }
        let no_group = if found_version.contains('/') { "" } else { "/" };
        Err(InvalidReview::Kind {
            expected: format!("{api_version}, Kind={kind}"),
            found: format!("{no_group}{found_version}, Kind={found_kind}"),
        })
    }
}

/// Returns the first of a webhook's review versions that the server knows.
pub(crate) fn review_version(accepted: &Value) -> Option<&'static str> {
    let mut accepted = accepted.as_array()?.iter();
    accepted.find_map(|version| ["v1", "v1beta1"].into_iter().find(|it| version == it))
}

fn decode<T: DeserializeOwned>(reply: &Reply) -> Result<Review<T>, ResponseError> {
    if reply.body.is_empty() {
        return Err(ResponseError::Empty {
            code: reply.code,
            content_type: reply.content_type.clone(),
        });
    }
    let converted;
    let mut json = &*reply.body;
    if !json.trim_ascii_start().starts_with(b"{") && json.len() <= YAML_MAX {
        (converted, _) = api::wire::yaml::to_json(json)?;
        json = &converted;
    }
    // For Kubernetes' message on what is not a JSON object.
    api::wire::json::kind(json)?;
    serde_json::from_slice(json).map_err(ResponseError::Type)
}
