//! Keeps the `managedFields` timestamps of a write that changes nothing else, so that it stays a no-op.

use serde_json::Value;

use super::owners::entries;

/// Returns `old` if `new` differs only in the timestamps of its managed fields, so that a no-op write is not stored.
/// Otherwise returns `new`.
#[must_use]
pub fn keep_times(old: &Value, new: Value) -> Value {
    let (Some(before), Some(after)) = (entries(old), entries(&new)) else {
        return new;
    };
    let same_entries = before.len() == after.len()
        && !after.is_empty()
        && before
            .iter()
            .zip(after)
            .all(|(before, after)| equal_except(before, after, &["time"]));
    if same_entries && equal_except(old, &new, &["metadata", "managedFields"]) {
        return old.clone();
    }
    new
}

/// Whether two objects are equal except at `path`.
fn equal_except(left: &Value, right: &Value, path: &[&str]) -> bool {
    let (Value::Object(left), Value::Object(right), Some((head, rest))) =
        (left, right, path.split_first())
    else {
        return path.is_empty() || left == right;
    };
    let last = rest.is_empty();
    let same = |name: &String, value: &Value| match right.get(name) {
        Some(other) if name == head => last || equal_except(value, other, rest),
        Some(other) => value == other,
        None => last && name == head,
    };
    left.iter().all(|(name, value)| same(name, value))
        && right
            .keys()
            .all(|name| left.contains_key(name) || (last && name == head))
}
