//! Authentication and authorization of kubelet API requests: a client certificate from the cluster CA or a TokenReview,
//! then a SubjectAccessReview for this node. Results are cached with the Kubernetes default TTLs.

mod attributes;

use std::io;
use std::time::Duration;

use http::StatusCode;
use http::request::Parts;
use kube::Client;
use rustls::pki_types::CertificateDer;
use serving::auth::{Authenticator, Authorities, Authorizer, Target};

use super::reply::Reply;
use attributes::{subresources, verb};

/// How long a TokenReview result is cached.
const TOKEN_TTL: Duration = Duration::from_secs(120);
/// How long an approval is cached.
const ALLOWED_TTL: Duration = Duration::from_secs(300);
/// How long a denial is cached.
const DENIED_TTL: Duration = Duration::from_secs(30);

/// The delegating authenticator and authorizer.
pub(super) struct Auth {
    node: String,
    authorities: Option<Authorities>,
    authenticator: Authenticator,
    authorizer: Authorizer,
}

impl Auth {
    /// `authorities` is the PEM bundle of client CAs, and may be empty.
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
            node: node.to_owned(),
            authorities,
            authenticator: Authenticator::new(Some(client.clone()), TOKEN_TTL, anonymous),
            authorizer: Authorizer::new(client, ALLOWED_TTL, DENIED_TTL),
        })
    }

    /// Rejects requests that are unauthenticated or unauthorized.
    pub(super) async fn check(
        &self,
        parts: &Parts,
        chain: &[CertificateDer<'static>],
    ) -> Result<(), Reply> {
        let user = self
            .authenticator
            .user(&parts.headers, chain, self.authorities.as_ref());
        let unknown = || Reply::new(StatusCode::UNAUTHORIZED, "Unauthorized");
        let user = user.await.ok_or_else(unknown)?;
        let (name, verb) = (&user.name, verb(&parts.method));
        let subresources = subresources(parts.uri.path());
        for subresource in &subresources {
            let target = Target::Node(self.node.clone(), subresource);
            let Some(is_allowed) = self.authorizer.allows(&user, verb, target).await else {
                return Err(Reply::internal(format!(
                    "Authorization error (user={name}, verb={verb}, resource=nodes, subresource={subresource})"
                )));
            };
            if is_allowed {
                return Ok(());
            }
        }
        let text = format!(
            "Forbidden (user={name}, verb={verb}, resource=nodes, subresource(s)=[{}])\n",
            subresources.join(" ")
        );
        Err(Reply::new(StatusCode::FORBIDDEN, text))
    }
}
