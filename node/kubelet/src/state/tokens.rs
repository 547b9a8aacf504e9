//! Projected service account tokens: requested (TokenRequest) when a pod starts, and refreshed before they expire.

mod request;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Pod, ServiceAccountTokenProjection};
use kube::Client;

use crate::base::pod::PodExt;
pub use request::TokenRequest;
use request::{DEFAULT_EXPIRATION_SECONDS, Key, Token, key, projected};

/// A running pod waits no longer for an API server that does not respond.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(10);

/// The service account tokens of one pod.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tokens {
    known: BTreeMap<Key, Token>,
    /// Why a token is missing.
    failure: String,
}

impl Tokens {
    /// The token of a projection, or why there is none.
    pub(crate) fn get(&self, source: &ServiceAccountTokenProjection) -> Result<&str, &str> {
        let token = self.known.get(&key(source));
        token.map(|it| it.text.as_str()).ok_or(&self.failure)
    }

    /// When the next token must be refreshed.
    #[must_use]
    pub(crate) fn renew(&self) -> Option<Timestamp> {
        self.known.values().map(|token| token.renew).min()
    }

    /// Fetches the tokens that a pod lacks, and refreshes those that are due. A token is kept if that fails.
    pub(crate) async fn fetch(&mut self, client: &Client, pod: &Pod, now: Timestamp) {
        // The known ones come first, so that none stays overdue behind a failure.
        let keys: Vec<Key> = self.known.keys().cloned().chain(projected(pod)).collect();
        for key in keys {
            if let Err(error) = self.refresh(client, pod, &key, now).await {
                self.failure = error.to_string();
                return;
            }
        }
    }

    /// As [`Tokens::fetch`], for one audience and lifetime. Returns the token and when it expires.
    pub(crate) async fn fetch_one(
        &mut self,
        client: &Client,
        pod: &Pod,
        (audience, seconds): (String, Option<i64>),
        now: Timestamp,
    ) -> Result<(String, Option<String>), reconcile::Error> {
        let key = (audience, seconds.unwrap_or(DEFAULT_EXPIRATION_SECONDS));
        self.refresh(client, pod, &key, now).await?;
        let token = &self.known[&key];
        Ok((token.text.clone(), token.expiry.map(|it| it.to_string())))
    }

    async fn refresh(
        &mut self,
        client: &Client,
        pod: &Pod,
        key: &Key,
        now: Timestamp,
    ) -> Result<(), reconcile::Error> {
        let request = async { TokenRequest::new(pod, key.clone()).send(client, now).await };
        let Some(token) = self.known.get_mut(key) else {
            self.known.insert(key.clone(), request.await?);
            return Ok(());
        };
        if now < token.renew {
            return Ok(());
        }
        let error = match tokio::time::timeout(REFRESH_TIMEOUT, request).await {
            Ok(Ok(fresh)) => {
                *token = fresh;
                return Ok(());
            }
            Ok(Err(error)) => error.to_string(),
            Err(error) => error.to_string(),
        };
        if !token.backoff.has_failed() {
            tracing::warn!(
                pod = pod.full_name(),
                error,
                "failed to refresh service account token, keeping the current one"
            );
        }
        token.renew = token.backoff.next_attempt();
        Ok(())
    }
}
