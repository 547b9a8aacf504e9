//! Reverse proxy to an extension API server behind a Service, which passes the user's identity in front-proxy headers.

use std::sync::Arc;

use bytes::Bytes;
use http::header::ACCEPT;
use http::request::Parts;
use http::{HeaderValue, Request, Response};
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::upgrade::OnUpgrade;
use serde_json::Value;
use tls::Trust;
use tower::BoxError;

use super::registration::Reference;
use super::{Aggregation, resolver};
use crate::authn::{self, User};
use crate::cache::Cache;
use crate::connect::pass::{self, Way};
use crate::connect::{authority, dial, forward, headers};
use crate::serve::Body;

/// The maximum size of a discovery or OpenAPI document, in bytes.
const DOCUMENT_MAX: usize = 8 * 1024 * 1024;

/// A client for one extension API server.
#[derive(Debug)]
pub struct Remote {
    pub(crate) reference: Reference,
    /// An error if the TLS settings of the APIService or the flags are invalid.
    client: Result<tls::Client, tls::Error>,
    by_endpoint: bool,
}

/// Why a proxied request got no response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProxyError {
    /// The APIService's connection settings are invalid.
    #[error("{0}")]
    Setup(String),
    /// The Service cannot be resolved to an address.
    #[error(transparent)]
    Unresolved(resolver::ResolveError),
    /// The connection could not be established, or was closed.
    #[error("{0}")]
    Broken(BoxError),
}

impl ProxyError {
    fn broken(cause: impl Into<BoxError>) -> Self {
        Self::Broken(cause.into())
    }
}

impl Remote {
    /// The server that an APIService names.
    pub(crate) fn new(reference: Reference, aggregation: &Aggregation) -> Arc<Self> {
        let trust = match (&*reference.ca_bundle, reference.skips_tls_verify) {
            (_, true) => Trust::Anybody,
            (&[], false) => Trust::Checked,
            (ca_bundle, false) => Trust::Those(ca_bundle),
        };
        Arc::new(Self {
            client: tls::Client::new(&aggregation.identity, trust),
            by_endpoint: aggregation.by_endpoint,
            reference,
        })
    }

    /// The service and its EndpointSlices.
    pub(crate) fn objects(&self, cache: &Cache) -> (Option<Value>, Vec<Value>) {
        let (namespace, name) = (&self.reference.namespace, &self.reference.name);
        (
            resolver::service(cache, namespace, name),
            resolver::slices(cache, namespace, name),
        )
    }

    /// Host and port of the server.
    pub(crate) fn address(&self, cache: &Cache) -> Result<resolver::HostPort, ProxyError> {
        let service = (&*self.reference.namespace, &*self.reference.name);
        resolver::resolve(cache, service, self.reference.port, self.by_endpoint)
            .map_err(ProxyError::Unresolved)
    }

    async fn connect(
        &self,
        (host, port): &resolver::HostPort,
        target: String,
    ) -> Result<Way, ProxyError> {
        let client = self.client.as_ref();
        let client = client.map_err(|why| ProxyError::Setup(why.to_string()))?;
        let socket = dial::endpoint(host, *port).await;
        let socket = socket.map_err(ProxyError::broken)?;
        let io = dial::secured(client, &self.reference.host(), socket).await;
        Ok(Way {
            io: io.map_err(ProxyError::broken)?,
            authority: authority(host, *port),
            target,
        })
    }

    /// Proxies a request as the given user, replacing any identity headers it carries.
    ///
    /// # Errors
    /// The backend did not respond.
    pub(crate) async fn pass<B>(
        &self,
        cache: &Cache,
        user: &User,
        mut parts: Parts,
        body: B,
    ) -> Result<Response<Body>, ProxyError>
    where
        B: http_body::Body<Data = Bytes> + Unpin,
        B::Error: std::fmt::Display,
    {
        let target = parts.uri.path_and_query().map_or("/", |it| it.as_str());
        let connection = self
            .connect(&self.address(cache)?, target.to_owned())
            .await?;
        authn::set_identity_headers(user, &mut parts.headers).map_err(ProxyError::broken)?;
        let response = match parts.extensions.remove::<OnUpgrade>() {
            Some(client) if headers::is_upgrade(&parts.headers) => {
                pass::tunnel(connection, parts, client).await
            }
            _ => {
                let path = parts.uri.path().to_owned();
                forward::onward(connection, ("", &path), parts, body).await
            }
        };
        response.map_err(ProxyError::broken)
    }

    /// Fetches a document as this server's own superuser, and returns the status code and body.
    ///
    /// # Errors
    /// The backend did not respond.
    pub(crate) async fn get(
        &self,
        address: &resolver::HostPort,
        path: &str,
    ) -> Result<(u16, Bytes), ProxyError> {
        let connection = self.connect(address, path.to_owned()).await?;
        let user = User {
            name: "system:kube-aggregator".to_owned(),
            groups: vec!["system:masters".to_owned()],
            ..User::default()
        };
        let (mut parts, ()) = Request::new(()).into_parts();
        parts
            .headers
            .insert(ACCEPT, HeaderValue::from_static("application/json"));
        authn::set_identity_headers(&user, &mut parts.headers).map_err(ProxyError::broken)?;
        let response = pass::send(connection, parts, Empty::<Bytes>::new()).await;
        let response = response.map_err(ProxyError::broken)?;
        let code = response.status().as_u16();
        let body = Limited::new(response.into_body(), DOCUMENT_MAX)
            .collect()
            .await;
        let body = body.map_err(ProxyError::Broken)?;
        Ok((code, body.to_bytes()))
    }
}
