//! JSON patch (RFC 6902), compatible with the library that Kubernetes uses.
//!
//! evanphx/json-patch 4 is laxer than the RFC, and clients may rely on it: `replace` creates a missing field, indexes
//! may be negative, a missing `value` is `null`, and everything before a path's first `/` is ignored.
//!
//! The `json-patch` crate is not used. It follows the RFC in all four cases, cannot limit the bytes that `copy` adds
//! ([`MAX_COPIED`]), and reports "path is invalid" where Kubernetes has a message for each operation and cause.
//! `tests/patches` compares results and messages with Kubernetes.

mod container;
mod operation;

use serde_json::Value;

use self::container::{Path, add, get, remove, replace};
use self::operation::Operation;
use super::{MAX_DEPTH, PatchError, is_deep};
use crate::go;
use crate::wire::nesting::STORED_NESTING;

/// The maximum number of operations in a patch.
pub(crate) const MAX_OPERATIONS: usize = 10_000;

/// The maximum number of bytes of JSON that the `copy` operations of one patch may add together.
pub(crate) const MAX_COPIED: usize = 3 * 1024 * 1024;

/// The most values that one patch may pass over: those of what it moves deeper, and the items that it shifts in lists.
const MAX_WORK: usize = 10_000_000;
/// Shifting this many items takes about as long as visiting one value.
const ITEMS_PER_VALUE: usize = 20;

/// The document after all operations of the patch.
///
/// # Errors
/// [`PatchError::Malformed`] if the patch is not a list of operations, and [`PatchError::TooLarge`] beyond
/// [`MAX_OPERATIONS`] or the limit on moves. [`PatchError::Unfit`] for a missing path, a failed `test`, an unknown operation, or copies
/// beyond [`MAX_COPIED`].
pub fn apply(doc: &Value, patch: &[u8]) -> Result<Value, PatchError> {
    match apply_conditionally(doc, patch)? {
        Outcome::Patched(patched) => Ok(patched),
        Outcome::TestFailed { path } => Err(PatchError::Unfit(format!(
            "testing value {path} failed: test failed"
        ))),
    }
}

/// How a valid patch has ended.
#[derive(Debug)]
pub enum Outcome {
    /// The patched document.
    Patched(Value),
    /// A `test` operation did not hold.
    TestFailed {
        /// The pointer that it tested.
        path: String,
    },
}

/// As [`apply`], but a `test` that does not hold is no error.
pub fn apply_conditionally(doc: &Value, patch: &[u8]) -> Result<Outcome, PatchError> {
    let operations = operation::parse(patch)?;
    if operations.len() > MAX_OPERATIONS {
        return Err(PatchError::TooLarge(format!(
            "The allowed maximum operations in a JSON patch is {MAX_OPERATIONS}, got {}",
            operations.len()
        )));
    }
    if is_deep(doc, STORED_NESTING) {
        return Err(PatchError::too_deep());
    }
    let mut state = State {
        doc: doc.clone(),
        copied: 0,
        work: 0,
    };
    for operation in &operations {
        if operation.kind() != "test" {
            state.run(operation)?;
            if state.work > MAX_WORK {
                let why = format!("The JSON patch moves more than {MAX_WORK} values");
                return Err(PatchError::TooLarge(why));
            }
        } else if !state.test(operation)? {
            let path = operation.path().unwrap_or_default().to_owned();
            return Ok(Outcome::TestFailed { path });
        }
    }
    Ok(Outcome::Patched(state.doc))
}

/// A formatted [`PatchError::Unfit`].
macro_rules! unfit {
    ($($argument:tt)*) => {
        PatchError::Unfit(format!($($argument)*))
    };
}

const MISSING: &str = "missing value";

struct State {
    doc: Value,
    /// Bytes of JSON copied so far.
    copied: usize,
    /// Values passed over so far.
    work: usize,
}

impl State {
    fn run(&mut self, operation: &Operation) -> Result<(), PatchError> {
        match operation.kind() {
            "add" => self.add(operation),
            "remove" => self.remove(operation),
            "replace" => self.replace(operation),
            "move" => self.move_value(operation),
            "copy" => self.copy(operation),
            other => Err(unfit!("Unexpected kind: {other}")),
        }
    }

    fn add(&mut self, operation: &Operation) -> Result<(), PatchError> {
        let path = operation
            .path()
            .map_err(|_| unfit!("add operation failed to decode path: {MISSING}"))?;
        let value = operation.value();
        let path = shallow(path, &value)?;
        let Some((parent, key)) = path.find(&mut self.doc) else {
            return Err(unfit!(
                "add operation does not apply: doc is missing path: \"{path}\": {MISSING}"
            ));
        };
        self.work += shifted(parent, &key);
        add(parent, &key, value).map_err(|error| unfit!("error in add for path: '{path}': {error}"))
    }

    fn remove(&mut self, operation: &Operation) -> Result<(), PatchError> {
        let path = operation
            .path()
            .map_err(|_| unfit!("remove operation failed to decode path: {MISSING}"))?;
        let Some((parent, key)) = Path(path).find(&mut self.doc) else {
            return Err(unfit!(
                "remove operation does not apply: doc is missing path: \"{path}\": {MISSING}"
            ));
        };
        self.work += shifted(parent, &key);
        remove(parent, &key)
            .map(drop)
            .map_err(|error| unfit!("error in remove for path: '{path}': {error}"))
    }

    fn replace(&mut self, operation: &Operation) -> Result<(), PatchError> {
        let path = operation
            .path()
            .map_err(|error| unfit!("replace operation failed to decode path: {error}"))?;
        let value = operation.value();
        if path.is_empty() {
            if !value.is_object() && !value.is_array() {
                // The message ends as Go formats a nil error.
                return Err(unfit!(
                    "replace operation value must be object or array: %!w(<nil>)"
                ));
            }
            self.doc = value;
            return Ok(());
        }
        let path = shallow(path, &value)?;
        let Some((parent, key)) = path.find(&mut self.doc) else {
            return Err(unfit!(
                "replace operation does not apply: doc is missing path: {path}: {MISSING}"
            ));
        };
        replace(parent, &key, value).map_err(|_| {
            unfit!("replace operation does not apply: doc is missing key: {path}: {MISSING}")
        })
    }

    /// The operation `move`.
    fn move_value(&mut self, operation: &Operation) -> Result<(), PatchError> {
        let from = operation
            .from()
            .map_err(|error| unfit!("move operation failed to decode from: {error}"))?;
        let Some((parent, key)) = Path(from).find(&mut self.doc) else {
            return Err(unfit!(
                "move operation does not apply: doc is missing from path: {from}: {MISSING}"
            ));
        };
        self.work += shifted(parent, &key);
        let value = remove(parent, &key)
            .map_err(|error| unfit!("error in move for path: '{key}': {error}"))?;
        let path = operation
            .path()
            .map_err(|error| unfit!("move operation failed to decode path: {error}"))?;
        // A value that goes no deeper is within the limit if the document was.
        let path = if path.matches('/').count() > from.matches('/').count() {
            self.work += count_values(&value);
            shallow(path, &value)?
        } else {
            Path(path)
        };
        let Some((parent, key)) = path.find(&mut self.doc) else {
            return Err(unfit!(
                "move operation does not apply: doc is missing destination path: {path}: {MISSING}"
            ));
        };
        self.work += shifted(parent, &key);
        add(parent, &key, value)
            .map_err(|error| unfit!("error in move for path: '{path}': {error}"))
    }

    fn test(&mut self, operation: &Operation) -> Result<bool, PatchError> {
        let path = operation
            .path()
            .map_err(|error| unfit!("test operation failed to decode path: {error}"))?;
        let value = operation.value();
        if path.is_empty() {
            return Ok(self.doc == value);
        }
        let Some((parent, key)) = Path(path).find(&mut self.doc) else {
            return Err(unfit!(
                "test operation does not apply: is missing path: {path}: {MISSING}"
            ));
        };
        let found = get(parent, &key)
            .map_err(|error| unfit!("error in test for path: '{path}': {error}"))?;
        Ok(*found.unwrap_or(&Value::Null) == value)
    }

    fn copy(&mut self, operation: &Operation) -> Result<(), PatchError> {
        let from = operation
            .from()
            .map_err(|error| unfit!("copy operation failed to decode from: {error}"))?;
        let Some((parent, key)) = Path(from).find(&mut self.doc) else {
            return Err(unfit!(
                "copy operation does not apply: doc is missing from path: {from}: {MISSING}"
            ));
        };
        let value = get(parent, &key)
            .map_err(|error| unfit!("error in copy for from: '{from}': {error}"))?
            .cloned();
        let path = operation
            .path()
            .map_err(|_| unfit!("copy operation failed to decode path: {MISSING}"))?;
        let size = value.as_ref().map_or(0, |value| match value {
            // Kubernetes does not count what is absent or null.
            Value::Null => 0,
            value => go::json(value).len(),
        });
        let value = value.unwrap_or_default();
        let path = shallow(path, &value)?;
        let Some((parent, key)) = path.find(&mut self.doc) else {
            return Err(unfit!(
                "copy operation does not apply: doc is missing destination path: {path}: {MISSING}"
            ));
        };
        self.copied += size;
        if self.copied > MAX_COPIED {
            return Err(unfit!(
                "Unable to complete the copy, the accumulated size increase of copy is {}, exceeding the limit {MAX_COPIED}",
                self.copied
            ));
        }
        self.work += shifted(parent, &key);
        add(parent, &key, value)
            .map_err(|error| unfit!("error while adding value during copy: {error}"))
    }
}

fn count_values(value: &Value) -> usize {
    1 + match value {
        Value::Object(map) => map.values().map(count_values).sum(),
        Value::Array(items) => items.iter().map(count_values).sum(),
        _ => 0,
    }
}

/// The most work of an insertion or a removal.
fn shifted(parent: &Value, key: &str) -> usize {
    let list = parent.as_array().filter(|_| key != "-");
    list.map_or(0, |it| it.len() / ITEMS_PER_VALUE)
}

/// Returns the path, unless the value would exceed the depth limit there.
fn shallow<'a>(path: &'a str, value: &Value) -> Result<Path<'a>, PatchError> {
    let above = path.matches('/').count();
    if above > MAX_DEPTH || is_deep(value, MAX_DEPTH - above) {
        return Err(unfit!("{}", PatchError::too_deep()));
    }
    Ok(Path(path))
}

#[cfg(test)]
mod tests;
