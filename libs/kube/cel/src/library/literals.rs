//! The construction of list, map and struct literals.

use std::sync::Arc;

use super::messages;
use crate::error::{Result, fail};
use crate::value::{Map, Value};

#[derive(Debug)]
pub(crate) enum Shape {
    List,
    Map,
    /// With the type's name.
    Struct(Arc<str>),
}

impl Shape {
    pub(crate) fn cost(&self) -> u64 {
        match self {
            Self::List => 10,
            Self::Map => 30,
            Self::Struct(_) => 40,
        }
    }
}

/// Collects elements, or keys and values in turn.
pub(crate) struct Builder<'s, 'a> {
    shape: &'s Shape,
    /// The elements of a list, or the key that awaits its value.
    elements: Vec<Value<'a>>,
    entries: Option<Map<'a>>,
}

impl<'s, 'a> Builder<'s, 'a> {
    pub(crate) fn new(shape: &'s Shape) -> Self {
        Self {
            shape,
            elements: Vec::new(),
            entries: None,
        }
    }

    /// An `optional` entry is unwrapped, or left out if it has no value.
    pub(crate) fn add(&mut self, value: Value<'a>, optional: bool) -> Result<()> {
        let key = if matches!(self.shape, Shape::List) {
            None
        } else {
            self.elements.pop()
        };
        let value = match (value, &key) {
            (value, _) if !optional => Some(value),
            (Value::Optional(inner), _) => inner.as_deref().cloned(),
            (other, None) => {
                return fail!(
                    "cannot initialize optional list element from non-optional value {}",
                    other.plain()
                );
            }
            (other, Some(key)) => {
                return fail!(
                    "cannot initialize optional entry '{}' from non-optional value {}",
                    key.plain(),
                    other.plain()
                );
            }
        };
        match (key, value) {
            (None, value) => self.elements.extend(value),
            (Some(key), Some(value)) => {
                self.entries.get_or_insert_with(Map::new).insert(key, value)
            }
            (Some(key), None) => self
                .entries
                .iter_mut()
                .for_each(|entries| entries.remove(&key)),
        }
        Ok(())
    }

    pub(crate) fn finish(self) -> Result<Value<'a>> {
        match self.shape {
            Shape::List => Ok(Value::list(self.elements)),
            Shape::Map => Ok(Value::Map(self.entries.unwrap_or_else(Map::new))),
            Shape::Struct(name) => messages::construct(name, self.entries.unwrap_or_else(Map::new)),
        }
    }
}

/// Checks that a value can be an index or a key in `container[key]`.
pub(crate) fn index(key: Value<'_>) -> Result<Value<'_>> {
    match key {
        Value::String(_) | Value::Int(_) | Value::Uint(_) | Value::Bool(_) | Value::Double(_) => {
            Ok(key)
        }
        _ => fail!("invalid qualifier type: {}", key.go_type()),
    }
}
