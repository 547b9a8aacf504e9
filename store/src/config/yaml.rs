//! YAML as etcd reads it: go-yaml's YAML 1.1, converted to JSON.
//!
//! Only the first document counts, the last of two equal keys wins, and `<<` merges mappings. The parser
//! resolves scalars by YAML 1.2, so what only 1.1 reads as a boolean or number arrives as a string; [`boolean`]
//! and [`integer`] read those where a setting needs one. They also accept such a word in quotes, which etcd rejects.
//!
//! This uses serde_norway rather than `api::wire::yaml` because the store must not depend on the Kubernetes API crate.

use std::fmt;

use serde::Deserialize;
use serde::de::{self, EnumAccess, MapAccess, SeqAccess, VariantAccess as _, Visitor};
use serde_json::{Map, Number, Value};

/// The first document of a file.
pub(super) fn parse(bytes: &[u8]) -> Result<Value, String> {
    let bytes = to_utf8(bytes)?;
    match serde_norway::Deserializer::from_slice(&bytes).next() {
        Some(document) => Node::deserialize(document).map_err(|error| error.to_string()),
        None => Ok(Node(Value::Null)),
    }
    .map(|node| node.0)
}

/// Removes a byte order mark, and decodes the UTF-16 that it may announce.
fn to_utf8(bytes: &[u8]) -> Result<Vec<u8>, String> {
    let (rest, unit): (_, fn([u8; 2]) -> u16) = match bytes {
        [0xff, 0xfe, rest @ ..] => (rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => (rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => return Ok(rest.to_vec()),
    };
    let (pairs, odd) = rest.as_chunks::<2>();
    let units: Vec<u16> = pairs.iter().copied().map(unit).collect();
    match String::from_utf16(&units) {
        Ok(text) if odd.is_empty() => Ok(text.into_bytes()),
        _ => Err("incomplete UTF-16 character".into()),
    }
}

/// A value as a boolean of YAML 1.1.
pub(super) fn boolean(value: &Value) -> Option<bool> {
    match value.as_str() {
        Some("y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON") => Some(true),
        Some("n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF") => Some(false),
        _ => value.as_bool(),
    }
}

/// A value as an integer of YAML 1.1. A whole float counts, since it becomes an integer in JSON.
pub(super) fn integer<T: TryFrom<i128>>(value: &Value) -> Option<T> {
    let found = match value {
        Value::Number(number) => number.as_i128().or_else(|| whole(number.as_f64()?)),
        Value::String(text) => spelled(text),
        _ => None,
    };
    T::try_from(found?).ok()
}

fn whole(float: f64) -> Option<i128> {
    // The cast saturates, far beyond what any setting holds.
    (float.fract() == 0.0).then_some(float as i128)
}

/// Numbers with underscores or a leading zero. Any other string was quoted, or is no number.
fn spelled(text: &str) -> Option<i128> {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let is_of_1_1 = unsigned.contains('_') || unsigned.len() > 1 && unsigned.starts_with('0');
    if !is_of_1_1 || !unsigned.starts_with(|first: char| first.is_ascii_digit()) {
        return None;
    }
    let digits = unsigned.replace('_', "").to_ascii_lowercase();
    let prefixes = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8), ("", 10)];
    let parsed = prefixes
        .into_iter()
        .find_map(|(prefix, radix)| u64::from_str_radix(digits.strip_prefix(prefix)?, radix).ok());
    let magnitude = parsed
        .map(i128::from)
        .or_else(|| whole(digits.parse().ok()?))?;
    Some(if text.starts_with('-') {
        -magnitude
    } else {
        magnitude
    })
}

struct Node(Value);

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: de::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ToJson).map(Self)
    }
}

struct ToJson;

impl<'de> Visitor<'de> for ToJson {
    type Value = Value;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("any YAML value")
    }

    fn visit_none<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i128<E>(self, value: i128) -> Result<Value, E> {
        Ok((value as f64).into())
    }

    fn visit_u128<E>(self, value: u128) -> Result<Value, E> {
        Ok((value as f64).into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        // JSON has no infinity. The greatest float fits no setting either, where `null` would leave one unset.
        Ok(Number::from_f64(value).map_or(f64::MAX.into(), Value::Number))
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    /// A value with an unknown tag, which is ignored.
    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<Value, A::Error> {
        let (_tag, value) = tagged.variant::<String>()?;
        Ok(value.newtype_variant::<Node>()?.0)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut list = Vec::new();
        while let Some(Node(item)) = items.next_element()? {
            list.push(item);
        }
        Ok(list.into())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut map = Map::new();
        while let Some((Node(key), Node(value))) = entries.next_entry()? {
            match key {
                Value::String(key) if key == "<<" => merge(&mut map, value)?,
                Value::String(key) => drop(map.insert(key, value)),
                // No setting has such a name.
                _ => {}
            }
        }
        Ok(map.into())
    }
}

/// As in go-yaml, merged keys replace those that stand before the `<<`, and of a list the first mapping wins.
fn merge<E: de::Error>(map: &mut Map<String, Value>, merged: Value) -> Result<(), E> {
    let sources = match merged {
        Value::Array(sources) => sources,
        source => vec![source],
    };
    for source in sources.into_iter().rev() {
        let Value::Object(source) = source else {
            return Err(E::custom(
                "map merge requires map or sequence of maps as the value",
            ));
        };
        map.extend(source);
    }
    Ok(())
}
