//! The ValidatingAdmissionPolicy admission plugin.

use std::collections::BTreeMap;

use api::status::{Cause, Reason};
use api::unstructured::{items, text};
use api::validate::admission::Role;
use futures::future::BoxFuture;
use serde::Serialize;
use serde_json::Value;

use super::{Binding, Denial, Invocation, Policies, Policy};
use crate::admission::dynamic::{self, Attributes, DynamicPlugin, Versioned, View};
use crate::admission::expression::{
    Authorizer, Evaluator, Expression, ExpressionError, GroupError, Inputs, Scope,
};
use crate::annotations;
use crate::cache::Cache;
use crate::cel_budget::{self, Budget, Exhausted};
use crate::fault::Status;

/// The audit annotation that lists the failures of bindings with the `Audit` action.
const FAILURES: &str = "validation.policy.admission.k8s.io/validation_failure";
const MAX_AUDITED_FAILURES: usize = 50;
const MAX_ANNOTATION_BYTES: usize = 10 * 1024;

/// Evaluates the bound ValidatingAdmissionPolicies.
#[derive(Debug)]
pub(crate) struct ValidatingPolicies(Policies<Checks>);

#[derive(Debug)]
struct Checks {
    validations: Vec<Validation>,
    /// The key and the value of each audit annotation.
    annotations: Vec<(String, Expression)>,
}

#[derive(Debug)]
struct Validation {
    expression: Expression,
    message_expression: Option<Expression>,
    /// The message if the expression for it is missing or gives none.
    message: String,
    reason: Reason,
}

/// The result of one invocation.
#[derive(Default)]
struct Verdict {
    failures: Vec<Failure>,
    /// The key of each audit annotation, and its value or why it has none.
    annotations: Vec<(String, Result<String, ExpressionError>)>,
}

struct Failure {
    index: usize,
    message: String,
    reason: Reason,
}

/// The combined result of all policy invocations for a request.
#[derive(Default)]
struct Report {
    /// The first one.
    denial: Option<(Denial, Reason)>,
    audited: Vec<AuditedFailure>,
    annotations: BTreeMap<String, Vec<String>>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct AuditedFailure {
    message: String,
    policy: String,
    binding: String,
    expression_index: usize,
    validation_actions: Vec<String>,
}

impl Default for ValidatingPolicies {
    fn default() -> Self {
        Self(Policies {
            policies: View::new("validatingadmissionpolicies", |it| {
                Policy::compile(it, Checks::compile)
            }),
            bindings: View::new("validatingadmissionpolicybindings", Binding::compile),
        })
    }
}

impl DynamicPlugin for ValidatingPolicies {
    fn is_configured(&self, cache: &Cache) -> bool {
        self.0.is_configured(cache)
    }

    fn applies(&self, cache: &Cache, scope: dynamic::Scope<'_>) -> bool {
        self.0.apply(cache, scope)
    }

    fn validate<'a>(
        &'a self,
        request: &'a Attributes<'a>,
        object: &'a Value,
    ) -> BoxFuture<'a, Result<(), Status>> {
        Box::pin(async move {
            let mut report = Report::default();
            for invocation in self.0.invocations(request, object).await {
                match invocation {
                    Ok(invocation) => invocation.run(request, object, &mut report).await?,
                    Err(denial) => report.deny(denial, Reason::Invalid),
                }
            }
            report.finish(request, object)
        })
    }
}

impl Checks {
    fn compile(spec: &Value, scope: &mut Scope) -> Self {
        let validations = items(&spec["validations"])
            .iter()
            .map(|it| Validation::compile(it, scope));
        let validations = validations.collect();
        let annotations = items(&spec["auditAnnotations"]).iter().map(|it| {
            (
                text(&it["key"]).to_owned(),
                scope.compile(Role::AuditAnnotation, text(&it["valueExpression"])),
            )
        });
        Self {
            validations,
            annotations: annotations.collect(),
        }
    }

    fn evaluate(&self, inputs: Inputs<'_>, fails_closed: bool) -> Result<Verdict, Exhausted> {
        let mut verdict = Verdict::default();
        let mut evaluator = Evaluator::new(inputs, Budget::OBJECT);
        let mut unmet = Vec::new();
        for (index, validation) in self.validations.iter().enumerate() {
            match evaluator.evaluate(&validation.expression)? {
                Ok(result) if result.as_bool() == Some(true) => {}
                Ok(_) => unmet.push((index, None)),
                Err(error) => unmet.extend(fails_closed.then_some((index, Some(error)))),
            }
        }
        // Messages and annotations must not reveal what the authorizer decides.
        let inputs = Inputs {
            authorizer: None,
            ..inputs
        };
        if !unmet.is_empty() {
            let mut evaluator = Evaluator::new(inputs, evaluator.budget);
            for (index, error) in unmet {
                let validation = &self.validations[index];
                let (message, reason) = match error {
                    Some(error) => (error.to_string(), Reason::Invalid),
                    None => (validation.message(&mut evaluator), validation.reason),
                };
                verdict.failures.push(Failure {
                    index,
                    message,
                    reason,
                });
            }
        }
        if !self.annotations.is_empty() {
            let mut evaluator = Evaluator::new(inputs, Budget::OBJECT);
            for (key, expression) in &self.annotations {
                let value = evaluator.evaluate(expression)?;
                let value = value.map(|it| it.as_str().unwrap_or_default().trim().to_owned());
                verdict.annotations.push((key.clone(), value));
            }
        }
        Ok(verdict)
    }
}

impl Validation {
    fn compile(validation: &Value, scope: &mut Scope) -> Self {
        let source = text(&validation["expression"]);
        let message_expression =
            Some(text(&validation["messageExpression"])).filter(|it| !it.is_empty());
        Self {
            expression: scope.compile(Role::Validation, source),
            message_expression: message_expression.map(|it| scope.compile(Role::Message, it)),
            message: match text(&validation["message"]).trim() {
                "" => format!("failed expression: {}", source.trim()),
                message => message.to_owned(),
            },
            reason: match text(&validation["reason"]) {
                "Forbidden" => Reason::Forbidden,
                "RequestEntityTooLarge" => Reason::RequestEntityTooLarge,
                "Unauthorized" => Reason::Unauthorized,
                _ => Reason::Invalid,
            },
        }
    }

    fn message<'a>(&'a self, evaluator: &mut Evaluator<'a>) -> String {
        let expression = self
            .message_expression
            .as_ref()
            .filter(|_| evaluator.budget != Budget::EMPTY);
        match expression.map(|it| evaluator.evaluate(it)) {
            Some(Err(exhausted)) => {
                evaluator.budget = Budget::EMPTY;
                format!("failed messageExpression: {exhausted}")
            }
            Some(Ok(Ok(result))) => {
                cel_budget::message(&result).unwrap_or_else(|| self.message.clone())
            }
            _ => self.message.clone(),
        }
    }
}

impl Invocation<Checks> {
    async fn run(
        &self,
        request: &Attributes<'_>,
        object: &Value,
        report: &mut Report,
    ) -> Result<(), Status> {
        let policy = &self.policy;
        let objects = match request.versioned(&self.target, object).await {
            Ok(objects) => objects,
            Err(_) if !policy.fails_closed => return Ok(()),
            Err(error) => {
                let message = format!(
                    "failed to configure binding: failed to convert object version: {}",
                    error.message
                );
                report.deny(policy.denial(Some(&self.binding), message), Reason::Invalid);
                return Ok(());
            }
        };
        let namespace = policy.namespace(request).await?;
        let verdict = self
            .evaluate(request, &objects, &namespace)
            .unwrap_or_else(|error| {
                let failure = Failure {
                    index: 0,
                    message: error.to_string(),
                    reason: Reason::Invalid,
                };
                Verdict {
                    failures: Vec::from_iter(policy.fails_closed.then_some(failure)),
                    annotations: Vec::new(),
                }
            });
        report.add(request, policy, &self.binding, verdict);
        Ok(())
    }

    /// The error is one of the whole policy, and subject to its failure policy.
    fn evaluate(
        &self,
        request: &Attributes<'_>,
        objects: &Versioned<'_>,
        namespace: &Value,
    ) -> Result<Verdict, GroupError> {
        let policy = &self.policy;
        if !policy
            .conditions
            .matches_with(request, &self.target, objects, &self.params)?
        {
            return Ok(Verdict::default());
        }
        let inputs = Inputs {
            object: &objects.object,
            old: &objects.old,
            request: &request.request(&self.target),
            params: &self.params,
            namespace,
            variables: &policy.variables,
            authorizer: Some(&Authorizer(request)),
        };
        Ok(policy.effect.evaluate(inputs, policy.fails_closed)?)
    }
}

impl Report {
    fn deny(&mut self, denial: Denial, reason: Reason) {
        self.denial.get_or_insert((denial, reason));
    }

    fn add(
        &mut self,
        request: &Attributes<'_>,
        policy: &Policy<Checks>,
        binding: &Binding,
        verdict: Verdict,
    ) {
        let has = |action: &str| binding.actions.iter().any(|it| it == action);
        for Failure {
            index,
            message,
            reason,
        } in verdict.failures
        {
            if has("Warn") {
                request.warn(format!(
                    "Validation failed for ValidatingAdmissionPolicy '{}' with binding '{}': {message}",
                    policy.name, binding.name
                ));
            }
            if has("Audit") && self.audited.len() < MAX_AUDITED_FAILURES {
                self.audited.push(AuditedFailure {
                    message: message.clone(),
                    policy: policy.name.clone(),
                    binding: binding.name.clone(),
                    expression_index: index,
                    validation_actions: binding.actions.clone(),
                });
            }
            if has("Deny") {
                self.deny(policy.denial(Some(binding), message), reason);
            }
        }
        for (key, value) in verdict.annotations {
            match value {
                Ok(mut value) if !value.is_empty() => {
                    let end = (0..=MAX_ANNOTATION_BYTES).rfind(|end| value.is_char_boundary(*end));
                    value.truncate(end.unwrap_or_default());
                    let values = self
                        .annotations
                        .entry(format!("{}/{key}", policy.name))
                        .or_default();
                    if !values.contains(&value) {
                        values.push(value);
                    }
                }
                // This denies whatever the binding's actions are.
                Err(error) if policy.fails_closed => {
                    let denial = policy.denial(Some(binding), error.to_string());
                    self.deny(denial, Reason::Invalid);
                }
                _ => {}
            }
        }
    }

    fn finish(self, request: &Attributes<'_>, object: &Value) -> Result<(), Status> {
        for (key, values) in &self.annotations {
            annotations::add(key, || values.join(", "));
        }
        if !self.audited.is_empty() {
            annotations::add(FAILURES, || {
                serde_json::to_string(&self.audited).unwrap_or_default()
            });
        }
        let Some((denial, reason)) = self.denial else {
            return Ok(());
        };
        let binding = denial
            .binding
            .map(|name| format!(" with binding '{name}'"))
            .unwrap_or_default();
        let message = format!(
            "ValidatingAdmissionPolicy '{}'{binding} denied request: {}",
            denial.policy, denial.message
        );
        let forbidden = request.forbidden(object, &message);
        let mut details = *forbidden.details.unwrap_or_default();
        details.causes.push(Cause {
            message,
            ..Cause::default()
        });
        Err(Status::failure(reason, forbidden.message).with(details))
    }
}
