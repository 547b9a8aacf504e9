//! JSON read as CEL values, with or without a schema.

use base64::Engine;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use serde_json::Value as Json;

use super::{List, Map, Value};
use crate::error::{Result, fail};
use crate::formats::time::{Timestamp, parse_openapi_duration};
use crate::schema::{Kind, Schema};

/// Kubernetes validates the format `byte` with the standard alphabet, but decodes it for CEL with this one.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::URL_SAFE,
    GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::RequireCanonical),
);

impl<'a> Value<'a> {
    /// A `dyn` view of JSON. Whole numbers are `int`, others `double`.
    #[must_use]
    pub fn json(json: &'a Json) -> Self {
        match json {
            Json::Null => Self::Null,
            Json::Bool(value) => Self::Bool(*value),
            Json::Number(number) => number.as_i64().map_or_else(
                || Self::Double(number.as_f64().unwrap_or(f64::NAN)),
                Self::Int,
            ),
            Json::String(text) => text.as_str().into(),
            Json::Array(items) => Self::List(List::view(items, None)),
            Json::Object(fields) => Self::Map(Map::view(fields, None)),
        }
    }
}

impl Schema {
    /// A typed view of JSON. Data that violates the schema fails the evaluation that reads it.
    #[must_use]
    pub fn value<'a>(&'a self, json: &'a Json) -> Value<'a> {
        read(json, Some(self)).unwrap_or_else(Value::Invalid)
    }
}

pub(super) fn read<'a>(json: &'a Json, schema: Option<&'a Schema>) -> Result<Value<'a>> {
    let Some(schema) = schema else {
        return Ok(Value::json(json));
    };
    Ok(match (schema.kind(), json) {
        (_, Json::Null) if schema.is_nullable() => Value::Null,
        (Kind::String | Kind::IntOrString, Json::String(text)) => text.as_str().into(),
        (Kind::Boolean, Json::Bool(value)) => Value::Bool(*value),
        (Kind::Integer | Kind::IntOrString, Json::Number(number)) if number.is_i64() => {
            Value::json(json)
        }
        (Kind::Number, Json::Number(number)) => Value::Double(number.as_f64().unwrap_or(f64::NAN)),
        (Kind::Object { .. }, Json::Object(fields)) => Value::Map(Map::view(fields, Some(schema))),
        (Kind::Array { items: Some(_), .. }, Json::Array(items)) => {
            Value::List(List::view(items, Some(schema)))
        }
        (Kind::Bytes | Kind::Duration | Kind::Date | Kind::DateTime, Json::String(text)) => {
            formatted(schema.kind(), text)?
        }
        (Kind::Preserved, _) if !json.is_null() => Value::Unknown(json),
        (kind, _) => return mismatch(kind, json),
    })
}

fn formatted(kind: &Kind, text: &str) -> Result<Value<'static>> {
    match kind {
        Kind::Bytes => match BASE64.decode(text) {
            Ok(bytes) => Ok(Value::Bytes(bytes.into())),
            Err(error) => {
                let at = match error {
                    base64::DecodeError::InvalidByte(at, _) => at,
                    _ => text.len() / 4 * 4,
                };
                fail!(
                    "Invalid byte formatted string {text}: illegal base64 data at input byte {at}"
                )
            }
        },
        Kind::Duration => match parse_openapi_duration(text) {
            Some(nanos) => Ok(Value::Duration(nanos)),
            None => fail!("Invalid duration {text}: unable to parse {text} as duration"),
        },
        Kind::Date => match Timestamp::parse_date(text) {
            Some(date) => Ok(Value::Timestamp(date)),
            None => fail!("Invalid date formatted string {text}: expected the form 2006-01-02"),
        },
        _ => match Timestamp::parse(text).or_else(|| Timestamp::parse_local(text)) {
            Some(instant) => Ok(Value::Timestamp(instant)),
            None if text.is_empty() => Ok(Value::Timestamp(Timestamp::EPOCH)),
            None => fail!(
                "Invalid date-time formatted string {text}: expected the form 2006-01-02T15:04:05Z07:00"
            ),
        },
    }
}

fn mismatch<T>(kind: &Kind, json: &Json) -> Result<T> {
    let found = match json {
        Json::Null => return fail!("invalid data, got null for schema with nullable=false"),
        Json::Bool(_) => "bool",
        Json::Number(number) if number.is_i64() => "int64",
        Json::Number(_) => "float64",
        Json::String(_) => "string",
        Json::Array(_) => "[]interface {}",
        Json::Object(_) => "map[string]interface {}",
    };
    match kind {
        Kind::IntOrString => {
            fail!("invalid data, expected XIntOrString value to be either a string or integer")
        }
        Kind::Object { .. } => {
            fail!("invalid data, expected a map for the provided schema with type=object")
        }
        Kind::Array { .. } if json.is_array() => {
            fail!("invalid array type, expected Items with a non-empty Schema")
        }
        Kind::Array { .. } => {
            fail!("invalid data, expected an array for the provided schema with type=array")
        }
        Kind::Boolean => fail!("invalid data, expected bool, got {found}"),
        Kind::Integer => fail!("invalid data, expected int, got {found}"),
        Kind::Number => fail!("invalid data, expected float, got {found}"),
        Kind::Invalid(name) => fail!(
            "invalid type, expected object, array, number, integer, boolean or string, or no type with \
             x-kubernetes-int-or-string or x-kubernetes-preserve-unknown-fields is true, got {name}"
        ),
        _ => fail!("invalid data, expected string, got {found}"),
    }
}
