//! Field accessors for table cells. A field that is missing or has another type reads as Go's zero value.

use serde_json::Value;

use super::{RowContext, age};

/// Field access by dotted path.
pub(super) trait Get {
    /// The value at a path, or `null`.
    fn at(&self, path: &str) -> &Value;

    /// The text at a path.
    fn text(&self, path: &str) -> &str;

    /// The text at a path, if there is any, even an empty one.
    fn given(&self, path: &str) -> Option<&str>;

    /// The text at a path, or this if it is empty.
    fn text_or<'a>(&'a self, path: &str, empty: &'a str) -> &'a str {
        match self.text(path) {
            "" => empty,
            text => text,
        }
    }

    /// The texts at two paths, as in `namespace/name`.
    fn slashed(&self, first: &str, second: &str) -> String {
        format!("{}/{}", self.text(first), self.text(second))
    }

    /// The integer at a path.
    fn int(&self, path: &str) -> i64 {
        self.int_or(path, 0)
    }

    /// The integer at a path, or this.
    fn int_or(&self, path: &str, absent: i64) -> i64;

    /// Whether the value at a path is `true`.
    fn is(&self, path: &str) -> bool;

    /// Whether the value at a path is not `null`.
    fn has(&self, path: &str) -> bool;

    /// The items of the list at a path.
    fn list(&self, path: &str) -> &[Value];

    /// The quantity at a path, as it is; `0` without one.
    fn quantity(&self, path: &str) -> String {
        match shown(self.at(path)) {
            empty if empty.is_empty() => "0".into(),
            text => text,
        }
    }

    /// The time since the timestamp at a path; `<unknown>` without one.
    fn since(&self, path: &str, context: &RowContext<'_>) -> String {
        age::since(self.text(path), context.now)
    }
}

impl Get for Value {
    fn at(&self, path: &str) -> &Value {
        let mut steps = path.split('.');
        let found = steps.try_fold(self, |at, step| at.get(step));
        found.unwrap_or(&Value::Null)
    }

    fn text(&self, path: &str) -> &str {
        self.at(path).as_str().unwrap_or_default()
    }

    fn given(&self, path: &str) -> Option<&str> {
        self.at(path).as_str()
    }

    fn int_or(&self, path: &str, absent: i64) -> i64 {
        self.at(path).as_i64().unwrap_or(absent)
    }

    fn is(&self, path: &str) -> bool {
        *self.at(path) == true
    }

    fn has(&self, path: &str) -> bool {
        !self.at(path).is_null()
    }

    fn list(&self, path: &str) -> &[Value] {
        self.at(path).as_array().map_or(&[], Vec::as_slice)
    }
}

/// A text or number as it is.
pub(super) fn shown(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        _ => String::new(),
    }
}

/// The texts at a path of each item, joined.
pub(super) fn joined(items: &[Value], path: &str) -> String {
    let texts: Vec<&str> = items.iter().map(|item| item.text(path)).collect();
    texts.join(",")
}

/// Texts of a list, joined.
pub(super) fn texts(items: &[Value]) -> String {
    let texts: Vec<&str> = items.iter().filter_map(Value::as_str).collect();
    texts.join(",")
}

/// The first `max` of these texts, and how many more there are.
pub(super) fn some(texts: &[String], max: usize) -> String {
    let shown = texts[..texts.len().min(max)].join(",");
    match texts.len().checked_sub(max) {
        Some(more @ 1..) => format!("{shown} + {more} more..."),
        _ => shown,
    }
}

/// The condition of this type in a list of them.
pub(super) fn condition<'a>(conditions: &'a [Value], kind: &str) -> Option<&'a Value> {
    conditions.iter().find(|it| it.text("type") == kind)
}

/// Whether the condition of this type is `True`.
pub(super) fn holds(conditions: &[Value], kind: &str) -> bool {
    condition(conditions, kind).is_some_and(|it| it.text("status") == "True")
}
