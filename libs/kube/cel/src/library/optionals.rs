//! Optional values.

use super::{Cost, Registry};
use crate::error::{Error, Result, fail};
use crate::value::Value;

pub(super) fn register(registry: &mut Registry) {
    registry.typed(
        "optional.of",
        "(A) -> optional(A)",
        Cost::Passthrough,
        |args| Ok(Value::optional(Some(args[0].clone()))),
    );
    registry.typed(
        "optional.ofNonZeroValue",
        "(A) -> optional(A)",
        Cost::Passthrough,
        |args| {
            Ok(Value::optional(
                (!is_zero(&args[0])).then(|| args[0].clone()),
            ))
        },
    );
    registry.typed("optional.none", "() -> optional(A)", Cost::Unit, |_| {
        Ok(Value::Optional(None))
    });
    registry.typed(
        "value",
        "optional(A).() -> A",
        Cost::Passthrough,
        |args| match &args[0] {
            Value::Optional(Some(inner)) => Ok((**inner).clone()),
            _ => Err(Error::new("optional.none() dereference")),
        },
    );
    registry.typed(
        "hasValue",
        "optional(A).() -> bool",
        Cost::Passthrough,
        |args| Ok(matches!(args[0], Value::Optional(Some(_))).into()),
    );
    registry.typed(
        "first",
        "list(A).() -> optional(A)",
        Cost::Passthrough,
        |args| {
            Ok(Value::optional(
                args[0].expect_list()?.iter().next().transpose()?,
            ))
        },
    );
    registry.typed(
        "last",
        "list(A).() -> optional(A)",
        Cost::Passthrough,
        |args| {
            Ok(Value::optional(
                args[0].expect_list()?.iter().next_back().transpose()?,
            ))
        },
    );
    registry.typed(
        "optional.unwrap",
        "(list(optional(A))) -> list(A)",
        Cost::Unit,
        present_values,
    );
    registry.typed(
        "unwrapOpt",
        "list(optional(A)).() -> list(A)",
        Cost::Unit,
        present_values,
    );
    for (name, signature) in [
        ("or", "optional(A).(optional(A)) -> optional(A)"),
        ("orValue", "optional(A).(A) -> A"),
        ("_[?_]", "(list(A), int) -> optional(A)"),
        ("_[?_]", "(optional(list(A)), int) -> optional(A)"),
        ("_[?_]", "(map(A, B), A) -> optional(B)"),
        ("_[?_]", "(optional(map(A, B)), A) -> optional(B)"),
        ("_[_]", "(optional(list(A)), int) -> optional(A)"),
        ("_[_]", "(optional(map(A, B)), A) -> optional(B)"),
    ] {
        registry.intrinsic(name, signature, Cost::Unit);
    }
}

/// The lists and maps of a schema are never zero values.
fn is_zero(value: &Value<'_>) -> bool {
    match value {
        Value::Null | Value::Bool(false) | Value::Duration(0) => true,
        Value::Timestamp(instant) => instant.is_zero(),
        Value::String(text) => text.is_empty(),
        Value::Bytes(bytes) => bytes.is_empty(),
        Value::List(list) => list.len() == 0 && !list.has_schema(),
        Value::Map(map) => map.len() == 0 && !map.has_schema(),
        Value::Struct(object) => {
            object.fields.len() == 0 && &*object.type_name != crate::types::JSON_PATCH
        }
        _ => value.as_double() == Some(0.0),
    }
}

fn present_values<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let mut values = Vec::new();
    for element in args[0].expect_list()?.iter() {
        match element? {
            Value::Optional(inner) => values.extend(inner.as_deref().cloned()),
            other => return fail!("value {} is not optional", other.plain()),
        }
    }
    Ok(Value::list(values))
}
