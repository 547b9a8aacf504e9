//! Authentication and authorization of kubelet API requests: a client certificate from the cluster CA or a TokenReview,
//! then a SubjectAccessReview for this node. Results are cached with the Kubernetes default TTLs.

mod attributes;
mod cache;
mod certificate;

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

use http::StatusCode;
use http::header::AUTHORIZATION;
use http::request::Parts;
use k8s_openapi::api::authentication::v1::{TokenReview, TokenReviewSpec};
use k8s_openapi::api::authorization::v1::{
    ResourceAttributes, SubjectAccessReview, SubjectAccessReviewSpec,
};
use kube::api::PostParams;
use kube::{Api, Client};
use rustls::pki_types::CertificateDer;

use super::reply::Reply;
use attributes::{subresources, verb};
use cache::Cache;
use certificate::Authorities;

/// How long a TokenReview result is cached.
const TOKEN_TTL: Duration = Duration::from_secs(120);
/// How long a leave holds.
const ALLOWED_TTL: Duration = Duration::from_secs(300);
/// How long a refusal holds.
const DENIED_TTL: Duration = Duration::from_secs(30);

/// An authenticated user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct User {
    name: String,
    uid: String,
    groups: Vec<String>,
    extra: BTreeMap<String, Vec<String>>,
}

/// The user and action to authorize.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct AccessRequest {
    user: User,
    verb: &'static str,
    subresource: &'static str,
}

/// The delegating authenticator and authorizer, with their caches.
pub(super) struct Auth {
    client: Client,
    node: String,
    authorities: Option<Authorities>,
    anonymous: bool,
    tokens: Cache<String, Option<User>>,
    leaves: Cache<AccessRequest, bool>,
}

impl Auth {
    /// With the authorities of clients, PEM; none if that is empty.
    pub(super) fn new(
        client: Client,
        node: &str,
        authorities: &str,
        anonymous: bool,
    ) -> io::Result<Self> {
        let authorities = match authorities {
            "" => None,
            pem => Some(Authorities::parse(pem)?),
        };
        Ok(Self {
            client,
            node: node.to_owned(),
            authorities,
            anonymous,
            tokens: Cache::default(),
            leaves: Cache::default(),
        })
    }

    /// Rejects requests that are unauthenticated or unauthorized.
    pub(super) async fn check(
        &self,
        parts: &Parts,
        shown: &[CertificateDer<'static>],
    ) -> Result<(), Reply> {
        let unknown = || Reply::new(StatusCode::UNAUTHORIZED, "Unauthorized");
        let user = self.user(parts, shown).await.ok_or_else(unknown)?;
        let verb = verb(&parts.method);
        let subresources = subresources(parts.uri.path());
        for subresource in &subresources {
            let access = AccessRequest {
                user: user.clone(),
                verb,
                subresource,
            };
            if self.may(access).await? {
                return Ok(());
            }
        }
        let text = format!(
            "Forbidden (user={}, verb={verb}, resource=nodes, subresource(s)=[{}])\n",
            user.name,
            subresources.join(" ")
        );
        Err(Reply::new(StatusCode::FORBIDDEN, text))
    }

    async fn user(&self, parts: &Parts, shown: &[CertificateDer<'static>]) -> Option<User> {
        if let Some(authorities) = &self.authorities
            && !shown.is_empty()
        {
            match authorities.user(shown) {
                Ok(user) => return Some(user),
                Err(error) => tracing::debug!(%error, "failed to verify client certificate"),
            }
        }
        let header = parts.headers.get(AUTHORIZATION).map(|it| it.to_str());
        let token = match header {
            Some(header) => header.ok()?.split_once(' '),
            None if shown.is_empty() && self.anonymous => {
                return Some(User {
                    name: "system:anonymous".to_owned(),
                    groups: vec!["system:unauthenticated".to_owned()],
                    ..User::default()
                });
            }
            None => return None,
        };
        let token = token.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
        self.owner(token?.1.trim()).await
    }

    /// Whose token it is.
    async fn owner(&self, token: &str) -> Option<User> {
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
        let api = Api::<TokenReview>::all(self.client.clone());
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
        let now = Instant::now();
        self.tokens
            .put(token.to_owned(), user.clone(), now, TOKEN_TTL);
        user
    }

    /// Whether the request is authorized for this node.
    async fn may(&self, access: AccessRequest) -> Result<bool, Reply> {
        if let Some(known) = self.leaves.get(&access, Instant::now()) {
            return Ok(known);
        }
        let AccessRequest {
            user,
            verb,
            subresource,
        } = access.clone();
        let name = user.name.clone();
        let review = SubjectAccessReview {
            spec: SubjectAccessReviewSpec {
                user: Some(user.name),
                uid: Some(user.uid).filter(|uid| !uid.is_empty()),
                groups: Some(user.groups),
                extra: Some(user.extra),
                resource_attributes: Some(ResourceAttributes {
                    verb: Some(verb.to_owned()),
                    version: Some("v1".to_owned()),
                    resource: Some("nodes".to_owned()),
                    subresource: Some(subresource.to_owned()),
                    name: Some(self.node.clone()),
                    ..ResourceAttributes::default()
                }),
                ..SubjectAccessReviewSpec::default()
            },
            ..SubjectAccessReview::default()
        };
        let api = Api::<SubjectAccessReview>::all(self.client.clone());
        let status = match api.create(&PostParams::default(), &review).await {
            Ok(review) => review.status.unwrap_or_default(),
            Err(error) => {
                tracing::warn!(%error, "SubjectAccessReview request failed");
                return Err(Reply::internal(format!(
                    "Authorization error (user={name}, verb={verb}, resource=nodes, subresource={subresource})"
                )));
            }
        };
        let holds = if status.allowed {
            ALLOWED_TTL
        } else {
            DENIED_TTL
        };
        self.leaves
            .put(access, status.allowed, Instant::now(), holds);
        Ok(status.allowed)
    }
}
