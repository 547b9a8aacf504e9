//! Evaluation of SubjectAccessReview, TokenReview, SelfSubjectReview and the related kinds.
//!
//! Each function takes the object as the client sent it and returns it with its status filled in.

pub(crate) mod access;
mod selectors;
mod validation;

use std::time::SystemTime;

use serde_json::{Map, Value, json};

use crate::authn::{Authenticated, AuthnError, User};

use super::Authorizer;

pub(crate) use selectors::validate as validate_selectors;

/// An invalid review.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ReviewError {
    /// The request is malformed (HTTP 400).
    #[error("{0}")]
    BadRequest(String),
    /// A 422, with all field errors.
    #[error("{}", format_errors(.0))]
    Invalid(Vec<FieldError>),
    /// An internal error (HTTP 500).
    #[error("{0}")]
    Internal(String),
}

/// An invalid field value (Kubernetes' `field.Invalid`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FieldError {
    /// The path of the invalid field.
    pub(crate) field: &'static str,
    /// The invalid value.
    pub(crate) value: Value,
    /// The detail of the error.
    pub(crate) why: &'static str,
}

impl std::fmt::Display for FieldError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{}: Invalid value: {}: {}",
            self.field, self.value, self.why
        )
    }
}

fn format_errors(errors: &[FieldError]) -> String {
    super::joined(errors.iter().map(FieldError::to_string))
}

/// Evaluates a SelfSubjectRulesReview for the requesting user.
///
/// # Errors
/// [`ReviewError::BadRequest`] if the spec has no namespace.
pub(crate) fn self_subject_rules(
    authorizer: &dyn Authorizer,
    user: &User,
    review: &Value,
) -> Result<Value, ReviewError> {
    let namespace = review["spec"]["namespace"].as_str().unwrap_or_default();
    if namespace.is_empty() {
        return Err(ReviewError::BadRequest("no namespace on request".into()));
    }
    let found = authorizer.rules(user, namespace);
    let (mut of_resources, mut of_paths) = (Vec::new(), Vec::new());
    for rule in &found.rules {
        if !rule.resources.is_empty() {
            let mut value = rule.to_value();
            value
                .as_object_mut()
                .map(|value| value.remove("nonResourceURLs"));
            of_resources.push(value);
        }
        if !rule.urls.is_empty() {
            of_paths.push(json!({"nonResourceURLs": rule.urls, "verbs": rule.verbs}));
        }
    }
    let mut status = json!({
        "resourceRules": of_resources,
        "nonResourceRules": of_paths,
        "incomplete": found.is_incomplete,
    });
    if !found.error.is_empty() {
        status["evaluationError"] = found.error.into();
    }
    // As in Kubernetes, the response does not echo the spec.
    Ok(json!({
        "apiVersion": "authorization.k8s.io/v1",
        "kind": "SelfSubjectRulesReview",
        "metadata": {},
        "spec": {},
        "status": status,
    }))
}

/// Evaluates a SelfSubjectReview, which returns the requesting user.
#[must_use]
pub(crate) fn self_subject(user: &User, now: SystemTime) -> Value {
    let now = jiff::Timestamp::try_from(now).unwrap_or_default();
    json!({
        "apiVersion": "authentication.k8s.io/v1",
        "kind": "SelfSubjectReview",
        "metadata": {"creationTimestamp": now.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()},
        "status": {"userInfo": user.to_value()},
    })
}

/// Returns a TokenReview's token and audiences, which default to `own`.
pub(crate) fn token_spec<'a>(
    review: &'a Value,
    own: &[String],
) -> Result<(&'a str, Vec<String>), ReviewError> {
    let spec = &review["spec"];
    let token = spec["token"].as_str().unwrap_or_default();
    if token.is_empty() {
        let why = "token is required for TokenReview in authentication";
        return Err(ReviewError::BadRequest(why.into()));
    }
    let requested = texts(&spec["audiences"]);
    Ok((
        token,
        if requested.is_empty() {
            own.to_vec()
        } else {
            requested
        },
    ))
}

/// Returns a TokenReview with the outcome of authenticating its token for these audiences.
pub(crate) fn token_status(
    review: &Value,
    audiences: &[String],
    outcome: Result<Option<Authenticated>, AuthnError>,
) -> Result<Value, ReviewError> {
    let status = match outcome {
        Ok(None) => json!({"user": {}}),
        Err(error) => json!({"error": error.to_string(), "user": {}}),
        Ok(Some(found)) => {
            let has_audience = found.audiences.iter().any(|one| audiences.contains(one));
            if !audiences.is_empty() && !has_audience {
                return Err(ReviewError::Internal("error validating audiences".into()));
            }
            let mut status = json!({"authenticated": true, "user": found.user.to_value()});
            if !found.audiences.is_empty() {
                status["audiences"] = found.audiences.into();
            }
            status
        }
    };
    Ok(with_status(review, status))
}

fn with_status(review: &Value, status: Value) -> Value {
    let mut response = match review {
        Value::Object(review) => review.clone(),
        _ => Map::new(),
    };
    response.insert("status".into(), status);
    response.into()
}

fn texts(list: &Value) -> Vec<String> {
    let found = list.as_array().into_iter().flatten();
    found
        .filter_map(|one| Some(one.as_str()?.to_owned()))
        .collect()
}

#[cfg(test)]
mod tests;
