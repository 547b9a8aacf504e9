//! Image credential providers: exec plugins that supply registry credentials for every pod of the node.
//!
//! ```text
//! CredentialProviderRequest {image} ─▶ stdin  plugin  stdout ─▶ CredentialProviderResponse {auth, cacheKeyType, cacheDuration}
//! ```
//!
//! A plugin that fails does not fail the pull, since the image may be public. Its stdout is never logged.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, Instant};
use std::{fmt, io};

use api::image::Name;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use tokio::process::Command;

use super::docker_config::Credentials;
use super::{exec, keyring};
use crate::base::credential_providers::{GoDuration, Provider};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Logins by image pattern.
type Logins = Map<String, Value>;

/// A provider and its cached responses.
pub(super) struct Plugin {
    provider: Provider,
    timeout: Duration,
    /// With their expiry, by [`Scope::key`].
    cache: Mutex<HashMap<String, (Instant, Logins)>>,
    /// Held during a run, so that pods that start together share one.
    running: tokio::sync::Mutex<()>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Response {
    api_version: String,
    kind: String,
    cache_key_type: Scope,
    cache_duration: Option<GoDuration>,
    auth: Option<Logins>,
}

/// The images that a response is good for.
#[derive(Clone, Copy, Deserialize)]
enum Scope {
    Image,
    Registry,
    Global,
}

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Run(#[from] io::Error),
    #[error("no response within {0:?}")]
    Timeout(Duration),
    #[error("{0}")]
    Exit(ExitStatus),
    #[error("its output is not a CredentialProviderResponse of the request's apiVersion")]
    Response,
    #[error(transparent)]
    Entry(#[from] keyring::Error),
}

impl Plugin {
    pub(super) fn new(provider: Provider) -> Self {
        Self {
            provider,
            timeout: TIMEOUT,
            cache: Mutex::default(),
            running: tokio::sync::Mutex::default(),
        }
    }

    /// Adds the plugin's credentials for an image, if it is responsible for that.
    pub(super) async fn add_credentials(&self, image: &str, found: &mut Credentials) {
        let repository = Name::split(image).repository();
        if !self
            .provider
            .match_images
            .iter()
            .any(|it| keyring::matches_image(it, &repository))
        {
            return;
        }
        let logins = tokio::time::timeout(self.timeout, self.logins(&repository)).await;
        let added = logins
            .unwrap_or(Err(Error::Timeout(self.timeout)))
            .and_then(|logins| {
                let logins =
                    gocompat::json::Document::parse(Value::Object(logins).to_string().as_bytes());
                let logins = logins.map_err(keyring::Error::from)?;
                Ok(found.add(&repository, &logins.root())?)
            });
        if let Err(error) = added {
            let provider = &self.provider.name;
            tracing::warn!(provider, image, %error, "failed to get credentials from a provider");
            found
                .error
                .get_or_insert(format!("credential provider {provider} failed: {error}"));
        }
    }

    async fn logins(&self, repository: &str) -> Result<Logins, Error> {
        if let Some(logins) = self.cached(repository, Instant::now()) {
            return Ok(logins);
        }
        let _running = self.running.lock().await;
        if let Some(logins) = self.cached(repository, Instant::now()) {
            return Ok(logins);
        }
        let response = self.run(repository).await?;
        let lifetime = response
            .cache_duration
            .unwrap_or(self.provider.default_cache_duration);
        let logins = response.auth.unwrap_or_default();
        let key = response.cache_key_type.key(repository).to_owned();
        self.cache
            .lock()
            .insert(key, (Instant::now() + lifetime.0, logins.clone()));
        Ok(logins)
    }

    fn cached(&self, repository: &str, now: Instant) -> Option<Logins> {
        let mut cache = self.cache.lock();
        cache.retain(|_, (expiry, _)| now < *expiry);
        let mut scopes = [Scope::Image, Scope::Registry, Scope::Global].into_iter();
        scopes.find_map(|scope| Some(cache.get(scope.key(repository))?.1.clone()))
    }

    async fn run(&self, repository: &str) -> Result<Response, Error> {
        let provider = &self.provider;
        let mut command = Command::new(&provider.program);
        command
            .args(provider.args.iter().flatten())
            .stderr(Stdio::piped());
        command.envs(
            provider
                .env
                .iter()
                .flatten()
                .map(|it| (&it.name, &it.value)),
        );
        let request = json!({"kind": "CredentialProviderRequest", "apiVersion": provider.api_version, "image": repository});
        let output = exec::run(command, format!("{request}\n").as_bytes()).await?;
        if !output.status.success() {
            // This is for the node's administrator, while the error reaches the pod's Events.
            let stderr = format!("{:.1000}", String::from_utf8_lossy(&output.stderr).trim());
            tracing::warn!(
                provider = provider.name,
                stderr,
                "failed to run a credential provider"
            );
            return Err(Error::Exit(output.status));
        }
        // A parse error could quote a password.
        let response = serde_json::from_slice::<Response>(&output.stdout).ok();
        let is_expected = |it: &Response| {
            it.kind == "CredentialProviderResponse" && it.api_version == provider.api_version
        };
        response.filter(is_expected).ok_or(Error::Response)
    }
}

impl fmt::Debug for Plugin {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_tuple("Plugin")
            .field(&self.provider.name)
            .finish()
    }
}

impl Scope {
    fn key(self, repository: &str) -> &str {
        match self {
            Self::Image => repository,
            Self::Registry => Name::split(repository).host,
            Self::Global => "",
        }
    }
}
