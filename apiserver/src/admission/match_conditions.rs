//! The `matchConditions` of admission webhooks and policies.

use api::unstructured::{items, text};
use api::validate::admission::Role;
use serde_json::Value;

use super::dynamic::{Attributes, Target, Versioned};
use super::expression::{Authorizer, Evaluator, Expression, GroupError, Inputs, Scope};
use crate::cel_budget::Budget;

/// CEL expressions that must all hold for a webhook or policy to apply.
#[derive(Debug)]
pub(crate) struct MatchConditions(Vec<Expression>);

impl MatchConditions {
    /// Compiles the conditions of a webhook.
    pub(crate) fn compile(list: &Value) -> Self {
        Self::in_scope(list, &mut Scope::new(&Value::Null))
    }

    pub(crate) fn in_scope(list: &Value, scope: &mut Scope) -> Self {
        let compile =
            |condition: &Value| scope.compile(Role::MatchCondition, text(&condition["expression"]));
        Self(items(list).iter().map(compile).collect())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether a webhook applies. The error, which is subject to the failure policy, means that a condition
    /// failed and none is false.
    pub(crate) fn matches(
        &self,
        request: &Attributes<'_>,
        target: &Target,
        objects: &Versioned<'_>,
    ) -> Result<bool, GroupError> {
        self.matches_with(request, target, objects, &Value::Null)
    }

    /// Like [`Self::matches`], for a policy with its parameter object.
    pub(crate) fn matches_with(
        &self,
        request: &Attributes<'_>,
        target: &Target,
        objects: &Versioned<'_>,
        params: &Value,
    ) -> Result<bool, GroupError> {
        if self.is_empty() {
            return Ok(true);
        }
        // As in Kubernetes, conditions see the matched kind but the requested resource, and no namespace.
        let target = Target {
            resource: request.resource.clone(),
            kind: target.kind.clone(),
        };
        let inputs = Inputs {
            object: &objects.object,
            old: &objects.old,
            request: &request.request(&target),
            params,
            namespace: &Value::Null,
            variables: &[],
            authorizer: Some(&Authorizer(request)),
        };
        let mut evaluator = Evaluator::new(inputs, Budget::MATCH_CONDITIONS);
        let mut errors = Vec::new();
        for condition in &self.0 {
            match evaluator.evaluate(condition)? {
                Ok(result) if result.as_bool() == Some(false) => return Ok(false),
                Ok(_) => {}
                Err(error) => errors.push(error),
            }
        }
        errors
            .is_empty()
            .then_some(true)
            .ok_or(GroupError::Failed(errors))
    }
}
