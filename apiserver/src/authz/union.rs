//! The union authorizer: consults several authorizers in order until one decides.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use crate::authn::User;

use super::builtin::Superusers;
use super::{Attributes, Authorizer, Decision, UserRules, joined};

/// Calls authorizers in order until one allows or denies. The reasons of the others are collected by name.
#[derive(Clone, Default)]
pub struct Union {
    chain: Vec<(String, Arc<dyn Authorizer>)>,
}

impl Union {
    /// Creates a union with no authorizers.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a union that first allows `system:masters`.
    #[must_use]
    pub(crate) fn with_superusers() -> Self {
        Self::new().with(
            "kubernetes.io/system-privileged-group",
            Arc::new(Superusers::default()),
        )
    }

    /// Appends an authorizer. Kubernetes names those of `--authorization-mode` in lower case: `node`, `rbac`.
    #[must_use]
    pub fn with(mut self, name: &str, authorizer: Arc<dyn Authorizer>) -> Self {
        self.chain.push((name.to_owned(), authorizer));
        self
    }
}

impl std::fmt::Debug for Union {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let names = self.chain.iter().map(|(name, _)| name);
        f.debug_list().entries(names).finish()
    }
}

impl Authorizer for Union {
    fn authorize(&self, attributes: &Attributes<'_>) -> Decision {
        let mut reasons = Vec::new();
        for (name, authorizer) in &self.chain {
            match authorizer.authorize(attributes) {
                Decision::NoOpinion(why) if why.is_empty() => {}
                // A nested chain has named its members already.
                Decision::NoOpinion(why) if name.is_empty() => reasons.push(why),
                Decision::NoOpinion(why) => reasons.push(format!("{name}: {why}")),
                decided => return decided,
            }
        }
        Decision::NoOpinion(reasons.join("\n"))
    }

    fn rules(&self, user: &User, namespace: &str) -> UserRules {
        let mut all = UserRules::default();
        let mut errors = Vec::new();
        for (_, authorizer) in &self.chain {
            let found = authorizer.rules(user, namespace);
            all.rules.extend(found.rules);
            all.is_incomplete |= found.is_incomplete;
            errors.extend((!found.error.is_empty()).then_some(found.error));
        }
        all.error = joined(errors);
        all
    }
}
