//! Webhook token authentication (`--authentication-token-webhook-config-file`).

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;

use super::{Authenticated, AuthnError, User, common};
use crate::config_file::ConfigError;
use crate::flags::auth::AuthFlags;
use crate::review_client::{MAX_TIMEOUT, ReviewClient};
use crate::webhook::Client;

const DEFAULT_TTL: Duration = Duration::from_secs(120);

/// Authenticates bearer tokens by posting TokenReviews.
pub(crate) struct TokenWebhook {
    client: ReviewClient<ReviewStatus>,
    api_version: String,
    ttl: Duration,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ReviewStatus {
    authenticated: bool,
    user: UserInfo,
    audiences: Vec<String>,
    error: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct UserInfo {
    username: String,
    uid: String,
    groups: Vec<String>,
    extra: BTreeMap<String, Vec<String>>,
}

impl TokenWebhook {
    /// Creates the authenticator, if the flags configure one.
    pub(crate) fn new(flags: &AuthFlags) -> Result<Option<Self>, ConfigError> {
        let Some(kubeconfig) = &flags.authentication_token_webhook_config_file else {
            return Ok(None);
        };
        let version = flags.authentication_token_webhook_version.as_deref();
        Ok(Some(Self {
            client: ReviewClient::new(Client::from_kubeconfig(kubeconfig)?, MAX_TIMEOUT),
            api_version: format!("authentication.k8s.io/{}", version.unwrap_or("v1beta1")),
            ttl: flags
                .authentication_token_webhook_cache_ttl
                .unwrap_or(DEFAULT_TTL),
        }))
    }

    /// Authenticates a token for the `wanted` audiences. A response without audiences counts for `own`, the server's.
    pub(crate) async fn authenticate(
        &self,
        token: &str,
        wanted: &[String],
        own: &[String],
    ) -> Result<Option<Authenticated>, AuthnError> {
        let mut review = json!({
            "apiVersion": self.api_version,
            "kind": "TokenReview",
            "metadata": {},
            "spec": {"token": token},
            "status": {"user": {}},
        });
        if !wanted.is_empty() {
            review["spec"]["audiences"] = wanted.into();
        }
        let ttl = |status: &ReviewStatus| match status.authenticated || status.error.is_empty() {
            true => self.ttl,
            false => Duration::ZERO,
        };
        let status = self.client.review(&review, ttl).await;
        let status = status.map_err(AuthnError::rejected)?;
        let granted = if status.audiences.is_empty() {
            own
        } else {
            &status.audiences
        };
        let audiences = common(wanted, granted);
        if !wanted.is_empty() && audiences.is_empty() {
            return Ok(None);
        }
        if !status.authenticated && !status.error.is_empty() {
            return Err(AuthnError::rejected(&status.error));
        }
        let user = &status.user;
        Ok(status.authenticated.then(|| Authenticated {
            user: User {
                name: user.username.clone(),
                uid: user.uid.clone(),
                groups: user.groups.clone(),
                extra: user.extra.clone(),
            },
            audiences,
        }))
    }
}
