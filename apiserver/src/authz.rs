//! Authorization: the Node, RBAC, ABAC, webhook, AlwaysAllow and AlwaysDeny authorizers.
//!
//! ```text
//! Attributes ─▶ Union: superusers ─ node ─ rbac ─▶ Decision ─▶ forbidden (the message of a 403)
//! ```
//!
//! - An [`Authorizer`] reads only its in-memory state, except for [`chain`], which is used if there are webhooks.
//! - [`rbac`] is fed with roles and bindings, [`node`] with pods and the objects they use.
//! - [`review`] evaluates SubjectAccessReview and the related kinds.

pub(crate) mod abac;
pub mod builtin;
pub(crate) mod chain;
pub(crate) mod config;
mod forbidden;
pub(crate) mod node;
pub(crate) mod quote;
pub mod rbac;
pub(crate) mod review;
mod union;
mod webhook;

pub(crate) use crate::access::{Attributes, FieldRequirement};
pub(crate) use forbidden::forbidden_message;
pub(crate) use union::Union;

/// An authorizer's decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Allowed, with the reason for the audit log.
    Allow(String),
    /// Denied; no further authorizer is consulted.
    Deny(String),
    /// No opinion: the next authorizer is consulted, and the request is denied if there is none.
    NoOpinion(String),
}

impl Decision {
    /// Returns whether the request is allowed.
    #[must_use]
    pub fn is_allowed(&self) -> bool {
        matches!(self, Self::Allow(_))
    }

    /// Returns the reason, which may be empty.
    #[must_use]
    pub fn reason(&self) -> &str {
        let (Self::Allow(why) | Self::Deny(why) | Self::NoOpinion(why)) = self;
        why
    }
}

/// A user's permissions in a namespace, as far as an authorizer can enumerate them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UserRules {
    /// The resource and non-resource rules.
    pub rules: Vec<rbac::Rule>,
    /// Whether the user may have further permissions.
    pub is_incomplete: bool,
    /// The evaluation error, or empty.
    pub error: String,
}

/// A decision, and the errors that occurred on the way to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Verdict {
    pub(crate) decision: Decision,
    pub(crate) error: Option<String>,
}

impl From<Decision> for Verdict {
    fn from(decision: Decision) -> Self {
        Self {
            decision,
            error: None,
        }
    }
}

impl Verdict {
    /// Returns the decision, with the error in the reason unless the request is allowed.
    pub(crate) fn merged(self) -> Decision {
        let merge = |error: String, reason: String| match reason.is_empty() {
            true => error,
            false => format!("{error}: {reason}"),
        };
        match (self.decision, self.error) {
            (Decision::Deny(reason), Some(error)) => Decision::Deny(merge(error, reason)),
            (Decision::NoOpinion(reason), Some(error)) => Decision::NoOpinion(merge(error, reason)),
            (decision, _) => decision,
        }
    }
}

/// An authorization mode, such as RBAC or Node.
pub trait Authorizer: Send + Sync {
    /// Decides whether a request is allowed.
    fn authorize(&self, attributes: &Attributes<'_>) -> Decision;

    /// Lists the user's permissions in a namespace; empty if the authorizer cannot enumerate them.
    fn rules(&self, user: &crate::authn::User, namespace: &str) -> UserRules {
        let _ = (user, namespace);
        UserRules::default()
    }
}

impl<A: Authorizer + ?Sized> Authorizer for std::sync::Arc<A> {
    fn authorize(&self, attributes: &Attributes<'_>) -> Decision {
        (**self).authorize(attributes)
    }

    fn rules(&self, user: &crate::authn::User, namespace: &str) -> UserRules {
        (**self).rules(user, namespace)
    }
}

impl<A: Authorizer> Authorizer for parking_lot::RwLock<A> {
    fn authorize(&self, attributes: &Attributes<'_>) -> Decision {
        self.read().authorize(attributes)
    }

    fn rules(&self, user: &crate::authn::User, namespace: &str) -> UserRules {
        self.read().rules(user, namespace)
    }
}

/// Joins error messages as Kubernetes' aggregate error does: duplicates are dropped, and several are bracketed.
pub(crate) fn joined<I: IntoIterator<Item = String>>(errors: I) -> String {
    api::status::aggregate(errors).unwrap_or_default()
}
