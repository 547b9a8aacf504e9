//! Compilation of the expressions of one webhook or policy.

use std::collections::{BTreeMap, HashSet};

use api::unstructured::{items, map};
use api::validate::admission::{Compiler, Role};
use cel::{CompileError, Env, Program, Type};
use serde_json::Value;

use super::{Expression, types};

/// The declarations that expressions are compiled against. Compiling a variable adds it.
pub(crate) struct Scope {
    object: Type,
    params: Option<Type>,
    /// `None` unless the policy has variables or mutations.
    variables: Option<BTreeMap<String, Type>>,
    uses_namespace: bool,
}

/// Compiles the expressions of an object that is being written.
pub(crate) struct Checker<'a> {
    scope: Scope,
    /// The expressions of the stored object, which may use functions that new ones may not use yet.
    stored: HashSet<&'a str>,
}

impl Scope {
    /// The scope of a policy's spec; null for a webhook. Objects and parameters are untyped.
    pub(crate) fn new(spec: &Value) -> Self {
        Self::typed(spec, Type::Dyn, Type::Dyn)
    }

    /// The scope of a policy's spec, for objects and parameters of known types.
    pub(crate) fn typed(spec: &Value, object: Type, params: Type) -> Self {
        Self {
            object,
            params: spec["paramKind"].is_object().then_some(params),
            variables: (!items(&spec["variables"]).is_empty() || spec["mutations"].is_array())
                .then(BTreeMap::new),
            uses_namespace: false,
        }
    }

    /// Compiles an expression of a stored object.
    pub(crate) fn compile(&mut self, role: Role<'_>, source: &str) -> Expression {
        Expression {
            source: source.into(),
            program: self.checked(Env::new().stored(), role, source),
        }
    }

    /// Returns the type errors of a stored expression, whatever its result type.
    pub(crate) fn type_errors(&mut self, role: Role<'_>, source: &str) -> Option<String> {
        self.program(Env::new().stored(), role, source)
            .err()
            .map(|error| error.to_string())
    }

    /// Whether an expression that was compiled so far reads `namespaceObject`.
    pub(crate) fn uses_namespace(&self) -> bool {
        self.uses_namespace
    }

    fn checked(&mut self, env: Env, role: Role<'_>, source: &str) -> Result<Program, String> {
        let program = self
            .program(env, role, source)
            .map_err(|error| match error {
                CompileError::Instantiation(error) => {
                    format!("program instantiation failed: {error}")
                }
                error => format!("compilation failed: {error}"),
            })?;
        let found = program.output_type();
        let wanted = match role {
            Role::Variable(_) => return Ok(program),
            Role::AuditAnnotation if matches!(found, Type::String | Type::Null) => {
                return Ok(program);
            }
            Role::AuditAnnotation => {
                return Err(format!(
                    "must evaluate to one of [string null_type] but got {found}"
                ));
            }
            Role::Message => Type::String,
            Role::ApplyConfiguration => Type::dynamic_object(),
            Role::JsonPatch => Type::list(Type::json_patch()),
            _ => Type::Bool,
        };
        if *found != wanted {
            return Err(format!("must evaluate to {wanted} but got {found}"));
        }
        Ok(program)
    }

    fn program(&mut self, env: Env, role: Role<'_>, source: &str) -> Result<Program, CompileError> {
        let program = self.declare(env, role, source).compile(source);
        self.uses_namespace |= program.as_ref().is_ok_and(|it| it.uses("namespaceObject"));
        if let (Role::Variable(name), Some(variables)) = (role, &mut self.variables) {
            let of = program
                .as_ref()
                .map_or(Type::Dyn, |it| erased(it.output_type()));
            variables.insert(name.to_owned(), of);
        }
        program
    }

    fn declare(&self, env: Env, role: Role<'_>, source: &str) -> Env {
        let mut env = env
            .variable("object", self.object.clone())
            .variable("oldObject", self.object.clone())
            .variable("request", types::REQUEST.clone())
            .variable("namespaceObject", types::NAMESPACE.clone());
        if let Some(params) = &self.params {
            env = env.variable("params", params.clone());
        }
        // Building this type for expressions that cannot name it would make a long list of variables quadratic.
        if let Some(variables) = &self.variables
            && role != Role::MatchCondition
            && source.contains("variables")
        {
            env = env.variable(
                "variables",
                Type::object("kubernetes.variables", variables.clone()),
            );
        }
        if role != Role::Message {
            env = env.variable("authorizer", Type::authorizer());
            env = env.variable("authorizer.requestResource", Type::resource_check());
        }
        if matches!(role, Role::ApplyConfiguration | Role::JsonPatch) {
            env = env.with_patch_types();
        }
        env
    }
}

impl<'a> Checker<'a> {
    /// `old` is null on create.
    pub(crate) fn new(new: &Value, old: &'a Value) -> Self {
        let mut stored = HashSet::new();
        collect_expressions(&old["spec"], &mut stored);
        collect_expressions(&old["webhooks"], &mut stored);
        Self {
            scope: Scope::new(&new["spec"]),
            stored,
        }
    }
}

impl Compiler for Checker<'_> {
    fn check(&mut self, role: Role<'_>, expression: &str) -> Option<String> {
        let is_stored = self.stored.contains(expression.trim());
        let env = if is_stored {
            Env::new().stored()
        } else {
            Env::new()
        };
        self.scope.checked(env, role, expression).err()
    }
}

/// The type of a variable: Kubernetes keeps only scalars, lists and maps.
fn erased(of: &Type) -> Type {
    match of {
        Type::List(element) => Type::list(erased(element)),
        Type::Map(key, value) => Type::map(erased(key), erased(value)),
        Type::Null | Type::Bool | Type::Int | Type::Uint | Type::Double => of.clone(),
        Type::String | Type::Bytes | Type::Duration | Type::Timestamp => of.clone(),
        _ => Type::Dyn,
    }
}

fn collect_expressions<'a>(value: &'a Value, found: &mut HashSet<&'a str>) {
    for item in items(value) {
        collect_expressions(item, found);
    }
    for (field, value) in map(value) {
        match (field.as_str(), value.as_str()) {
            ("expression" | "messageExpression" | "valueExpression", Some(source)) => {
                found.insert(source.trim());
            }
            _ => collect_expressions(value, found),
        }
    }
}
