//! The CEL expressions of a JWT authenticator, over the variable `claims` or `user`.

use api::status::field::{Error, Path};
use cel::{Activation, Env, PER_CALL_LIMIT, Program, Type};
use serde_json::Value;

use crate::cel_budget::EvalError;

/// The purpose of an expression, which determines its variable and result type.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Mapping,
    ClaimRule,
    UserRule,
}

pub(super) struct Expression {
    pub(super) source: String,
    variable: &'static str,
    program: Program,
}

impl Expression {
    /// Compiles an expression, or adds the reason why not to `errors`.
    pub(super) fn compile(
        source: &str,
        role: Role,
        path: &Path<'_>,
        errors: &mut Vec<Error>,
    ) -> Option<Self> {
        if source.is_empty() {
            errors.push(Error::required(path, ""));
            return None;
        }
        let (variable, variable_type) = match role {
            Role::UserRule => ("user", user_type()),
            Role::Mapping | Role::ClaimRule => ("claims", Type::map(Type::String, Type::Any)),
        };
        let detail = match Env::new()
            .stored()
            .variable(variable, variable_type)
            .compile(source)
        {
            Err(error) => format!("compilation failed: {error}"),
            Ok(program) if role != Role::Mapping && *program.output_type() != Type::Bool => {
                "must evaluate to bool".to_owned()
            }
            Ok(program) => {
                return Some(Self {
                    source: source.to_owned(),
                    variable,
                    program,
                });
            }
        };
        errors.push(Error::invalid(path, source, detail));
        None
    }

    /// Evaluates the expression with `input` as its variable. A result that is not null, a bool, a string or a list of
    /// these becomes an empty object, which no caller accepts.
    pub(super) fn eval(&self, input: &Value) -> Result<Value, EvalError> {
        let mut activation = Activation::new();
        activation.bind(self.variable, cel::Value::json(input));
        match self.program.eval(&activation, PER_CALL_LIMIT).result {
            Ok(value) => Ok(match value.elements() {
                Some(elements) => elements.iter().map(scalar).collect(),
                None => scalar(&value),
            }),
            Err(error) => Err(EvalError::new(&self.source, error)),
        }
    }

    /// Returns whether the source selects this claim, as `claims.name` or `claims.?name`.
    pub(super) fn selects(&self, claim: &str) -> bool {
        self.source.split("claims").skip(1).any(|rest| {
            let field = rest.trim_start().strip_prefix('.').unwrap_or_default();
            let field = field.trim_start_matches(|c: char| c == '?' || c.is_whitespace());
            field
                .split(|c: char| !c.is_alphanumeric() && c != '_')
                .next()
                == Some(claim)
        })
    }
}

fn scalar(value: &cel::Value<'_>) -> Value {
    match (value.as_str(), value.as_bool()) {
        (Some(text), _) => text.into(),
        (_, Some(truth)) => truth.into(),
        _ if value.is_null() => Value::Null,
        _ => Value::Object(serde_json::Map::new()),
    }
}

fn user_type() -> Type {
    let strings = Type::list(Type::String);
    let fields = [
        ("username", Type::String),
        ("uid", Type::String),
        ("groups", strings.clone()),
        ("extra", Type::map(Type::String, strings)),
    ];
    Type::object("kubernetes.UserInfo", fields)
}
