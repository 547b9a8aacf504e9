//! The signing keys of an OIDC issuer: found by discovery, and fetched again when a token does not verify with them.

use std::time::Duration;

use credentials::{Jwt, PublicKey};
use faults::FailureLog;
use parking_lot::RwLock;
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::authn::AuthnError;
use crate::authn::config::Issuer;
use crate::config_file::ConfigError;
use crate::webhook::{Client, ClientConfig};

const TIMEOUT: Duration = Duration::from_secs(10);
/// The least time between two fetches, so that forged tokens cannot flood the issuer.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
/// A larger discovery document or key set is a failure.
const MAX_DOCUMENT_BYTES: usize = 1 << 20;

pub(super) struct Provider {
    pub(super) config: Issuer,
    discovery: Client,
    /// The keys with their IDs.
    keys: RwLock<Vec<(String, PublicKey)>>,
    /// Held during a fetch.
    state: Mutex<State>,
    failures: FailureLog,
}

#[derive(Default)]
struct State {
    /// The client of `jwks_uri`, once discovery has succeeded.
    jwks: Option<Client>,
    /// When the last fetch began.
    began: Option<Instant>,
    /// Its outcome; `None` if it was cancelled.
    outcome: Option<Result<(), AuthnError>>,
}

/// Why an issuer's keys cannot be fetched.
#[derive(Debug, thiserror::Error)]
enum FetchError {
    #[error(transparent)]
    Client(#[from] ConfigError),
    #[error(transparent)]
    Call(#[from] crate::webhook::CallError),
    #[error("{0}: {1}")]
    Decode(String, #[source] serde_json::Error),
    #[error("the discovery document names another issuer, {0}")]
    OtherIssuer(Value),
    #[error("the discovery document has no jwks_uri")]
    NoJwksUri,
    #[error("the response is not a JSON web key set")]
    NoKeys,
}

impl Provider {
    pub(super) fn new(config: &Issuer) -> Result<Self, ConfigError> {
        let url = match config.discovery_url.as_str() {
            "" => format!(
                "{}/.well-known/openid-configuration",
                config.url.trim_end_matches('/')
            ),
            url => url.to_owned(),
        };
        Ok(Self {
            discovery: client(&url, config)?,
            config: config.clone(),
            keys: RwLock::default(),
            state: Mutex::default(),
            failures: FailureLog::default(),
        })
    }

    /// Verifies a token's signature.
    pub(super) async fn verify(&self, jwt: &Jwt<'_>) -> Result<(), AuthnError> {
        if self.has_signed(jwt) {
            return Ok(());
        }
        let refreshed = self.refresh().await;
        if self.has_signed(jwt) {
            return Ok(());
        }
        refreshed?;
        let why =
            "oidc: verify token: failed to verify signature: failed to verify id token signature";
        Err(AuthnError::rejected(why))
    }

    /// Fetches the keys. Concurrent callers share any fetch that began after they were called.
    pub(super) async fn refresh(&self) -> Result<(), AuthnError> {
        let called = Instant::now();
        let mut state = self.state.lock().await;
        if let Some(began) = state.began {
            match &state.outcome {
                Some(outcome) if began >= called => return outcome.clone(),
                _ => tokio::time::sleep_until(began + MIN_INTERVAL).await,
            }
        }
        (state.began, state.outcome) = (Some(Instant::now()), None);
        let fetched = self.fetch(&mut state.jwks).await;
        let outcome = fetched.map_err(|error| {
            self.failures
                .warn("fetch the keys of an OIDC issuer", &self.config.url, &error);
            AuthnError::Rejected(match self.keys.read().is_empty() {
                true => "oidc: authenticator not initialized".to_owned(),
                false => {
                    format!("oidc: verify token: failed to verify signature: fetching keys {error}")
                }
            })
        });
        state.outcome = Some(outcome.clone());
        outcome
    }

    fn has_signed(&self, jwt: &Jwt<'_>) -> bool {
        let keys = self.keys.read();
        keys.iter()
            .any(|(id, key)| (jwt.key_id.is_empty() || *id == jwt.key_id) && jwt.is_signed_by(key))
    }

    /// After a failure `jwks` is unset, so that discovery runs again in case the keys have moved.
    async fn fetch(&self, jwks: &mut Option<Client>) -> Result<(), FetchError> {
        let client = match jwks.take() {
            Some(client) => client,
            None => self.discover().await?,
        };
        let set = get(&client).await?;
        let keys = set["keys"].as_array().ok_or(FetchError::NoKeys)?;
        let keys = keys.iter().filter_map(|jwk| {
            let id = jwk["kid"].as_str().unwrap_or_default();
            Some((id.to_owned(), PublicKey::from_jwk(jwk)?))
        });
        *self.keys.write() = keys.collect();
        *jwks = Some(client);
        Ok(())
    }

    async fn discover(&self) -> Result<Client, FetchError> {
        let document = get(&self.discovery).await?;
        if document["issuer"] != self.config.url.as_str() {
            return Err(FetchError::OtherIssuer(document["issuer"].clone()));
        }
        let url = document["jwks_uri"].as_str().ok_or(FetchError::NoJwksUri)?;
        Ok(client(url, &self.config)?)
    }
}

fn client(url: &str, issuer: &Issuer) -> Result<Client, ConfigError> {
    let config = ClientConfig {
        ca: issuer.certificate_authority.clone().into_bytes(),
        ..ClientConfig::default()
    };
    Ok(Client::new(url, &config)?.with_response_limit(MAX_DOCUMENT_BYTES))
}

async fn get(client: &Client) -> Result<Value, FetchError> {
    let body = client.get(TIMEOUT).await?;
    serde_json::from_slice(&body)
        .map_err(|error| FetchError::Decode(client.url().to_owned(), error))
}
