//! HTTP requests to one registry endpoint, through redirects and authentication challenges.
//!
//! Authorization is kept per origin. The pull's credentials answer only the endpoint's own challenges: the target of a
//! redirect gets an anonymous token, and never sees the token of another origin.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue};
use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder, Method, Response, StatusCode, Url};
use webpki_root_certs::TLS_SERVER_ROOT_CERTS;

use super::access::{Authorizer, Credentials};
use super::hosts::Endpoint;
use super::redirect::{self, MAX_REDIRECTS, is_same_registry};
use super::retry::{Cause, Failure};
use super::route::Route;
use crate::image::Error;
use crate::image::local_host::HostThread;

/// How long a registry may take for a response's headers, or pause within its body.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// The connections and tokens of one pull at one endpoint.
pub(super) struct Transport {
    route: Route,
    /// The endpoint's configured headers.
    headers: HeaderMap,
    /// `None` for a host that is no registry, whose challenges get no answer.
    credentials: Option<Credentials>,
    repository: String,
    /// The `Authorization` value that was obtained last, by origin.
    authorizations: Mutex<HashMap<String, HeaderValue>>,
}

impl Transport {
    pub(super) fn new(
        endpoint: &Endpoint,
        credentials: Option<Credentials>,
        repository: &str,
        host_thread: Option<Arc<HostThread>>,
    ) -> Result<Self, Error> {
        let options = tls::HttpsOptions {
            authorities: &endpoint.authorities,
            fallback_roots: TLS_SERVER_ROOT_CERTS,
            identities: &endpoint.identities,
            skip_verify: endpoint.skip_verify,
        };
        // Without the login that a URL may have.
        let host = endpoint.host.rsplit('@').next().unwrap_or_default();
        let config = options.client_config().map_err(|error| {
            Error::Unusable(format!("failed to load the TLS files of {host}: {error}"))
        })?;
        let mut headers = HeaderMap::new();
        for (name, value) in &endpoint.headers {
            let invalid = || Error::Unusable(format!("invalid HTTP header {name:?}"));
            let name = HeaderName::try_from(name).map_err(|_| invalid())?;
            headers.append(name, HeaderValue::try_from(value).map_err(|_| invalid())?);
        }
        let url = Url::parse(&endpoint.url).ok();
        let route = Route::new(|| builder(config.clone()), url, host_thread);
        Ok(Self {
            route: route.map_err(|error| Failure::network(error).error)?,
            headers,
            credentials,
            repository: repository.to_owned(),
            authorizations: Mutex::default(),
        })
    }

    /// Requests a URL of the endpoint, and returns the response if it is a success.
    pub(super) async fn request(
        &self,
        method: Method,
        first: &Url,
        headers: HeaderMap,
    ) -> Result<Response, Failure> {
        let mut url = first.clone();
        for _ in 0..=MAX_REDIRECTS {
            let is_own = self.credentials.is_some() && is_same_registry(first, &url);
            let sent = self.send(&method, &url, &headers, is_own).await;
            let response = sent.map_err(|failure| {
                failure.map(|error| match error {
                    Error::Denied if !is_own => redirect::denied_at(&url),
                    other => other,
                })
            })?;
            if response.status().is_success() {
                return Ok(response);
            }
            match redirect::target(&response) {
                Some(target) => url = target,
                None => return Err(Failure::status(&method, response).await),
            }
        }
        Err(redirect::too_many(first).into())
    }

    /// Sends a request to one origin, and answers up to two challenges.
    async fn send(
        &self,
        method: &Method,
        url: &Url,
        headers: &HeaderMap,
        is_own: bool,
    ) -> Result<Response, Failure> {
        let mut configured = self.headers.clone();
        let mut login = self.credentials.as_ref();
        if !is_own {
            login = login.and(Some(&Credentials::Anonymous));
            redirect::remove_secrets(&mut configured);
        }
        let origin = url.origin().ascii_serialization();
        let mut authorization = self.authorizations.lock().get(&origin).cloned();
        let mut challenges = 0;
        loop {
            let mut all = configured.clone();
            all.extend(headers.clone());
            if let Some(authorization) = &authorization {
                all.insert(AUTHORIZATION, authorization.clone());
            }
            let request = self.route.client.request(method.clone(), url.clone());
            let request = request.headers(all).build().map_err(Failure::network)?;
            let response = self.route.send(&request).await?;
            if response.status() != StatusCode::UNAUTHORIZED {
                return Ok(response);
            }
            let login = login.ok_or(Error::Denied)?;
            challenges += 1;
            if challenges > 2 {
                return Err(Error::Denied.into());
            }
            let authorizer = Authorizer {
                route: &self.route,
                headers: &configured,
                login,
                repository: &self.repository,
                is_repeated: challenges > 1,
            };
            let new = authorizer.authorize(response.headers()).await;
            let new = new.map_err(|failure| Failure {
                cause: Cause::Unauthorized,
                ..failure
            })?;
            let new = HeaderValue::try_from(new).map_err(|_| Error::Denied)?;
            // Repeating a wrong password only brings a lockout nearer.
            if authorizer.is_repeated && authorization.as_ref() == Some(&new) {
                return Err(Error::Denied.into());
            }
            self.authorizations
                .lock()
                .insert(origin.clone(), new.clone());
            authorization = Some(new);
        }
    }
}

fn builder(config: rustls::ClientConfig) -> ClientBuilder {
    Client::builder()
        .tls_backend_preconfigured(config)
        .redirect(Policy::none())
        .read_timeout(IDLE_TIMEOUT)
        .connect_timeout(CONNECT_TIMEOUT)
        .user_agent(concat!("pintle/", env!("CARGO_PKG_VERSION")))
}
