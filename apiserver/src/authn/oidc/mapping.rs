//! Claim mappings and validation rules: from the claims of a verified token to a user.

mod compile;

use gocompat::quote::quote;
use serde_json::{Value, json};

use super::expression::Expression;
use crate::authn::{CREDENTIAL_ID, User};

const NOT_STRINGS: &str = "expression must return a string or a list of strings";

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

impl Mapper {
    pub(super) fn user(&self, mut claims: Value) -> Result<User, String> {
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
                .ok_or_else(|| format!("required claim {name} not present in ID token"))?;
            let found = found
                .as_str()
                .ok_or_else(|| format!("parse claim {name}: not a string"))?;
            if found != wanted {
                return Err(format!(
                    "required claim {name} value does not match. Got = {found}, want = {wanted}"
                ));
            }
        }
        check(&self.claim_rules, &claims)
            .map_err(|error| format!("error evaluating claim validation expression: {error}"))?;
        if !self.user_rules.is_empty() {
            let info = json!({"username": user.name, "uid": user.uid, "groups": user.groups, "extra": user.extra});
            check(&self.user_rules, &info)
                .map_err(|error| format!("error evaluating user info validation rule: {error}"))?;
        }
        Ok(user)
    }

    fn username(&self, claims: &Value) -> Result<String, String> {
        let source = self.username.as_ref().ok_or("no username mapping")?;
        let username = source.text(claims, "username", "claims")?;
        let is_unverified = claims
            .get("email_verified")
            .is_some_and(|verified| *verified != true);
        match source {
            Source::Expression(_) if username.is_empty() => {
                Err("empty username via CEL expression is not allowed".to_owned())
            }
            Source::Claim { name, .. } if name == "email" && is_unverified => {
                Err("email not verified".to_owned())
            }
            _ => Ok(username),
        }
    }

    fn groups(&self, claims: &Value) -> Result<Vec<String>, String> {
        match &self.groups {
            None => Ok(Vec::new()),
            Some(Source::Expression(expression)) => list(expression, claims)
                .map_err(|error| format!("error evaluating group claim expression: {error}")),
            // Going on without the groups could slip past a rule that denies one of them.
            Some(Source::Claim { name, .. })
                if claims.get(name).is_none() && claims["_claim_names"].get(name).is_some() =>
            {
                Err(format!(
                    "claim {} is a distributed claim, which is not supported",
                    quote(name)
                ))
            }
            Some(Source::Claim { name, prefix }) => {
                let groups = strings(&claims[name]).ok_or_else(|| {
                    format!(
                        "parse groups claim {}: not a string or a list of strings",
                        quote(name)
                    )
                })?;
                Ok(groups
                    .iter()
                    .map(|group| format!("{prefix}{group}"))
                    .collect())
            }
        }
    }

    fn extra(&self, claims: &Value) -> Result<Vec<(String, Vec<String>)>, String> {
        let mut extra = Vec::new();
        if let Some(id) = claims["jti"].as_str().filter(|id| !id.is_empty()) {
            extra.push((CREDENTIAL_ID.to_owned(), vec![format!("JTI={id}")]));
        }
        for (key, expression) in &self.extra {
            let values = list(expression, claims)
                .map_err(|error| format!("error evaluating extra claim expression: {error}"))?;
            if !values.is_empty() {
                extra.push((key.clone(), values));
            }
        }
        Ok(extra)
    }
}

impl Source {
    /// Returns a string attribute. `attribute` and `noun` word the errors as Kubernetes does.
    fn text(&self, claims: &Value, attribute: &str, noun: &str) -> Result<String, String> {
        match self {
            Self::Claim { name, prefix } => {
                let found = claims.get(name).ok_or("claim not present");
                let found = found.and_then(|found| found.as_str().ok_or("not a string"));
                let found = found.map_err(|error| {
                    format!("parse {attribute} {noun} {}: {error}", quote(name))
                })?;
                Ok(format!("{prefix}{found}"))
            }
            Self::Expression(expression) => {
                let text = expression.eval(claims).and_then(|value| match value {
                    Value::String(text) => Ok(text),
                    _ => Err(format!("{attribute} claim expression must return a string")),
                });
                text.map_err(|error| {
                    format!("error evaluating {attribute} claim expression: {error}")
                })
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
fn list(expression: &Expression, claims: &Value) -> Result<Vec<String>, String> {
    let mut values = strings(&expression.eval(claims)?).ok_or(NOT_STRINGS)?;
    values.retain(|value| !value.is_empty());
    Ok(values)
}

fn check(rules: &[Rule], input: &Value) -> Result<(), String> {
    for Rule {
        expression,
        message,
    } in rules
    {
        if expression.eval(input)? != true {
            return Err(format!(
                "validation expression '{}' failed: {message}",
                expression.source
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
