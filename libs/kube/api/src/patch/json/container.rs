//! JSON Pointer resolution, and edits of objects and arrays, for JSON patch.

use std::borrow::Cow;
use std::fmt;

use serde_json::Value;

use crate::go::{AtoiError, atoi};

/// Why the last segment of a path names nothing in its parent.
#[derive(Debug, thiserror::Error)]
pub(super) enum KeyError {
    #[error(transparent)]
    NoIndex(#[from] AtoiError),
    #[error("value was not a proper array index: '{0}': {1}")]
    NoPosition(String, AtoiError),
    #[error("Unable to access invalid index: {0}: invalid index referenced")]
    OutOfRange(i64),
    #[error("Unable to remove nonexistent key: {0}: missing value")]
    Missing(String),
}

/// A JSON pointer (RFC 6901).
#[derive(Clone, Copy)]
pub(super) struct Path<'a>(pub(super) &'a str);

impl fmt::Display for Path<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

impl<'a> Path<'a> {
    /// The parent of the last segment, and that segment; `None` if the parent does not exist.
    pub(super) fn find<'d>(&self, doc: &'d mut Value) -> Option<(&'d mut Value, Cow<'a, str>)> {
        // Text before the first slash is ignored.
        let (_, parts) = self.0.split_once('/')?;
        let (parent_path, key) = match parts.rsplit_once('/') {
            Some((parent_path, key)) => (Some(parent_path), key),
            None => (None, parts),
        };
        let mut at = doc;
        for part in parent_path
            .into_iter()
            .flat_map(|parent_path| parent_path.split('/'))
        {
            at = child(at, &decode(part))?;
            if !at.is_object() && !at.is_array() {
                return None;
            }
        }
        Some((at, decode(key)))
    }
}

/// `~1` is a slash, `~0` a tilde.
fn decode(part: &str) -> Cow<'_, str> {
    if part.contains('~') {
        // One pass: `~01` is `~1`.
        let slashes = part.split("~1").map(|piece| piece.replace("~0", "~"));
        Cow::Owned(slashes.collect::<Vec<_>>().join("/"))
    } else {
        Cow::Borrowed(part)
    }
}

/// The child to descend into.
fn child<'d>(parent: &'d mut Value, key: &str) -> Option<&'d mut Value> {
    match parent {
        Value::Object(map) => map.get_mut(key),
        Value::Array(list) => {
            let at = existing(key, list.len()).ok()?;
            list.get_mut(at)
        }
        _ => None,
    }
}

/// The value of a key. A missing field is not an error.
pub(super) fn get<'d>(parent: &'d Value, key: &str) -> Result<Option<&'d Value>, KeyError> {
    match parent {
        Value::Object(map) => Ok(map.get(key)),
        Value::Array(list) => Ok(list.get(existing(key, list.len())?)),
        _ => Ok(None),
    }
}

/// Sets a field, or inserts a list item.
pub(super) fn add(parent: &mut Value, key: &str, value: Value) -> Result<(), KeyError> {
    match parent {
        Value::Object(map) => {
            map.insert(key.into(), value);
        }
        Value::Array(list) if key == "-" => list.push(value),
        Value::Array(list) => {
            let index = atoi(key).map_err(|error| KeyError::NoPosition(key.into(), error))?;
            // The index after the last item is valid too, and negative indexes count from there.
            let at = within(index, list.len() + 1)?;
            list.insert(at, value);
        }
        _ => {}
    }
    Ok(())
}

/// Replaces a list item, or sets a field even if it is absent.
pub(super) fn replace(parent: &mut Value, key: &str, value: Value) -> Result<(), KeyError> {
    match parent {
        Value::Object(map) => {
            map.insert(key.into(), value);
        }
        Value::Array(list) => {
            let at = existing(key, list.len())?;
            list[at] = value;
        }
        _ => {}
    }
    Ok(())
}

/// Removes and returns a value.
pub(super) fn remove(parent: &mut Value, key: &str) -> Result<Value, KeyError> {
    match parent {
        Value::Array(list) => {
            let at = existing(key, list.len())?;
            Ok(list.remove(at))
        }
        Value::Object(map) => map.remove(key).ok_or_else(|| KeyError::Missing(key.into())),
        _ => Ok(Value::Null),
    }
}

/// The index of an existing item.
fn existing(key: &str, len: usize) -> Result<usize, KeyError> {
    within(atoi(key)?, len)
}

/// Checks an index against `len`. A negative one counts from the end.
fn within(index: i64, len: usize) -> Result<usize, KeyError> {
    let signed = i64::try_from(len).unwrap_or(i64::MAX);
    let at = if index < 0 {
        index.saturating_add(signed)
    } else {
        index
    };
    match usize::try_from(at) {
        Ok(at) if at < len => Ok(at),
        _ => Err(KeyError::OutOfRange(index)),
    }
}
