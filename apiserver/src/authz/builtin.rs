//! The AlwaysAllow, AlwaysDeny and superuser (`system:masters`) authorizers.

use crate::authn::User;
use crate::user::MASTERS;

use super::rbac::Rule;
use super::{Attributes, Authorizer, Decision, UserRules};

/// Allows everything (`--authorization-mode=AlwaysAllow`).
#[derive(Debug, Clone, Copy)]
pub(crate) struct AlwaysAllow;

impl Authorizer for AlwaysAllow {
    fn authorize(&self, _: &Attributes<'_>) -> Decision {
        Decision::Allow(String::new())
    }

    fn rules(&self, _: &User, _: &str) -> UserRules {
        UserRules {
            rules: Rule::all().into(),
            ..UserRules::default()
        }
    }
}

/// Allows nothing (`--authorization-mode=AlwaysDeny`). As in Kubernetes, a later authorizer may still allow.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AlwaysDeny;

impl Authorizer for AlwaysDeny {
    fn authorize(&self, _: &Attributes<'_>) -> Decision {
        Decision::NoOpinion("Everything is forbidden.".into())
    }
}

/// Allows all requests by members of privileged groups.
#[derive(Debug, Clone)]
pub(crate) struct Superusers {
    groups: Vec<String>,
}

impl Superusers {
    /// Creates an authorizer that allows everything to members of these groups.
    #[must_use]
    pub(crate) fn new(groups: Vec<String>) -> Self {
        Self { groups }
    }
}

impl Default for Superusers {
    /// Allows everything to [`MASTERS`].
    fn default() -> Self {
        Self::new(vec![MASTERS.into()])
    }
}

impl Authorizer for Superusers {
    fn authorize(&self, attributes: &Attributes<'_>) -> Decision {
        let groups = &attributes.user.groups;
        match groups.iter().any(|group| self.groups.contains(group)) {
            true => Decision::Allow(String::new()),
            false => Decision::NoOpinion(String::new()),
        }
    }
}
