//! The TokenRequest for a token that is bound to a pod.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::{Pod, ServiceAccountTokenProjection};
use kube::Client;
use reconcile::call;
use reconcile::discovery::Resource;
use serde_json::json;

use crate::base::pod::PodExt;
use crate::base::references;
use crate::base::retry::Backoff;

/// The default token lifetime, in seconds.
pub(super) const DEFAULT_EXPIRATION_SECONDS: i64 = 3600;
/// The maximum age at which a token is refreshed.
const MAX_AGE: SignedDuration = SignedDuration::from_hours(24);

/// The cache key of a token: its audience and its lifetime in seconds.
pub(super) type Key = (String, i64);

/// A request that can be sent again without its pod.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TokenRequest {
    path: String,
    pod: String,
    uid: String,
    key: Key,
}

#[derive(Clone, Debug)]
pub(super) struct Token {
    pub(super) text: String,
    pub(super) expiry: Option<Timestamp>,
    pub(super) renew: Timestamp,
    pub(super) backoff: Backoff,
}

impl TokenRequest {
    /// The requests for a pod's projected volumes.
    pub fn all_of(pod: &Pod) -> impl Iterator<Item = Self> {
        projected(pod).map(|key| Self::new(pod, key))
    }

    /// Requests a token and discards it, as a simulated node does. Returns when to refresh it.
    ///
    /// # Errors
    /// The request has failed.
    pub async fn simulate(&self, client: &Client) -> Result<Timestamp, reconcile::Error> {
        Ok(self.send(client, Timestamp::now()).await?.renew)
    }

    pub(super) fn new(pod: &Pod, key: Key) -> Self {
        let accounts = Resource::core("serviceaccounts", "ServiceAccount", true);
        let account = accounts.object(pod.namespace(), references::service_account(pod));
        Self {
            path: format!("{account}/token"),
            pod: pod.name().to_owned(),
            uid: pod.uid().to_owned(),
            key,
        }
    }

    pub(super) async fn send(
        &self,
        client: &Client,
        now: Timestamp,
    ) -> Result<Token, reconcile::Error> {
        let (audience, seconds) = &self.key;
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
                    "name": self.pod,
                    "uid": self.uid,
                },
            },
        });
        let response = call::create(client, &self.path, &request).await?;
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
}

/// The keys of the tokens in a pod's projected volumes.
pub(super) fn projected(pod: &Pod) -> impl Iterator<Item = Key> {
    references::projections(pod)
        .filter_map(|(.., source)| source.service_account_token.as_ref())
        .map(key)
}

pub(super) fn key(source: &ServiceAccountTokenProjection) -> Key {
    let audience = source.audience.clone().unwrap_or_default();
    (
        audience,
        source
            .expiration_seconds
            .unwrap_or(DEFAULT_EXPIRATION_SECONDS),
    )
}
