//! Claim mappings and validation rules: from the claims of a verified token to a user.

mod compile;

use gocompat::quote::quote;
use serde_json::{Value, json};

use super::expression::Expression;
use crate::authn::{CREDENTIAL_ID, User};
use crate::cel_budget::EvalError;

/// The compiled mappings and rules of one issuer.
#[derive(Default)]
pub(super) struct Mapper {
    username: Option<Source>,
    groups: Option<Source>,
    uid: Option<Source>,
    extra: Vec<(String, Expression)>,
    /// Claims with their required values.
    required: Vec<(String, String)>,
    claim_rules: Vec<Rule>,
    user_rules: Vec<Rule>,
}

/// Where an attribute of the user comes from.
enum Source {
    Claim { name: String, prefix: String },
    Expression(Box<Expression>),
}

struct Rule {
    expression: Expression,
    message: String,
}

/// Why the claims of a token make no user.
#[derive(Debug, thiserror::Error)]
pub(super) enum MappingError {
    #[error("{0}")]
    Username(&'static str),
    /// The claim, and what it is for, are named as in Kubernetes' messages.
    #[error("parse {0}: {1}")]
    Parse(String, &'static str),
    #[error("required claim {0} not present in ID token")]
    Missing(String),
    #[error("required claim {0} value does not match. Got = {1}, want = {2}")]
    Mismatch(String, String, String),
    #[error("claim {} is a distributed claim, which is not supported", quote(.0))]
    Distributed(String),
    #[error("error evaluating {0}: {1}")]
    Expression(String, #[source] ExpressionError),
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ExpressionError {
    #[error(transparent)]
    Eval(#[from] EvalError),
    #[error("{0} claim expression must return a string")]
    NotString(String),
    #[error("expression must return a string or a list of strings")]
    NotStrings,
    #[error("validation expression '{0}' failed: {1}")]
    Unmet(String, String),
}

impl ExpressionError {
    fn within(self, place: &str) -> MappingError {
        MappingError::Expression(place.to_owned(), self)
    }
}

impl Mapper {
    pub(super) fn user(&self, mut claims: Value) -> Result<User, MappingError> {
        numbers_as_doubles(&mut claims);
        let user = User {
            name: self.username(&claims)?,
            groups: self.groups(&claims)?,
            uid: match &self.uid {
                Some(source) => source.text(&claims, "uid", "claim")?,
                None => String::new(),
            },
            extra: self.extra(&claims)?.into_iter().collect(),
        };
        for (name, wanted) in &self.required {
            let found = claims
                .get(name)
                .ok_or_else(|| MappingError::Missing(name.clone()))?;
            let found = found
                .as_str()
                .ok_or_else(|| MappingError::Parse(format!("claim {name}"), "not a string"))?;
            if found != wanted {
                let (name, wanted) = (name.clone(), wanted.clone());
                return Err(MappingError::Mismatch(name, found.to_owned(), wanted));
            }
        }
        check(&self.claim_rules, &claims)
            .map_err(|error| error.within("claim validation expression"))?;
        if !self.user_rules.is_empty() {
            let info = json!({"username": user.name, "uid": user.uid, "groups": user.groups, "extra": user.extra});
            check(&self.user_rules, &info)
                .map_err(|error| error.within("user info validation rule"))?;
        }
        Ok(user)
    }

    fn username(&self, claims: &Value) -> Result<String, MappingError> {
        let source = self.username.as_ref();
        let source = source.ok_or(MappingError::Username("no username mapping"))?;
        let username = source.text(claims, "username", "claims")?;
        let is_unverified = claims
            .get("email_verified")
            .is_some_and(|verified| *verified != true);
        match source {
            Source::Expression(_) if username.is_empty() => Err(MappingError::Username(
                "empty username via CEL expression is not allowed",
            )),
            Source::Claim { name, .. } if name == "email" && is_unverified => {
                Err(MappingError::Username("email not verified"))
            }
            _ => Ok(username),
        }
    }

    fn groups(&self, claims: &Value) -> Result<Vec<String>, MappingError> {
        match &self.groups {
            None => Ok(Vec::new()),
            Some(Source::Expression(expression)) => {
                list(expression, claims).map_err(|error| error.within("group claim expression"))
            }
            // Going on without the groups could slip past a rule that denies one of them.
            Some(Source::Claim { name, .. })
                if claims.get(name).is_none() && claims["_claim_names"].get(name).is_some() =>
            {
                Err(MappingError::Distributed(name.clone()))
            }
            Some(Source::Claim { name, prefix }) => {
                let groups = strings(&claims[name]).ok_or_else(|| {
                    let claim = format!("groups claim {}", quote(name));
                    MappingError::Parse(claim, "not a string or a list of strings")
                })?;
                Ok(groups
                    .iter()
                    .map(|group| format!("{prefix}{group}"))
                    .collect())
            }
        }
    }

    fn extra(&self, claims: &Value) -> Result<Vec<(String, Vec<String>)>, MappingError> {
        let mut extra = Vec::new();
        if let Some(id) = claims["jti"].as_str().filter(|id| !id.is_empty()) {
            extra.push((CREDENTIAL_ID.to_owned(), vec![format!("JTI={id}")]));
        }
        for (key, expression) in &self.extra {
            let values =
                list(expression, claims).map_err(|error| error.within("extra claim expression"))?;
            if !values.is_empty() {
                extra.push((key.clone(), values));
            }
        }
        Ok(extra)
    }
}

impl Source {
    /// Returns a string attribute. `attribute` and `noun` word the errors as Kubernetes does.
    fn text(&self, claims: &Value, attribute: &str, noun: &str) -> Result<String, MappingError> {
        match self {
            Self::Claim { name, prefix } => {
                let found = claims.get(name).ok_or("claim not present");
                let found = found.and_then(|found| found.as_str().ok_or("not a string"));
                let found = found.map_err(|error| {
                    MappingError::Parse(format!("{attribute} {noun} {}", quote(name)), error)
                })?;
                Ok(format!("{prefix}{found}"))
            }
            Self::Expression(expression) => {
                let error = match expression.eval(claims) {
                    Ok(Value::String(text)) => return Ok(text),
                    Ok(_) => ExpressionError::NotString(attribute.to_owned()),
                    Err(error) => ExpressionError::Eval(error),
                };
                Err(error.within(&format!("{attribute} claim expression")))
            }
        }
    }
}

/// Reads null, a string or a list of strings as a list; `None` for anything else.
pub(super) fn strings(value: &Value) -> Option<Vec<String>> {
    match value {
        Value::Null => Some(Vec::new()),
        Value::String(text) => Some(vec![text.clone()]),
        Value::Array(items) => items
            .iter()
            .map(|item| item.as_str().map(str::to_owned))
            .collect(),
        _ => None,
    }
}

/// Evaluates an expression to its strings that are not empty.
fn list(expression: &Expression, claims: &Value) -> Result<Vec<String>, ExpressionError> {
    let mut values = strings(&expression.eval(claims)?).ok_or(ExpressionError::NotStrings)?;
    values.retain(|value| !value.is_empty());
    Ok(values)
}

fn check(rules: &[Rule], input: &Value) -> Result<(), ExpressionError> {
    for Rule {
        expression,
        message,
    } in rules
    {
        if expression.eval(input)? != true {
            return Err(ExpressionError::Unmet(
                expression.source.clone(),
                message.clone(),
            ));
        }
    }
    Ok(())
}

/// In Kubernetes every number in the claims is a CEL double, and expressions are written for that.
fn numbers_as_doubles(value: &mut Value) {
    match value {
        Value::Number(number) => *value = number.as_f64().into(),
        Value::Array(items) => items.iter_mut().for_each(numbers_as_doubles),
        Value::Object(fields) => fields.values_mut().for_each(numbers_as_doubles),
        _ => {}
    }
}
