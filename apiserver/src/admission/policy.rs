//! Admission policies: ValidatingAdmissionPolicy, MutatingAdmissionPolicy, and what they have in common.
//!
//! ```text
//! request ─▶ policies that match ─▶ their bindings that match ─▶ the parameters of each ─▶ invocations
//! ```
//!
//! Policies and bindings are compiled once per revision, and apply in the order of their names.

mod mutating;
mod params;
mod patch;
pub(crate) mod type_check;
mod validating;

use std::sync::Arc;

use api::schema::Gvk;
use api::unstructured::{items, text};
use api::validate::admission::Role;
use serde_json::Value;

pub(crate) use self::mutating::MutatingPolicies;
use self::params::{ParamError, ParamRef};
pub(crate) use self::validating::ValidatingPolicies;
use super::dynamic::{self, Attributes, Matcher, Target, View};
use super::expression::{Expression, Scope};
use super::match_conditions::MatchConditions;
use crate::cache::Cache;
use crate::fault::Status;
use crate::object;
use crate::registry::ServedResource;

pub(super) const MUTATING: &str = "MutatingAdmissionPolicy";
pub(super) const VALIDATING: &str = "ValidatingAdmissionPolicy";

/// The stored policies of one kind, and their bindings. `T` is what the kind does to a request.
#[derive(Debug)]
struct Policies<T> {
    policies: View<Policy<T>>,
    bindings: View<Binding>,
}

#[derive(Debug)]
struct Policy<T> {
    name: String,
    matcher: Matcher,
    /// Whether `failurePolicy` is `Fail`.
    fails_closed: bool,
    param_kind: Option<Gvk>,
    conditions: MatchConditions,
    variables: Vec<(Box<str>, Expression)>,
    uses_namespace: bool,
    effect: T,
}

#[derive(Debug)]
struct Binding {
    name: String,
    policy: String,
    matcher: Option<Matcher>,
    param_ref: Option<ParamRef>,
    /// `validationActions`.
    actions: Vec<String>,
}

/// One evaluation of a policy.
struct Invocation<T> {
    policy: Arc<Policy<T>>,
    binding: Arc<Binding>,
    target: Target,
    /// Null if the policy or the binding has none.
    params: Value,
}

/// Why a policy denies a request.
struct Denial {
    policy: String,
    binding: Option<String>,
    message: String,
}

impl<T: Send + Sync + 'static> Policies<T> {
    fn is_configured(&self, cache: &Cache) -> bool {
        !self.bindings.is_empty(cache)
    }

    fn apply(&self, cache: &Cache, scope: dynamic::Scope<'_>) -> bool {
        self.is_configured(cache)
            && !scope.is_exempt_from_policies()
            && self
                .policies
                .get(cache)
                .iter()
                .any(|policy| policy.matcher.may_match(scope))
    }

    /// Returns the invocations for a request, in order, and among them the denials by policies that fail closed and
    /// cannot be invoked.
    async fn invocations(
        &self,
        request: &Attributes<'_>,
        object: &Value,
    ) -> Vec<Result<Invocation<T>, Denial>> {
        let mut found = Vec::new();
        let (policies, bindings) = (
            self.policies.get(request.cache),
            self.bindings.get(request.cache),
        );
        for policy in policies.iter() {
            let Some(target) = policy.matcher.matches(request, object).await.transpose() else {
                continue;
            };
            let own: Vec<_> = bindings
                .iter()
                .filter(|it| it.policy == policy.name)
                .collect();
            let source = policy
                .param_kind
                .as_ref()
                .map(|kind| params::resource(&request.served, kind));
            let (target, source) = match (target.map_err(ParamError::Status), source.transpose()) {
                (Ok(target), Ok(source)) => (target, source),
                (Err(problem), _) | (_, Err(problem)) => {
                    if policy.fails_closed && !own.is_empty() {
                        found.push(Err(
                            policy.denial(None, format!("failed to configure policy: {problem}"))
                        ));
                    }
                    continue;
                }
            };
            for binding in own {
                match binding.params(request, object, source).await {
                    Ok(all) => found.extend(all.into_iter().map(|params| {
                        Ok(Invocation {
                            policy: policy.clone(),
                            binding: binding.clone(),
                            target: target.clone(),
                            params,
                        })
                    })),
                    Err(problem) if policy.fails_closed => {
                        let message = format!("failed to configure binding: {problem}");
                        found.push(Err(policy.denial(Some(binding), message)));
                    }
                    Err(_) => {}
                }
            }
        }
        found
    }
}

impl<T> Policy<T> {
    /// Compiles a policy. `effect` compiles the rest of its spec, once the variables are declared.
    fn compile(policy: &Value, effect: fn(&Value, &mut Scope) -> T) -> Self {
        let spec = &policy["spec"];
        let mut scope = Scope::new(spec);
        let variables = items(&spec["variables"]).iter().map(|variable| {
            let name = text(&variable["name"]);
            (
                name.into(),
                scope.compile(Role::Variable(name), text(&variable["expression"])),
            )
        });
        Self {
            name: object::name(policy).to_owned(),
            matcher: Matcher::of_match_resources(&spec["matchConstraints"]),
            fails_closed: spec["failurePolicy"] != "Ignore",
            param_kind: params::kind(spec),
            variables: variables.collect(),
            conditions: MatchConditions::in_scope(&spec["matchConditions"], &mut scope),
            effect: effect(spec, &mut scope),
            uses_namespace: scope.uses_namespace(),
        }
    }

    fn denial(&self, binding: Option<&Binding>, message: String) -> Denial {
        Denial {
            policy: self.name.clone(),
            binding: binding.map(|it| it.name.clone()),
            message,
        }
    }

    /// The value of `namespaceObject`.
    async fn namespace(&self, request: &Attributes<'_>) -> Result<Value, Status> {
        if !self.uses_namespace {
            return Ok(Value::Null);
        }
        let entry = request.namespace_object().await?;
        entry.map_or(Ok(Value::Null), |it| it.tree().map_err(Status::internal))
    }
}

impl Binding {
    fn compile(binding: &Value) -> Self {
        let spec = &binding["spec"];
        let given = |field: &str| Some(&spec[field]).filter(|it| it.is_object());
        Self {
            name: object::name(binding).to_owned(),
            policy: text(&spec["policyName"]).to_owned(),
            matcher: given("matchResources").map(Matcher::of_match_resources),
            param_ref: given("paramRef").map(ParamRef::new),
            actions: items(&spec["validationActions"])
                .iter()
                .map(|it| text(it).to_owned())
                .collect(),
        }
    }

    /// The parameter object of each invocation; none if the binding does not match.
    async fn params(
        &self,
        request: &Attributes<'_>,
        object: &Value,
        source: Option<&Arc<ServedResource>>,
    ) -> Result<Vec<Value>, ParamError> {
        if let Some(matcher) = &self.matcher
            && matcher.matches(request, object).await?.is_none()
        {
            return Ok(Vec::new());
        }
        match self.param_ref.as_ref().zip(source) {
            Some((reference, source)) => reference.find(request, source).await,
            None => Ok(vec![Value::Null]),
        }
    }
}
