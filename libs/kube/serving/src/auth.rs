//! Delegated authentication and authorization: client certificates are verified here, bearer tokens by a TokenReview
//! and permissions by a SubjectAccessReview. The API server's responses are cached.

mod cache;
mod certificate;
pub(crate) mod trust;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use http::HeaderMap;
use http::header::AUTHORIZATION;
use k8s_openapi::api::authentication::v1::{TokenReview, TokenReviewSpec};
use k8s_openapi::api::authorization::v1::{
    NonResourceAttributes, ResourceAttributes, SubjectAccessReview, SubjectAccessReviewSpec,
};
use kube::api::PostParams;
use kube::{Api, Client};
use rustls::pki_types::CertificateDer;

use cache::Cache;
pub use certificate::Authorities;

/// The longest token or path that is cached. Clients without credentials choose them.
const CACHED_BYTES_MAX: usize = 4096;

/// An authenticated user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct User {
    /// The user name.
    pub name: String,
    pub(crate) uid: String,
    pub(crate) groups: Vec<String>,
    pub(crate) extra: BTreeMap<String, Vec<String>>,
}

/// The resource or path that a request accesses.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Target {
    /// A subresource of the named Node.
    Node(String, &'static str),
    /// A non-resource URL.
    Path(String),
}

/// Authenticates requests by client certificate or bearer token.
pub struct Authenticator {
    client: Option<Client>,
    ttl: Duration,
    allows_anonymous: bool,
    tokens: Cache<String, Option<User>>,
}

impl Authenticator {
    /// Creates an authenticator that caches TokenReviews for `ttl`. Without a client, tokens are ignored.
    #[must_use]
    pub fn new(client: Option<Client>, ttl: Duration, allows_anonymous: bool) -> Self {
        Self {
            client,
            ttl,
            allows_anonymous,
            tokens: Cache::default(),
        }
    }

    /// The user of a request whose client presented `chain`; `None` if its credentials are invalid, or are required and
    /// missing. Without `authorities`, no certificate is valid.
    pub async fn user(
        &self,
        headers: &HeaderMap,
        chain: &[CertificateDer<'static>],
        authorities: Option<&Authorities>,
    ) -> Option<User> {
        if let Some(authorities) = authorities.filter(|_| !chain.is_empty()) {
            match authorities.user(chain) {
                Ok(user) => return Some(user),
                Err(error) => tracing::debug!(%error, "failed to verify client certificate"),
            }
        }
        let Some((header, client)) = headers.get(AUTHORIZATION).zip(self.client.as_ref()) else {
            return (chain.is_empty() && self.allows_anonymous).then(|| User {
                name: "system:anonymous".to_owned(),
                groups: vec!["system:unauthenticated".to_owned()],
                ..User::default()
            });
        };
        let token = header.to_str().ok()?.split_once(' ');
        let (_, token) = token.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"))?;
        self.review(client, token.trim()).await
    }

    async fn review(&self, client: &Client, token: &str) -> Option<User> {
        if let Some(known) = self.tokens.get(token, Instant::now()) {
            return known;
        }
        let review = TokenReview {
            spec: TokenReviewSpec {
                token: token.to_owned(),
                ..TokenReviewSpec::default()
            },
            ..TokenReview::default()
        };
        let api = Api::<TokenReview>::all(client.clone());
        let status = match api.create(&PostParams::default(), &review).await {
            Ok(review) => review.status.unwrap_or_default(),
            Err(error) => {
                tracing::warn!(%error, "TokenReview request failed");
                return None;
            }
        };
        let is_known = status.authenticated == Some(true);
        let user = status.user.filter(|_| is_known).map(|user| User {
            name: user.username.unwrap_or_default(),
            uid: user.uid.unwrap_or_default(),
            groups: user.groups.unwrap_or_default(),
            extra: user.extra.unwrap_or_default(),
        });
        if token.len() <= CACHED_BYTES_MAX {
            self.tokens
                .put(token.to_owned(), user.clone(), Instant::now(), self.ttl);
        }
        user
    }
}

/// Authorizes requests by SubjectAccessReview.
pub struct Authorizer {
    client: Client,
    allowed_ttl: Duration,
    denied_ttl: Duration,
    decisions: Cache<(User, &'static str, Target), bool>,
}

impl Authorizer {
    /// Creates an authorizer that caches approvals and denials for these times.
    #[must_use]
    pub fn new(client: Client, allowed_ttl: Duration, denied_ttl: Duration) -> Self {
        Self {
            client,
            allowed_ttl,
            denied_ttl,
            decisions: Cache::default(),
        }
    }

    /// Whether the user may apply the verb to the target; `None` if the review failed, which is logged.
    pub async fn allows(&self, user: &User, verb: &'static str, target: Target) -> Option<bool> {
        let key = (user.clone(), verb, target.clone());
        if let Some(known) = self.decisions.get(&key, Instant::now()) {
            return Some(known);
        }
        let (user, verb) = (user.clone(), Some(verb.to_owned()));
        let mut spec = SubjectAccessReviewSpec {
            user: Some(user.name),
            uid: Some(user.uid).filter(|uid| !uid.is_empty()),
            groups: Some(user.groups),
            extra: Some(user.extra),
            ..SubjectAccessReviewSpec::default()
        };
        match target {
            Target::Node(name, subresource) => {
                spec.resource_attributes = Some(ResourceAttributes {
                    verb,
                    version: Some("v1".to_owned()),
                    resource: Some("nodes".to_owned()),
                    subresource: Some(subresource.to_owned()),
                    name: Some(name),
                    ..ResourceAttributes::default()
                });
            }
            Target::Path(path) => {
                let path = Some(path);
                spec.non_resource_attributes = Some(NonResourceAttributes { path, verb });
            }
        }
        let review = SubjectAccessReview {
            spec,
            ..SubjectAccessReview::default()
        };
        let api = Api::<SubjectAccessReview>::all(self.client.clone());
        let is_allowed = match api.create(&PostParams::default(), &review).await {
            Ok(review) => review.status.is_some_and(|status| status.allowed),
            Err(error) => {
                tracing::warn!(%error, "SubjectAccessReview request failed");
                return None;
            }
        };
        let ttl = if is_allowed {
            self.allowed_ttl
        } else {
            self.denied_ttl
        };
        if !matches!(&key.2, Target::Path(path) if path.len() > CACHED_BYTES_MAX) {
            self.decisions.put(key, is_allowed, Instant::now(), ttl);
        }
        Some(is_allowed)
    }
}
