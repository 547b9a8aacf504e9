//! Path elements of managed fields: a field name, or the key, value or index of a list item.

use std::cmp::Ordering;
use std::fmt::{self, Write as _};

use serde_json::{Number, Value};

use super::value;
use crate::go::{self, Num};
use crate::wire::json;

/// One element of a field path.
#[derive(Clone, Debug)]
pub enum PathElement {
    /// The field of this name: `f:name`, shown as `.name`.
    Field(Box<str>),
    /// The item of a list with these values of its key fields, which are in order: `k:{"name":"x"}`,
    /// shown as `[name="x"]`.
    Key(Vec<(Box<str>, Value)>),
    /// The item of a list that is this value: `v:"x"`, shown as `[="x"]`.
    Value(Value),
    /// The item at this index: `i:0`, shown as `[0]`.
    Index(i64),
}

/// A path through an object.
pub type Path = Vec<PathElement>;

/// Why a `FieldsV1` key is not a path element.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ElementError {
    /// An unknown prefix, which is ignored for forward compatibility.
    #[error("unknown path element type")]
    Unknown,
    /// A syntax error.
    #[error("{0}")]
    Malformed(String),
}

impl PathElement {
    /// The field of this name.
    #[must_use]
    pub fn field(name: &str) -> Self {
        Self::Field(name.into())
    }

    /// Parses a `FieldsV1` key.
    pub(super) fn parse(key: &str) -> Result<Self, ElementError> {
        let malformed = |reason: String| ElementError::Malformed(reason);
        let (kind, rest) = match key.as_bytes() {
            [kind, b':', ..] => (*kind, &key[2..]),
            [_, _, ..] => return Err(malformed(format!("missing colon: {key}"))),
            _ => return Err(malformed("key must be 2 characters long:".into())),
        };
        match kind {
            b'f' => Ok(Self::Field(rest.into())),
            b'v' => {
                let value: Value =
                    json::parse(rest.as_bytes()).map_err(|error| malformed(error.to_string()))?;
                Ok(Self::Value(with_float_numbers(value)))
            }
            b'k' => match json::parse(rest.as_bytes()) {
                Ok(Value::Object(fields)) => {
                    // The map is in order already.
                    let fields = fields
                        .into_iter()
                        .map(|(name, value)| (name.into(), with_float_numbers(value)));
                    Ok(Self::Key(fields.collect()))
                }
                Ok(Value::Null) => Ok(Self::Key(Vec::new())),
                Ok(_) => Err(malformed("expect { or n".into())),
                Err(error) => Err(malformed(error.to_string())),
            },
            b'i' => rest.parse().map(Self::Index).map_err(|_| {
                malformed(format!(
                    "strconv.Atoi: parsing {}: invalid syntax",
                    go::quote(rest)
                ))
            }),
            _ => Err(ElementError::Unknown),
        }
    }

    /// Encodes the element as a `FieldsV1` key.
    pub(super) fn key(&self) -> String {
        match self {
            Self::Field(name) => ["f:", name].concat(),
            Self::Key(fields) => {
                let mut out = String::with_capacity(64);
                write_key_fields(&mut out, fields.iter().map(|it| (&*it.0, &it.1)));
                out
            }
            Self::Value(value) => {
                let mut out = String::from("v:");
                write_json(&mut out, value);
                out
            }
            Self::Index(index) => format!("i:{index}"),
        }
    }
}

/// Appends the `FieldsV1` key of the item with these key fields, which are in order.
pub(super) fn write_key_fields<'a>(
    out: &mut String,
    fields: impl IntoIterator<Item = (&'a str, &'a Value)>,
) {
    out.push_str("k:{");
    for (at, (name, value)) in fields.into_iter().enumerate() {
        if at > 0 {
            out.push(',');
        }
        quote_json(out, name, false);
        out.push(':');
        write_json(out, value);
    }
    out.push('}');
}

/// Converts numbers to floats, as Kubernetes does in managed fields.
fn with_float_numbers(value: Value) -> Value {
    match &value {
        Value::Number(number) => {
            let float = number.as_f64().and_then(Number::from_f64);
            float.map_or(value, Value::Number)
        }
        _ => value,
    }
}

fn write_json(out: &mut String, value: &Value) {
    match value {
        Value::String(text) => quote_json(out, text, true),
        other => out.push_str(&go::json(other)),
    }
}

/// Writes a JSON string, escaped as Kubernetes does in managed fields.
pub(super) fn quote_json(out: &mut String, text: &str, html: bool) {
    out.push('"');
    let may_be_escaped = |byte| matches!(byte, ..b' ' | b'"' | b'\\' | b'<' | b'>' | b'&' | 0x80..);
    let mut rest = text;
    loop {
        let plain = rest.bytes().position(may_be_escaped).unwrap_or(rest.len());
        out.push_str(&rest[..plain]);
        let mut chars = rest[plain..].chars();
        let Some(c) = chars.next() else {
            break;
        };
        rest = chars.as_str();
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\u{0}'..='\u{1f}' => {
                let _ = write!(out, "\\u{:04x}", u32::from(c));
            }
            '<' | '>' | '&' | '\u{2028}' | '\u{2029}' if html => {
                let _ = write!(out, "\\u{:04x}", u32::from(c));
            }
            c => out.push(c),
        }
    }
    out.push('"');
}

impl fmt::Display for PathElement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Field(name) => write!(f, ".{name}"),
            Self::Key(fields) => {
                let fields: Vec<String> = fields
                    .iter()
                    .map(|(name, value)| format!("{name}={}", shown(value)))
                    .collect();
                write!(f, "[{}]", fields.join(","))
            }
            Self::Value(value) => write!(f, "[={}]", shown(value)),
            Self::Index(index) => write!(f, "[{index}]"),
        }
    }
}

/// A value as paths show it.
fn shown(value: &Value) -> String {
    match value {
        Value::Null => "null".into(),
        Value::Bool(value) => value.to_string(),
        Value::Number(number) => match go::num(number) {
            Num::Int(int) => int.to_string(),
            Num::Float(float) => go::float_plain(float),
        },
        Value::String(text) => go::quote(text),
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(shown).collect();
            format!("[{}]", items.join(","))
        }
        Value::Object(map) => {
            let pairs = map
                .iter()
                .map(|(key, value)| format!("{key}={}", shown(value)));
            pairs.collect()
        }
    }
}

/// A path as conflicts show it: `.spec.containers[name="x"].image`.
#[must_use]
#[cfg(test)]
pub(crate) fn show(path: &[PathElement]) -> String {
    path.iter().map(ToString::to_string).collect()
}

impl Ord for PathElement {
    fn cmp(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Field(left), Self::Field(right)) => left.cmp(right),
            (Self::Key(left), Self::Key(right)) => {
                for ((left, l), (right, r)) in left.iter().zip(right) {
                    let order = left.cmp(right).then_with(|| value::compare(l, r));
                    if order.is_ne() {
                        return order;
                    }
                }
                left.len().cmp(&right.len())
            }
            (Self::Value(left), Self::Value(right)) => value::compare(left, right),
            (Self::Index(left), Self::Index(right)) => left.cmp(right),
            _ => self.rank().cmp(&other.rank()),
        }
    }
}

impl PathElement {
    fn rank(&self) -> u8 {
        match self {
            Self::Field(_) => 0,
            Self::Key(_) => 1,
            Self::Value(_) => 2,
            Self::Index(_) => 3,
        }
    }
}

impl PartialOrd for PathElement {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for PathElement {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for PathElement {}
