//! Maps, and the objects of a schema.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

use serde_json::Value as Json;

use super::{Extent, Text, Value, view};
use crate::error::{Error, Result};
use crate::schema::{Schema, escape, unescape};

type Fields = serde_json::Map<String, Json>;

/// A map. One that an expression builds keeps the order of insertion.
#[derive(Clone, Debug)]
pub struct Map<'a>(Storage<'a>);

#[derive(Clone, Debug)]
enum Storage<'a> {
    View(&'a Fields, Option<&'a Schema>),
    Built(Arc<Built<'a>>),
}

#[derive(Clone, Debug)]
struct Built<'a> {
    entries: Vec<(Value<'a>, Value<'a>)>,
    positions: HashMap<Key<'a>, usize>,
    extent: Extent,
    has_fallback: bool,
}

/// A scalar that can be hashed. Numbers of different types are different keys.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Key<'a> {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(u64),
    String(Cow<'a, str>),
    Bytes(Arc<[u8]>),
    Duration(i64),
    Timestamp(i128),
}

impl<'a> Key<'a> {
    pub(super) fn of(value: &Value<'a>) -> Option<Self> {
        Some(match value {
            Value::Null => Self::Null,
            Value::Bool(value) => Self::Bool(*value),
            Value::Int(value) => Self::Int(*value),
            Value::Uint(value) => Self::Uint(*value),
            // Adding zero turns -0.0 into 0.0.
            Value::Double(value) if !value.is_nan() => Self::Double((value + 0.0).to_bits()),
            Value::String(Text::Borrowed(text)) => Self::String(Cow::Borrowed(text)),
            Value::String(Text::Shared(text)) => Self::String(Cow::Owned(text.to_string())),
            Value::Bytes(bytes) => Self::Bytes(bytes.clone()),
            Value::Duration(nanos) => Self::Duration(*nanos),
            Value::Timestamp(instant) => Self::Timestamp(instant.unix_nanos()),
            _ => return None,
        })
    }
}

impl<'a> Map<'a> {
    pub(crate) fn new() -> Self {
        Self::with_fallback(false)
    }

    /// An empty map. With a fallback, selecting a missing key yields an empty map, though the key is not `in` it.
    pub(crate) fn with_fallback(has_fallback: bool) -> Self {
        let built = Built {
            entries: Vec::new(),
            positions: HashMap::new(),
            extent: Extent::flat(0),
            has_fallback,
        };
        Self(Storage::Built(Arc::new(built)))
    }

    /// What selecting a missing key yields.
    pub(crate) fn fallback(&self) -> Option<Value<'a>> {
        matches!(&self.0, Storage::Built(built) if built.has_fallback)
            .then(|| Value::Map(Self::new()))
    }

    pub(super) fn view(fields: &'a Fields, schema: Option<&'a Schema>) -> Self {
        Self(Storage::View(fields, schema))
    }

    pub(crate) fn len(&self) -> usize {
        match &self.0 {
            Storage::View(fields, _) => fields.len(),
            Storage::Built(built) => built.entries.len(),
        }
    }

    /// The value of a key. A number also finds an equal `int` or `uint`.
    pub(crate) fn get(&self, key: &Value<'a>) -> Result<Option<Value<'a>>> {
        match (&self.0, key) {
            (_, Value::String(name)) => self.field(name),
            (Storage::View(_, Some(_)), _) => Err(Error::NO_SUCH_OVERLOAD),
            (Storage::View(_, None), _) => Ok(None),
            (Storage::Built(built), _) => {
                let whole = key.as_whole_number();
                let int = whole.and_then(|whole| whole.try_into().ok()).map(Key::Int);
                let uint = whole.and_then(|whole| whole.try_into().ok()).map(Key::Uint);
                let position = [Key::of(key), int, uint]
                    .iter()
                    .flatten()
                    .find_map(|key| built.positions.get(key).copied());
                Ok(position.map(|position| built.entries[position].1.clone()))
            }
        }
    }

    /// The value of a string key. In an object the key is an escaped name, and `null` counts as absent.
    pub(crate) fn field(&self, name: &str) -> Result<Option<Value<'a>>> {
        let (fields, schema) = match &self.0 {
            Storage::View(fields, Some(schema)) => (*fields, *schema),
            Storage::View(fields, None) => return Ok(fields.get(name).map(Value::json)),
            Storage::Built(built) => {
                let positions: &HashMap<Key<'_>, usize> = &built.positions;
                let position = positions.get(&Key::String(Cow::Borrowed(name))).copied();
                return Ok(position.map(|position| built.entries[position].1.clone()));
            }
        };
        let found = match schema.properties() {
            None => fields.get(name).zip(schema.additional_properties()),
            Some(properties) => {
                let find = |name: &str| {
                    Some((
                        fields.get(name).filter(|json| !json.is_null())?,
                        properties.get(name)?,
                    ))
                };
                let is_escaped = name.as_bytes().windows(2).any(|pair| pair == b"__");
                if is_escaped {
                    unescape(name).and_then(|name| find(&name))
                } else {
                    find(name)
                }
            }
        };
        found
            .map(|(json, schema)| view::read(json, Some(schema)))
            .transpose()
    }

    /// The keys and values. Fields that the schema does not describe are left out.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Value<'a>, Result<Value<'a>>)> {
        let (viewed, schema, built) = match &self.0 {
            Storage::View(fields, schema) => (Some(*fields), *schema, None),
            Storage::Built(built) => (None, None, Some(&built.entries)),
        };
        let viewed = viewed
            .into_iter()
            .flatten()
            .filter_map(move |(name, json)| {
                let Some(schema) = schema else {
                    return Some((name.as_str().into(), Ok(Value::json(json))));
                };
                let escaped = schema.properties().and_then(|_| escape(name));
                let key = escaped.map_or_else(|| name.as_str().into(), Value::from);
                Some((key, view::read(json, Some(field_schema(schema, name)?))))
            });
        viewed.chain(
            built
                .into_iter()
                .flatten()
                .map(|(key, value)| (key.clone(), Ok(value.clone()))),
        )
    }

    /// Sets an entry of a map that [`Map::new`] made, in place if nothing else refers to the map.
    pub(crate) fn insert(&mut self, key: Value<'a>, value: Value<'a>) {
        let Storage::Built(built) = &mut self.0 else {
            return;
        };
        let built = Arc::make_mut(built);
        built.extent = built.extent.containing(&key).containing(&value);
        let end = built.entries.len();
        match Key::of(&key).map(|key| *built.positions.entry(key).or_insert(end)) {
            Some(position) if position < end => built.entries[position].1 = value,
            _ => built.entries.push((key, value)),
        }
    }

    /// Removes an entry of a map that [`Map::new`] made.
    pub(crate) fn remove(&mut self, key: &Value<'a>) {
        let (Storage::Built(built), Some(key)) = (&mut self.0, Key::of(key)) else {
            return;
        };
        let built = Arc::make_mut(built);
        if let Some(position) = built.positions.remove(&key) {
            built.entries.swap_remove(position);
            if let Some(moved) = built
                .entries
                .get(position)
                .and_then(|(key, _)| Key::of(key))
            {
                built.positions.insert(moved, position);
            }
        }
    }

    pub(super) fn extent(&self) -> Extent {
        match &self.0 {
            Storage::View(fields, _) => Extent::flat(fields.len()),
            Storage::Built(built) => built.extent,
        }
    }

    pub(crate) fn has_schema(&self) -> bool {
        matches!(self.0, Storage::View(_, Some(_)))
    }

    /// The JSON behind a view.
    pub(super) fn viewed(&self) -> Option<&'a Fields> {
        match self.0 {
            Storage::View(fields, _) => Some(fields),
            Storage::Built(_) => None,
        }
    }

    pub(super) fn equals(&self, other: &Value<'a>) -> Result<bool> {
        match (&self.0, other) {
            (_, Value::Map(other)) if other.len() != self.len() => Ok(false),
            (Storage::View(fields, Some(schema)), Value::Map(other)) => {
                self.equals_by_schema(fields, schema, other)
            }
            (Storage::View(_, Some(_)), _) => Err(Error::NO_SUCH_OVERLOAD),
            (_, Value::Map(other)) => {
                Ok(self
                    .iter()
                    .all(|(key, value)| match (value, other.get(&key)) {
                        (Ok(left), Ok(Some(right))) => left.equals_nullable(&right) != Ok(false),
                        (_, right) => right.is_err(),
                    }))
            }
            _ => Ok(false),
        }
    }

    /// Fields that the schema only preserves are compared as JSON.
    fn equals_by_schema(&self, fields: &Fields, schema: &Schema, other: &Self) -> Result<bool> {
        for (name, json) in fields {
            let equal = match (field_schema(schema, name), &other.0) {
                (Some(_), _) => match (self.field(name)?, other.field(name)?) {
                    (Some(left), Some(right)) => left.equals(&right)?,
                    (left, right) => left.is_none() && right.is_none(),
                },
                (None, Storage::View(others, Some(_))) => {
                    others.get(name).is_none_or(|other| other == json)
                }
                (None, _) => return Err(Error::NO_SUCH_OVERLOAD),
            };
            if !equal {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

fn field_schema<'s>(object: &'s Schema, name: &str) -> Option<&'s Schema> {
    object
        .properties()
        .map_or(object.additional_properties(), |properties| {
            properties.get(name)
        })
}
