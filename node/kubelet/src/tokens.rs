//! Projected service account tokens: requested (TokenRequest) when a pod starts, and refreshed before they expire.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::{Pod, ServiceAccountTokenProjection};
use kube::Client;
use reconcile::call;
use reconcile::discovery::Resource;
use serde_json::json;

use crate::pod::PodExt;
use crate::references;
use crate::retry::Backoff;

/// The default token lifetime, in seconds.
const DEFAULT_EXPIRATION_SECONDS: i64 = 3600;
/// The maximum age at which a token is refreshed.
const MAX_AGE: SignedDuration = SignedDuration::from_hours(24);
/// A running pod waits no longer for an API server that does not respond.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(10);

/// The cache key of a token: its audience and its lifetime in seconds.
type Key = (String, i64);

/// The service account tokens of one pod.
#[derive(Clone, Debug, Default)]
pub struct Tokens {
    known: BTreeMap<Key, Token>,
    /// Why a token is missing.
    failure: String,
}

#[derive(Clone, Debug)]
struct Token {
    text: String,
    expiry: Option<Timestamp>,
    renew: Timestamp,
    backoff: Backoff,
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
        let wanted = references::projections(pod)
            .filter_map(|(.., source)| source.service_account_token.as_ref());
        // The known ones come first, so that none stays overdue behind a failure.
        let keys: Vec<Key> = self.known.keys().cloned().chain(wanted.map(key)).collect();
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
        let request = request_token(client, pod, key, now);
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

fn key(source: &ServiceAccountTokenProjection) -> Key {
    let audience = source.audience.clone().unwrap_or_default();
    (
        audience,
        source
            .expiration_seconds
            .unwrap_or(DEFAULT_EXPIRATION_SECONDS),
    )
}

async fn request_token(
    client: &Client,
    pod: &Pod,
    (audience, seconds): &Key,
    now: Timestamp,
) -> Result<Token, reconcile::Error> {
    let account = references::service_account(pod);
    let accounts = Resource::core("serviceaccounts", "ServiceAccount", true);
    let path = format!("{}/token", accounts.object(pod.namespace(), account));
    let audiences: Vec<&String> = Some(audience)
        .into_iter()
        .filter(|it| !it.is_empty())
        .collect();
    let request = json!({
        "apiVersion": "authentication.k8s.io/v1",
        "kind": "TokenRequest",
        "spec": {
            "audiences": audiences,
            "expirationSeconds": seconds,
            "boundObjectRef": {
                "apiVersion": "v1",
                "kind": "Pod",
                "name": pod.name(),
                "uid": pod.uid(),
            },
        },
    });
    let response = call::create(client, &path, &request).await?;
    let end: Option<Timestamp> = call::text(&response, "/status/expirationTimestamp")
        .parse()
        .ok();
    let requested = SignedDuration::from_secs(*seconds);
    let lifetime = end.map_or(requested, |end| end.duration_since(now));
    // Refresh at 80% of the lifetime, as Kubernetes does.
    let renew = reconcile::time::add(now, (lifetime / 5 * 4).min(MAX_AGE));
    Ok(Token {
        text: call::text(&response, "/status/token").to_owned(),
        expiry: end,
        renew,
        backoff: Backoff::default(),
    })
}
