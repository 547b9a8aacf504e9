//! Formatting of struct values in validation errors, as in Kubernetes. Its internal structs show all fields, with Go's
//! names and order; versioned structs (`v1.Name`) use the JSON names and omit most empty fields.
//!
//! `shown.txt` has one type per line, as printed by `tests/interop/go/validation types`. Each field has its displayed
//! name, its name in the API (a path if it is nested there), what is displayed if it is absent (empty: `null`; `-`:
//! omitted), and the type of the objects in it (after `{}` in a map).

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::LazyLock;

use serde_json::Value;

use crate::status::text::json;
use crate::unstructured::map;

static TYPES: LazyLock<HashMap<&str, &str>> = LazyLock::new(|| {
    let lines = include_str!("shown.txt").lines();
    lines.filter_map(|line| line.split_once(' ')).collect()
});

/// A value whose fields have an order.
enum Shown {
    Leaf(String),
    List(Vec<Shown>),
    Fields(Vec<(String, Shown)>),
}

/// The text of an object of a type, or of a list of them.
pub(super) fn shown(of: &str, value: &Value) -> String {
    let mut out = String::new();
    write(&make(of, value), None, &mut out);
    out
}

/// Formats the value as Go's `MarshalIndent` does with one space per level.
pub(super) fn lines(of: &str, value: &Value) -> String {
    let mut out = String::new();
    write(&make(of, value), Some(0), &mut out);
    out
}

fn make(of: &str, value: &Value) -> Shown {
    let values_of = of.strip_prefix("{}").unwrap_or_default();
    match (value, TYPES.get(of)) {
        (Value::Array(items), _) => Shown::List(items.iter().map(|item| make(of, item)).collect()),
        (Value::Object(_), Some(fields)) => {
            let fields = fields
                .split(' ')
                .filter_map(|field| shown_field(field, value));
            Shown::Fields(fields.collect())
        }
        (Value::Object(_), None) => {
            let fields =
                map(value).map(|(key, value)| (json(&Value::from(&**key)), make(values_of, value)));
            Shown::Fields(fields.collect())
        }
        (value, _) => Shown::Leaf(json(value)),
    }
}

fn shown_field(field: &str, of: &Value) -> Option<(String, Shown)> {
    let mut parts = field.split(',');
    let mut part = || parts.next().unwrap_or_default();
    let (name, key, empty, inner) = (part(), part(), part(), part());
    let value = key.split('/').fold(of, |of, key| &of[key]);
    let shown = match (value, empty) {
        (Value::Null, "-") => return None,
        (Value::Null, "") => Shown::Leaf("null".to_owned()),
        (Value::Null, "{}") => make(inner, &Value::Object(serde_json::Map::new())),
        (Value::Null, empty) => Shown::Leaf(empty.to_owned()),
        (value, _) => make(inner, value),
    };
    Some((format!("\"{name}\""), shown))
}

/// Writes a value; with a level, each part of it on a line of its own.
fn write(shown: &Shown, level: Option<usize>, out: &mut String) {
    let (brackets, parts): (_, Vec<(Option<&str>, &Shown)>) = match shown {
        Shown::Leaf(text) => return out.push_str(text),
        Shown::List(items) => (['[', ']'], items.iter().map(|item| (None, item)).collect()),
        Shown::Fields(fields) => {
            let fields = fields.iter().map(|(name, field)| (Some(&**name), field));
            (['{', '}'], fields.collect())
        }
    };
    let inner = level.map(|level| level + 1);
    let new_line = |level: Option<usize>, out: &mut String| {
        if let Some(level) = level {
            out.push('\n');
            out.extend(std::iter::repeat_n(' ', level));
        }
    };
    out.push(brackets[0]);
    for (at, (name, part)) in parts.iter().enumerate() {
        if at > 0 {
            out.push(',');
        }
        new_line(inner, out);
        if let Some(name) = name {
            out.push_str(name);
            out.push_str(if level.is_some() { ": " } else { ":" });
        }
        write(part, inner, out);
    }
    if !parts.is_empty() {
        new_line(level, out);
    }
    out.push(brackets[1]);
}
