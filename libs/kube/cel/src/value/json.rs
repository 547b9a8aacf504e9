//! Results as JSON.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use gocompat::quote::quote;
use serde_json::Value as Json;

use super::{Map, Value};
use crate::error::{Error, Result, fail};
use crate::formats::time::{NANOS_PER_SECOND, duration_in};

/// The most memory that the JSON of one result may take. A result can refer to the same large value many times.
const MAX_BYTES: usize = 64 << 20;

impl Value<'_> {
    /// The value as JSON. Bytes are encoded in base64, and timestamps and durations as strings.
    ///
    /// # Errors
    ///
    /// If the value has no JSON form, a map has a key that is not a string, or the result is too large.
    pub fn to_json(&self) -> Result<Json> {
        Encoder {
            available: MAX_BYTES,
        }
        .value(self)
    }

    /// Checks that each nested `Object.a.b{...}` is at the path that its type names. In a list of `JSONPatch`, each
    /// `value` is checked on its own.
    ///
    /// # Errors
    ///
    /// With one line for each object that is not.
    pub fn check_type_names(&self) -> Result<()> {
        let mut errors = Vec::new();
        match self {
            Value::List(patches) => {
                for patch in patches.iter().flatten() {
                    if let Value::Struct(patch) = &patch
                        && let Some(value @ Value::Struct(_)) = patch.fields.field("value")?
                    {
                        misplaced(&value, value.type_name(), &mut errors);
                    }
                }
            }
            _ => misplaced(self, self.type_name(), &mut errors),
        }
        if errors.is_empty() {
            Ok(())
        } else {
            Err(Error::new(errors.join("\n")))
        }
    }
}

struct Encoder {
    available: usize,
}

impl Encoder {
    fn value(&mut self, value: &Value<'_>) -> Result<Json> {
        let json = match value {
            Value::Null => Json::Null,
            Value::Bool(value) => (*value).into(),
            Value::Int(value) => (*value).into(),
            Value::Uint(value) => (*value).into(),
            Value::Double(number) if number.is_finite() => (*number).into(),
            Value::Double(_) => return fail!("unsupported value: {}", value.plain()),
            Value::String(text) => (**text).into(),
            Value::Bytes(bytes) => STANDARD.encode(bytes).into(),
            Value::Duration(nanos) => format!("{}s", duration_in(*nanos, NANOS_PER_SECOND)).into(),
            Value::Timestamp(instant) => instant.to_string().into(),
            Value::List(list) => list
                .iter()
                .map(|element| self.value(&element?))
                .collect::<Result<_>>()?,
            Value::Map(map) => self.object(map)?,
            Value::Struct(object) => self.object(&object.fields)?,
            Value::Optional(Some(inner)) => self.value(inner)?,
            Value::Optional(None) => return fail!("optional.none() dereference"),
            Value::Unknown(json) => self.value(&Value::json(json))?,
            Value::Invalid(error) => return Err(error.clone()),
            _ => return fail!("type conversion error from '{}' to JSON", value.type_name()),
        };
        self.spend(json.as_str().map_or(0, str::len))?;
        Ok(json)
    }

    fn object(&mut self, map: &Map<'_>) -> Result<Json> {
        // Without its schema, a view keeps undescribed fields and unescaped names.
        let map = map
            .viewed()
            .map_or_else(|| map.clone(), |fields| Map::view(fields, None));
        let mut object = serde_json::Map::new();
        for (key, value) in map.iter() {
            let Some(name) = key.as_str() else {
                return fail!(
                    "map key {} is of type {}, not string",
                    key.plain(),
                    key.go_type()
                );
            };
            self.spend(name.len())?;
            object.insert(name.to_owned(), self.value(&value?)?);
        }
        Ok(object.into())
    }

    fn spend(&mut self, text_bytes: usize) -> Result<()> {
        let left = self.available.checked_sub(size_of::<Json>() + text_bytes);
        self.available = left.ok_or_else(|| Error::new("the result is too large"))?;
        Ok(())
    }
}

fn misplaced(value: &Value<'_>, expected: &str, errors: &mut Vec<String>) {
    const MAX_ERRORS: usize = 100;
    match value {
        _ if errors.len() >= MAX_ERRORS
            || value.extent().depth == 0 && !matches!(value, Value::Struct(_)) => {}
        Value::Struct(object) => {
            if *object.type_name != *expected {
                errors.push(format!(
                    "unexpected type name {}, expected {}, which matches field name path from root Object type",
                    quote(&*object.type_name),
                    quote(expected)
                ));
            }
            for (name, field) in object.fields.iter() {
                field.iter().for_each(|field| {
                    misplaced(field, &format!("{expected}.{}", name.plain()), errors)
                });
            }
        }
        Value::List(list) => list
            .iter()
            .flatten()
            .for_each(|element| misplaced(&element, expected, errors)),
        Value::Map(map) => map
            .iter()
            .flat_map(|(_, value)| value)
            .for_each(|value| misplaced(&value, expected, errors)),
        _ => {}
    }
}
