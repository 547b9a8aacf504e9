//! `ConversionReview`, in `v1` and `v1beta1`: the call of a conversion webhook, and the checks of its response.

use api::status::field::{self, Path};
use api::unstructured::{map, text};
use api::validate::meta;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

use crate::object;
use crate::webhook::WireStatus;
use crate::webhook_endpoint::{Caller, Endpoint, InvalidReview, Review};

const KIND: &str = "ConversionReview";

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Envelope<'a> {
    kind: &'a str,
    api_version: String,
    request: Request<'a>,
}

#[derive(Serialize)]
struct Request<'a> {
    uid: &'a str,
    #[serde(rename = "desiredAPIVersion")]
    desired: &'a str,
    objects: &'a [Value],
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Response {
    uid: Option<String>,
    /// Parsed only if there are as many as were sent.
    converted_objects: Option<Vec<Box<RawValue>>>,
    result: Option<WireStatus>,
}

/// Why a conversion failed. Its text follows "conversion webhook for <kind>".
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error("failed: {0}")]
    Call(String),
    #[error("failed: {0}")]
    Malformed(InvalidReview),
    #[error("returned {returned} objects, expected {expected}")]
    Count { returned: usize, expected: usize },
    #[error("returned invalid {0}")]
    Invalid(String),
}

impl Failure {
    /// The metrics' `failure_type`.
    pub(super) fn label(&self) -> &'static str {
        match self {
            Self::Call(_) => "conversion_webhook_call_failure",
            Self::Malformed(_) => "conversion_webhook_malformed_response_failure",
            Self::Count { .. } => "conversion_webhook_partial_response_failure",
            Self::Invalid(_) => "conversion_webhook_invalid_converted_object_failure",
        }
    }
}

/// Returns the objects in the version `to`, each with its original metadata but for labels and annotations.
pub(super) async fn call(
    endpoint: &Endpoint,
    version: Option<&str>,
    caller: Caller<'_>,
    objects: &[Value],
    to: &str,
) -> Result<Vec<Value>, Failure> {
    let unsupported = || Failure::Call("no supported conversion review versions".to_owned());
    let version = version.ok_or_else(unsupported)?;
    let client = endpoint
        .client(None)
        .map_err(|error| Failure::Call(error.to_string()))?;
    let uid = uuid::Uuid::new_v4().to_string();
    let body = serde_json::to_vec(&Envelope {
        kind: KIND,
        api_version: format!("apiextensions.k8s.io/{version}"),
        request: Request {
            uid: &uid,
            desired: to,
            objects,
        },
    });
    let body = body.map_err(|error| Failure::Call(error.to_string()))?;
    let review = endpoint.review(client, caller, body.into()).await;
    let review = review.map_err(|error| Failure::Call(error.to_string()))?;
    let converted = verify(review, version, &uid).map_err(Failure::Malformed)?;
    if converted.len() != objects.len() {
        return Err(Failure::Count {
            returned: converted.len(),
            expected: objects.len(),
        });
    }
    let pairs = objects.iter().zip(converted);
    pairs
        .map(|(original, converted)| accept(original, &converted, to).map_err(Failure::Invalid))
        .collect()
}

fn verify(
    review: Review<Response>,
    version: &str,
    uid: &str,
) -> Result<Vec<Box<RawValue>>, InvalidReview> {
    let is_strict = version == "v1";
    if is_strict {
        review.expect_kind("apiextensions.k8s.io/v1", KIND)?;
    }
    let response = review
        .response
        .ok_or(InvalidReview::Field("no response provided"))?;
    let found = response.uid.unwrap_or_default();
    if is_strict && found != uid {
        let expected = uid.to_owned();
        return Err(InvalidReview::Uid { expected, found });
    }
    let result = response.result.unwrap_or_default();
    match (&*result.status.unwrap_or_default(), result.message) {
        ("Success", _) => Ok(response.converted_objects.unwrap_or_default()),
        (_, Some(message)) if !message.is_empty() => Err(InvalidReview::Failed(message)),
        (status, _) => Err(InvalidReview::Failed(format!(
            "response.result.status was '{status}', not 'Success'"
        ))),
    }
}

/// Checks that a converted object is still the same object. The error follows "returned invalid".
fn accept(original: &Value, converted: &RawValue, to: &str) -> Result<Value, String> {
    let converted = api::wire::json::parse(converted.get().as_bytes());
    let mut converted = converted.map_err(|error| format!("object: {error}"))?;
    let kind = text(&original["kind"]);
    for (what, field, expected) in [("groupVersion", "apiVersion", to), ("kind", "kind", kind)] {
        let found = text(&converted[field]);
        if found != expected {
            return Err(format!(
                "object at index 0: invalid {what} (expected {expected}, received {found})"
            ));
        }
    }
    for (what, field) in [("name", "name"), ("namespace", "namespace"), ("UID", "uid")] {
        let (expected, found) = (
            object::metadata_str(original, field),
            object::metadata_str(&converted, field),
        );
        if found != expected {
            return Err(format!(
                "object: must have the same {what}: {expected} != {found}"
            ));
        }
    }
    let mut sent = std::mem::replace(&mut converted["metadata"], original["metadata"].clone());
    for field in ["labels", "annotations"] {
        let value = sent.get_mut(field).map(Value::take).unwrap_or_default();
        if value != original["metadata"][field] {
            check_strings(field, &value).map_err(|why| format!("metadata: {why}"))?;
            object::set(&mut converted, field, Some(value).filter(Value::is_object));
        }
    }
    Ok(converted)
}

/// Validates the labels or the annotations of a converted object.
fn check_strings(field: &str, value: &Value) -> Result<(), String> {
    if !value.is_object() && !value.is_null() {
        let found = go_type(value);
        return Err(format!(
            "invalid metadata.{field} of type {found} in converted object"
        ));
    }
    if let Some((key, other)) = map(value).find(|(_, value)| !value.is_string()) {
        let found = go_type(other);
        return Err(format!(
            "metadata.{field}[{key}] must be a string, but is {found} in converted object"
        ));
    }
    let errors = match field {
        "labels" => meta::labels(value, &Path::new("metadata.labels")),
        _ => meta::annotations(value, &Path::new("metadata.annotation")),
    };
    field::aggregate(&errors).map_or(Ok(()), Err)
}

fn go_type(value: &Value) -> &'static str {
    match value {
        Value::Null => "<nil>",
        Value::Bool(_) => "bool",
        Value::Number(number) if number.is_i64() => "int64",
        Value::Number(_) => "float64",
        Value::String(_) => "string",
        Value::Array(_) => "[]interface {}",
        Value::Object(_) => "map[string]interface {}",
    }
}
