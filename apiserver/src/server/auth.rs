//! The revocation, impersonation and authorization filters.

use api::selector::Requirement;
use http::HeaderMap;

use super::Server;
use crate::annotations;
use crate::authn::User;
use crate::authn::impersonate::impersonation;
use crate::authz::{Attributes, FieldRequirement, Verdict};
use crate::chain::forbidden;
use crate::chain::info::Info;
use crate::chain::query::Query;
use crate::fault::{Result, Status};
use crate::revocation::IsRevoked;
use crate::serve::Peer;
use crate::verb::outdated;

const REASON: &str = "authorization.k8s.io/reason";

impl Server {
    /// Rejects revoked credentials. Returns the check of those that may still be revoked.
    pub(super) async fn check_revocation(
        &self,
        peer: &Peer,
        user: &User,
    ) -> Result<Option<IsRevoked>> {
        let revocations = self
            .shared
            .revocations
            .as_ref()
            .filter(|_| peer.address.is_some());
        let Some(check) = revocations.and_then(|it| it.check(peer, user)) else {
            return Ok(None);
        };
        let is_revoked = check.await;
        match is_revoked() {
            true => Err(Status::unauthorized("Unauthorized")),
            false => Ok(Some(is_revoked)),
        }
    }

    /// Returns the effective user after impersonation (`Impersonate-User` and related headers).
    pub(super) async fn impersonated(
        &self,
        user: User,
        info: &Info,
        query: &Query,
        headers: &HeaderMap,
    ) -> Result<User> {
        let Some(wanted) = impersonation(headers)? else {
            return Ok(user);
        };
        let (fields, labels) = self.selectors(info, query);
        let fields = FieldRequirement::list_of(&fields);
        let request = attributes(&user, info, &fields);
        let gate = &self.shared.gate;
        let acting_as = Box::pin(gate.impersonate(&request, &labels, wanted, headers)).await?;
        Box::pin(outdated::check_impersonation(
            &self.cache,
            &user,
            &acting_as,
        ))
        .await?;
        Ok(acting_as)
    }

    /// Authorizes a request. If an authorizer failed and none allowed the request, the error is internal.
    pub(super) async fn authorize(&self, user: &User, info: &Info, query: &Query) -> Result<()> {
        let (fields, labels) = self.selectors(info, query);
        let fields = FieldRequirement::list_of(&fields);
        let access = attributes(user, info, &fields);
        let verdict = self.shared.gate.decide(&access, &labels).await;
        annotate(&verdict);
        match verdict {
            Verdict { decision, .. } if decision.is_allowed() => Ok(()),
            Verdict {
                error: Some(error), ..
            } => Err(Status::internal(error)),
            Verdict { decision, .. } => Err(forbidden(&access, decision.reason())),
        }
    }

    /// Returns the field and label requirements of a request. An invalid selector requires nothing here, and is
    /// rejected when it is used.
    fn selectors(
        &self,
        info: &Info,
        query: &Query,
    ) -> (Vec<(String, bool, String)>, Vec<Requirement>) {
        if !info.takes_selectors {
            return Default::default();
        }
        let fields = api::selector::requirements(query.text("fieldSelector")).unwrap_or_default();
        (
            fields,
            self.shared
                .gate
                .label_requirements(query.text("labelSelector")),
        )
    }
}

/// Adds a verdict to the request's audit event.
fn annotate(Verdict { decision, error }: &Verdict) {
    if error.is_some() && !decision.is_allowed() {
        return annotations::add(REASON, || "internal error".to_owned());
    }
    let word = if decision.is_allowed() {
        "allow"
    } else {
        "forbid"
    };
    annotations::add("authorization.k8s.io/decision", || word.to_owned());
    annotations::add(REASON, || decision.reason().to_owned());
}

fn attributes<'a>(
    user: &'a User,
    info: &'a Info,
    fields: &'a [FieldRequirement<'a>],
) -> Attributes<'a> {
    Attributes {
        user,
        verb: info.verb,
        namespace: &info.namespace,
        group: &info.group,
        version: &info.version,
        resource: &info.resource,
        subresource: &info.subresource,
        name: &info.name,
        is_resource: info.is_resource,
        path: &info.path,
        fields,
    }
}
