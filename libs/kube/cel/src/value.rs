//! Run-time values. Strings, lists and maps borrow from the JSON object that an expression reads, and convert an
//! element only when it is read.

mod compare;
mod display;
mod json;
mod list;
mod map;
mod opaque;
mod view;

use std::ops::Deref;
use std::sync::Arc;

use serde_json::Value as Json;

pub use list::List;
pub use map::Map;
pub(crate) use opaque::Library;
pub(crate) use opaque::Opaque;

use crate::error::{Error, Result};
use crate::formats::time::Timestamp;
use crate::types;

/// The maximum number of bytes that one function may allocate for its result.
const MAX_RESULT_BYTES: usize = 64 << 20;

/// A CEL value.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Value<'a> {
    /// `null`.
    Null,
    /// A `bool`.
    Bool(bool),
    /// An `int`.
    Int(i64),
    /// A `uint`.
    Uint(u64),
    /// A `double`.
    Double(f64),
    /// A `string`.
    String(Text<'a>),
    /// `bytes`.
    Bytes(Arc<[u8]>),
    /// A duration in nanoseconds.
    Duration(i64),
    /// A timestamp.
    Timestamp(Timestamp),
    /// A list.
    List(List<'a>),
    /// A map, or an object of a schema.
    Map(Map<'a>),
    /// An optional value.
    Optional(Option<Arc<Value<'a>>>),
    /// A type, by name.
    Type(Text<'a>),
    /// An `Object{...}` or `JSONPatch{...}`.
    Struct(Arc<Struct<'a>>),
    /// A value of one of Kubernetes' libraries.
    Opaque(Opaque),
    /// Data that a schema preserves without describing it. It can only be compared.
    Unknown(&'a Json),
    /// Data that violates its schema. Reading the variable that is bound to it fails.
    Invalid(Error),
    /// The variable `variables`, whose fields the activation computes on demand.
    Variables,
}

/// The contents of a string.
#[derive(Clone, Debug)]
pub enum Text<'a> {
    /// Part of the input or the program.
    Borrowed(&'a str),
    /// Computed.
    Shared(Arc<str>),
}

/// An object built by an expression.
#[derive(Debug)]
pub struct Struct<'a> {
    pub(crate) type_name: Arc<str>,
    pub(crate) fields: Map<'a>,
}

/// Bounds of a traversal of a value. Containers share their elements, so a value can be exponentially larger than
/// the memory that it occupies.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Extent {
    /// Roughly, the number of values and words of text.
    pub(crate) weight: u64,
    pub(crate) depth: u32,
}

impl<'a> Value<'a> {
    /// An optional value.
    #[must_use]
    pub fn optional(value: Option<Self>) -> Self {
        Self::Optional(value.map(Arc::new))
    }

    /// A list of these elements.
    pub fn list(elements: impl IntoIterator<Item = Self>) -> Self {
        Self::List(List::new(elements.into_iter().collect()))
    }

    /// A map of these entries. Of equal keys, the last wins.
    pub fn map(entries: impl IntoIterator<Item = (Self, Self)>) -> Self {
        let mut map = Map::new();
        for (key, value) in entries {
            map.insert(key, value);
        }
        Self::Map(map)
    }

    /// The value of a `bool`.
    #[must_use]
    pub fn as_bool(&self) -> Option<bool> {
        match self {
            Self::Bool(value) => Some(*value),
            _ => None,
        }
    }

    /// The value of a `string`.
    #[must_use]
    pub fn as_str(&self) -> Option<&str> {
        match self {
            Self::String(text) => Some(text),
            _ => None,
        }
    }

    /// Whether this is `null`.
    #[must_use]
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// The elements of a list; `None` also if one of them violates its schema.
    #[must_use]
    pub fn elements(&self) -> Option<Vec<Self>> {
        self.expect_list().and_then(List::to_vec).ok()
    }

    /// The name of the value's type.
    #[must_use]
    pub fn type_name(&self) -> &str {
        match self {
            Self::Null => "null_type",
            Self::Bool(_) => "bool",
            Self::Int(_) => "int",
            Self::Uint(_) => "uint",
            Self::Double(_) => "double",
            Self::String(_) => "string",
            Self::Bytes(_) => "bytes",
            Self::Duration(_) => types::DURATION,
            Self::Timestamp(_) => types::TIMESTAMP,
            Self::List(_) => "list",
            Self::Map(_) => "map",
            Self::Optional(_) => "optional_type",
            Self::Type(_) => "type",
            Self::Struct(object) => &object.type_name,
            Self::Opaque(opaque) => opaque.type_name(),
            Self::Unknown(_) => "unknown",
            Self::Invalid(_) => "error",
            Self::Variables => "kubernetes.variables",
        }
    }

    pub(crate) fn expect_str(&self) -> Result<&str> {
        self.as_str().ok_or(Error::NO_SUCH_OVERLOAD)
    }

    pub(crate) fn expect_text(&self) -> Result<&Text<'a>> {
        match self {
            Self::String(text) => Ok(text),
            _ => Err(Error::NO_SUCH_OVERLOAD),
        }
    }

    pub(crate) fn expect_int(&self) -> Result<i64> {
        match self {
            Self::Int(value) => Ok(*value),
            _ => Err(Error::NO_SUCH_OVERLOAD),
        }
    }

    pub(crate) fn expect_list(&self) -> Result<&List<'a>> {
        match self {
            Self::List(list) => Ok(list),
            _ => Err(Error::NO_SUCH_OVERLOAD),
        }
    }

    pub(crate) fn as_library(&self) -> Option<&Library> {
        match self {
            Self::Opaque(opaque) => Some(opaque.library()),
            _ => None,
        }
    }

    /// What `size()` returns.
    pub(crate) fn size(&self) -> Option<usize> {
        match self {
            Self::String(text) => Some(text.chars().count()),
            Self::Bytes(bytes) => Some(bytes.len()),
            Self::List(list) => Some(list.len()),
            Self::Map(map) => Some(map.len()),
            _ => None,
        }
    }

    /// The memory that a function allocated if this is its result.
    pub(crate) fn allocated_bytes(&self) -> u64 {
        match self {
            Self::String(Text::Shared(text)) => text.len() as u64,
            Self::Bytes(bytes) => bytes.len() as u64,
            Self::List(list) => (list.len() * size_of::<Self>()) as u64 + list.extent().weight,
            Self::Map(map) => 8 * map.extent().weight,
            Self::Opaque(opaque) => opaque.allocated_bytes() as u64,
            _ => 0,
        }
    }

    pub(crate) fn extent(&self) -> Extent {
        match self {
            Self::String(text) => Extent::flat(text.len() / 8),
            Self::Bytes(bytes) => Extent::flat(bytes.len() / 8),
            Self::List(list) => list.extent(),
            Self::Map(map) => map.extent(),
            Self::Struct(object) => object.fields.extent(),
            Self::Optional(Some(inner)) => Extent::flat(0).containing(inner),
            _ => Extent::flat(0),
        }
    }
}

impl Extent {
    fn flat(size: usize) -> Self {
        Self {
            weight: size as u64 + 1,
            depth: 0,
        }
    }

    fn containing(self, element: &Value<'_>) -> Self {
        let element = element.extent();
        Self {
            weight: self.weight.saturating_add(element.weight),
            depth: self.depth.max(element.depth + 1),
        }
    }
}

impl<'a> Text<'a> {
    /// A substring, without a copy if the text is borrowed.
    pub(crate) fn part(&self, range: std::ops::Range<usize>) -> Value<'a> {
        Value::String(match self {
            Self::Borrowed(text) => Self::Borrowed(&text[range]),
            Self::Shared(text) => Self::Shared(text[range].into()),
        })
    }
}

impl Deref for Text<'_> {
    type Target = str;

    fn deref(&self) -> &str {
        match self {
            Self::Borrowed(text) => text,
            Self::Shared(text) => text,
        }
    }
}

impl From<bool> for Value<'_> {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

impl From<i64> for Value<'_> {
    fn from(value: i64) -> Self {
        Self::Int(value)
    }
}

impl<'a> From<&'a str> for Value<'a> {
    fn from(text: &'a str) -> Self {
        Self::String(Text::Borrowed(text))
    }
}

impl From<String> for Value<'_> {
    fn from(text: String) -> Self {
        Self::String(Text::Shared(text.into()))
    }
}

/// Cancels the evaluation before a function builds a string of too many bytes. Kubernetes' cost model charges some
/// functions by their input although their output can be far larger.
pub(crate) fn reserve_bytes(bytes: usize) -> Result<()> {
    if bytes > MAX_RESULT_BYTES {
        Err(Error::COST_LIMIT)
    } else {
        Ok(())
    }
}

/// The same for a list.
pub(crate) fn reserve_elements(elements: usize) -> Result<()> {
    reserve_bytes(elements.saturating_mul(size_of::<Value<'_>>()))
}

#[cfg(test)]
mod tests;
