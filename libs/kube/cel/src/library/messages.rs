//! The types of struct literals: those of mutating admission policies, and protobuf's well-known types, which stand
//! for CEL's own values.

use std::sync::Arc;

use super::operators::{in_range, signed};
use crate::error::{Error, Result, fail};
use crate::formats::time::{NANOS_PER_SECOND, Timestamp};
use crate::types::{JSON_PATCH, Type};
use crate::value::{Map, Struct, Value};

const PACKAGE: &str = "google.protobuf.";

/// The type of a well-known message, and an object type with its fields.
pub(crate) fn well_known(name: &str) -> Option<(Type, Type)> {
    let json_object = || Type::map(Type::String, Type::Dyn);
    let seconds_and_nanos = || vec![("seconds", Type::Int), ("nanos", Type::Int)];
    let (ty, fields) = match name.strip_prefix(PACKAGE)? {
        "Duration" => (Type::Duration, seconds_and_nanos()),
        "Timestamp" => (Type::Timestamp, seconds_and_nanos()),
        "ListValue" => (
            Type::list(Type::Dyn),
            vec![("values", Type::list(Type::Dyn))],
        ),
        "Struct" => (json_object(), vec![("fields", json_object())]),
        "Value" => {
            let scalars = [
                ("null_value", Type::Int),
                ("number_value", Type::Double),
                ("string_value", Type::String),
                ("bool_value", Type::Bool),
            ];
            (
                Type::Dyn,
                [
                    &scalars[..],
                    &[
                        ("struct_value", json_object()),
                        ("list_value", Type::list(Type::Dyn)),
                    ],
                ]
                .concat(),
            )
        }
        wrapper => {
            let scalar = super::named_type(wrapped_zero(wrapper)?.type_name())?;
            (
                Type::Wrapper(scalar.clone().into()),
                vec![("value", scalar)],
            )
        }
    };
    Some((ty, Type::object(name, fields)))
}

pub(super) fn construct<'a>(name: &Arc<str>, fields: Map<'a>) -> Result<Value<'a>> {
    if let Some(message) = name.strip_prefix(PACKAGE) {
        return construct_well_known(message, &fields);
    }
    if &**name == JSON_PATCH {
        for (field, value) in fields.iter() {
            match (field.expect_str()?, value?) {
                ("value", _) | ("op" | "path" | "from", Value::String(_)) => {}
                (field @ ("op" | "path" | "from"), value) => {
                    return fail!(
                        "unexpected type {} for JSONPatchType '{field}' field",
                        native_type(&value)
                    );
                }
                (field, _) => return fail!("unexpected JSONPatchType field: {field}"),
            }
        }
    }
    Ok(Value::Struct(
        Struct {
            type_name: name.clone(),
            fields,
        }
        .into(),
    ))
}

/// What reading a field that the literal did not set returns.
pub(crate) fn unset_field(object: &Struct<'_>, field: &Value<'_>) -> Value<'static> {
    if &*object.type_name == JSON_PATCH && field.as_str() != Some("value") {
        "".into()
    } else {
        Value::Null
    }
}

fn construct_well_known<'a>(message: &str, fields: &Map<'a>) -> Result<Value<'a>> {
    let int = |field| {
        fields
            .field(field)?
            .map_or(Ok(0), |value| value.expect_int())
            .map(i128::from)
    };
    let nanos = || Ok::<_, Error>(int("seconds")? * i128::from(NANOS_PER_SECOND) + int("nanos")?);
    let only = || fields.iter().last().map(|(_, value)| value).transpose();
    match message {
        "Duration" => signed(nanos()?.try_into().ok()).map(Value::Duration),
        "Timestamp" => in_range(Timestamp::EPOCH.plus(nanos()?)),
        "ListValue" => only()?.map_or(Ok(Value::list([])), as_json),
        "Struct" => only()?.map_or(Ok(Value::map([])), as_json),
        "Value" if fields.field("null_value")?.is_some() => Ok(Value::Null),
        "Value" => only()?.map_or(Ok(Value::Null), as_json),
        wrapper => {
            let zero = wrapped_zero(wrapper).ok_or(Error::NO_SUCH_OVERLOAD)?;
            match (wrapper, only()?.unwrap_or_else(|| zero.clone())) {
                ("FloatValue", Value::Double(number)) => Ok(Value::Double((number as f32).into())),
                ("Int32Value", Value::Int(number)) => {
                    signed(i32::try_from(number).ok().map(i64::from)).map(Value::Int)
                }
                ("UInt32Value", Value::Uint(number)) if number > u32::MAX.into() => {
                    fail!("unsigned integer overflow")
                }
                (_, value) if value.type_name() == zero.type_name() => Ok(value),
                (_, value) => fail!(
                    "type conversion error from '{}' to '{}'",
                    value.type_name(),
                    zero.type_name()
                ),
            }
        }
    }
}

fn wrapped_zero(wrapper: &str) -> Option<Value<'static>> {
    Some(match wrapper {
        "BoolValue" => false.into(),
        "BytesValue" => Value::Bytes(Arc::default()),
        "DoubleValue" | "FloatValue" => Value::Double(0.0),
        "Int32Value" | "Int64Value" => Value::Int(0),
        "UInt32Value" | "UInt64Value" => Value::Uint(0),
        "StringValue" => "".into(),
        _ => return None,
    })
}

/// The value after a round trip through `google.protobuf.Value`, whose only numbers are doubles.
fn as_json(value: Value<'_>) -> Result<Value<'_>> {
    Ok(match value {
        Value::Null | Value::Bool(_) | Value::Double(_) | Value::String(_) => value,
        Value::List(list) => Value::list(
            list.iter()
                .map(|element| as_json(element?))
                .collect::<Result<Vec<_>>>()?,
        ),
        Value::Map(map) => Value::map(
            map.iter()
                .map(|(key, value)| Ok((key, as_json(value?)?)))
                .collect::<Result<Vec<_>>>()?,
        ),
        _ => match value.as_whole_number() {
            Some(number) if number.abs() < 1 << f64::MANTISSA_DIGITS => {
                Value::Double(number as f64)
            }
            Some(number) => number.to_string().into(),
            None => value
                .to_json()?
                .as_str()
                .ok_or(Error::NO_SUCH_OVERLOAD)?
                .to_owned()
                .into(),
        },
    })
}

fn native_type<'v>(value: &'v Value<'_>) -> &'v str {
    match value {
        Value::Int(_) => "int64",
        Value::Uint(_) => "uint64",
        Value::Double(_) => "float64",
        _ => value.type_name(),
    }
}
