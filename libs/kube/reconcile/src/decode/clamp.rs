//! A deserializer over a JSON tree that limits times to the range of jiff, and reads `null` as Go does.

use jiff::Timestamp;
use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{IntoDeserializer, MapAccess, Visitor};
use serde::{Deserializer, forward_to_deserialize_any};
use serde_json::{Error, Map, Value};

use super::LATEST;

/// Replaces a year before 0, which a zone offset can produce.
const EARLIEST: &str = "0000-01-01T00:00:00Z";

/// Go's zero time, which API servers write as `null`.
const ZERO_TIME: &str = "0001-01-01T00:00:00Z";
/// The types and fields of the times that k8s-openapi requires. It has defaults for all other required fields.
const REQUIRED_TIMES: [(&str, &str); 2] = [
    ("Condition", "lastTransitionTime"),
    ("EventSeries", "lastObservedTime"),
];

/// Recognises times by the names under which k8s-openapi requests its two newtypes. It does not delegate to `Value`'s
/// own deserializer, for which every type's decoder would be compiled again.
pub(super) struct Clamping(pub(super) Value);

/// Whether `text` is an RFC 3339 time after [`LATEST`].
pub(super) fn is_late(text: &str) -> bool {
    let year = text.split('-').next().unwrap_or_default();
    year.parse::<u64>().is_ok_and(|year| year >= 9999) && text.parse::<Timestamp>().is_err()
}

fn clamp(text: String) -> String {
    if is_late(&text) {
        format!("{LATEST}Z")
    } else if text.starts_with('-') {
        EARLIEST.to_owned()
    } else {
        text
    }
}

impl Clamping {
    fn or_zero(self, zero: Value) -> Self {
        if self.0.is_null() { Self(zero) } else { self }
    }

    fn with_required_time(mut self, type_name: &str) -> Self {
        let required = REQUIRED_TIMES.iter().find(|it| it.0 == type_name);
        if let (Some((_, field)), Value::Object(members)) = (required, &mut self.0)
            && members.get(*field).is_none_or(Value::is_null)
        {
            members.insert((*field).to_owned(), ZERO_TIME.into());
        }
        self
    }
}

/// Outside `deserialize_any`, where the closure would be another type for each visitor.
fn map_access<'de>(members: Map<String, Value>) -> impl MapAccess<'de, Error = Error> {
    let members = members.into_iter();
    MapDeserializer::new(members.map(|(name, value)| (name, Clamping(value))))
}

impl IntoDeserializer<'_, Error> for Clamping {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de> Deserializer<'de> for Clamping {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Value::Array(items) => {
                SeqDeserializer::new(items.into_iter().map(Self)).deserialize_any(visitor)
            }
            Value::Object(members) => visitor.visit_map(map_access(members)),
            Value::String(text) => visitor.visit_string(text),
            Value::Number(number) => number.deserialize_any(visitor),
            Value::Bool(value) => visitor.visit_bool(value),
            Value::Null => visitor.visit_unit(),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Value::Null => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(Self(match (name, self.0) {
            ("Time" | "MicroTime", Value::String(text)) => Value::String(clamp(text)),
            ("Time" | "MicroTime", Value::Null) => ZERO_TIME.into(),
            (_, value) => value,
        }))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.with_required_time(name).deserialize_any(visitor)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.or_zero("".into()).deserialize_any(visitor)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_str(visitor)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.or_zero(Value::Array(Vec::new()))
            .deserialize_any(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.deserialize_enum(name, variants, visitor)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char bytes byte_buf unit unit_struct
        tuple tuple_struct map identifier ignored_any
    }
}
