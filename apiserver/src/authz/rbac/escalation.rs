//! RBAC privilege escalation prevention: a user who writes a role or binding cannot grant permissions they do not hold.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::authn::User;
use crate::authz::quote::{quoted, quoted_list};
use crate::authz::{Attributes, Authorizer};
use crate::user::MASTERS;

use super::covers::{compacted, subrule_count, uncovered};
use super::{GROUP, RoleRef, Rule, Rules};

/// The maximum number of combinations of verb, group, resource and name to compare. Kubernetes has no limit, so a
/// client controls its memory use.
const MAX_COMBINATIONS: usize = 100_000;

/// Why a role or binding may not be written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum EscalationError {
    /// A 403 on the role or binding for this reason.
    #[error("{0}")]
    Forbidden(String),
    /// The referenced role does not exist (404), or its kind is unknown.
    #[error("{0}")]
    NoRole(String),
}

/// Rejects rules that exceed the user's permissions in a namespace (Kubernetes' `ConfirmNoEscalation`).
///
/// # Errors
/// Kubernetes' message with the missing permissions; or the rules have too many combinations.
pub(crate) fn confirm(
    rules: &Rules,
    user: &User,
    namespace: &str,
    wanted: &[Rule],
) -> Result<(), EscalationError> {
    let (held, errors) = rules.of_user(user, namespace);
    let subrules = subrule_count(&held, wanted);
    if subrules > MAX_COMBINATIONS {
        return Err(EscalationError::Forbidden(format!(
            "too many rules to compare: {subrules} combinations, at most {MAX_COMBINATIONS} are allowed"
        )));
    }
    let missing = uncovered(&held, wanted);
    if missing.is_empty() {
        return Ok(());
    }
    let lines: BTreeSet<String> = compacted(&missing).iter().map(Rule::compact).collect();
    let lines: Vec<String> = lines.into_iter().collect();
    let mut text = format!(
        "user {} (groups={}) is attempting to grant RBAC permissions not currently held:\n{}",
        quoted(&user.name),
        quoted_list(&user.groups),
        lines.join("\n")
    );
    if !errors.is_empty() {
        let errors = crate::authz::joined(errors);
        text.push_str(&format!("; resolution errors: [{errors}]"));
    }
    Err(EscalationError::Forbidden(text))
}

/// The escalation check for a user's write of a role or binding. An update that [`changes_only_gc_fields`] needs none.
#[derive(Clone, Copy)]
pub(crate) struct Writer<'a> {
    /// The cluster's current roles and bindings.
    pub rules: &'a Rules,
    /// Authorizes the verbs `escalate` and `bind`.
    pub authorizer: &'a dyn Authorizer,
    /// The user making the write.
    pub user: &'a User,
}

impl Writer<'_> {
    /// Checks a write of a Role, or of a ClusterRole if the namespace is empty. `name` is from the URL, and so is empty
    /// on create; `old` is the stored role.
    ///
    /// # Errors
    /// [`Refused::Forbidden`] if the role would escalate the user's privileges.
    pub(crate) fn role(
        &self,
        namespace: &str,
        name: &str,
        new: &Value,
        old: Option<&Value>,
    ) -> Result<(), EscalationError> {
        let is_cluster = namespace.is_empty();
        let resource = if is_cluster { "clusterroles" } else { "roles" };
        let escalates = Attributes {
            namespace,
            name,
            ..Attributes::of_resource(self.user, "escalate", GROUP, resource)
        };
        if self.is_master() || self.authorizer.authorize(&escalates).is_allowed() {
            return Ok(());
        }
        self.confirm(namespace, &Rule::list_of(new))?;
        let is_aggregated = is_cluster && (aggregates(new) || old.is_some_and(aggregates));
        if is_aggregated && self.confirm(namespace, &Rule::all()).is_err() {
            let why = "must have cluster-admin privileges to use the aggregationRule";
            return Err(EscalationError::Forbidden(why.into()));
        }
        Ok(())
    }

    /// Checks a write of a RoleBinding, or of a ClusterRoleBinding if the namespace is empty.
    ///
    /// # Errors
    /// The binding would escalate privileges, or its role does not exist.
    pub(crate) fn binding(&self, namespace: &str, binding: &Value) -> Result<(), EscalationError> {
        let role = RoleRef::of(binding);
        let resource = match role.kind.as_str() {
            "ClusterRole" => Some("clusterroles"),
            "Role" => Some("roles"),
            _ => None,
        };
        let may_bind = resource.is_some_and(|resource| {
            let binds = Attributes {
                namespace,
                name: &role.name,
                ..Attributes::of_resource(self.user, "bind", &role.group, resource)
            };
            self.authorizer.authorize(&binds).is_allowed()
        });
        if self.is_master() || may_bind {
            return Ok(());
        }
        let wanted = self.rules.of_role(&role, namespace);
        let wanted = wanted.map_err(|error| EscalationError::NoRole(error.to_string()))?;
        self.confirm(namespace, wanted)
    }

    fn confirm(&self, namespace: &str, wanted: &[Rule]) -> Result<(), EscalationError> {
        confirm(self.rules, self.user, namespace, wanted)
    }

    fn is_master(&self) -> bool {
        self.user.groups.iter().any(|group| group == MASTERS)
    }
}

/// Whether an update changes only `ownerReferences`, `finalizers` and `managedFields`, as the garbage collector does.
/// It needs no escalation check.
#[must_use]
pub(crate) fn changes_only_gc_fields(new: &Value, old: &Value) -> bool {
    let mut new = new.clone();
    for key in ["ownerReferences", "finalizers", "selfLink", "managedFields"] {
        let Some(metadata) = new.get_mut("metadata").and_then(Value::as_object_mut) else {
            return false;
        };
        match old["metadata"].get(key) {
            Some(value) => metadata.insert(key.into(), value.clone()),
            None => metadata.remove(key),
        };
    }
    new == *old
}

/// Whether a ClusterRole is aggregated.
fn aggregates(role: &Value) -> bool {
    let selectors = role["aggregationRule"]["clusterRoleSelectors"].as_array();
    selectors.is_some_and(|selectors| !selectors.is_empty())
}
