//! The layout of YAML output: block lists and block maps, indented as sigs.k8s.io/yaml does.
//!
//! The emitter of the linked libyaml does not fit. It leaves characters beyond U+FFFF as they are, where Kubernetes
//! escapes them, and that changes the quotes and line breaks of the whole string.

mod scalar;

use serde_json::Value;

use crate::yaml::float;
use crate::yaml::order::order;

/// A longer key is written in the explicit form, after a question mark.
const SIMPLE_KEY_MAX: usize = 128;
/// The indentation per level.
const STEP: usize = 2;

pub(super) fn print(value: &Value) -> String {
    let mut out = String::new();
    push_value(&mut out, value, 0);
    out
}

/// Continues the current line with a value, and ends the value's last line.
fn push_value(out: &mut String, value: &Value, indent: usize) {
    match value {
        Value::Array(items) if !items.is_empty() => {
            for item in items {
                push_indented(out, "- ", indent);
                push_value(out, item, indent + STEP);
            }
        }
        Value::Object(map) if !map.is_empty() => {
            let mut entries: Vec<(&String, &Value)> = map.iter().collect();
            entries.sort_by(|(a, _), (b, _)| order(a, b));
            for (key, value) in entries {
                push_entry(out, key, value, indent);
            }
        }
        Value::String(text) => scalar::push_lines(out, text, indent.max(STEP)),
        _ => {
            // Except for floats, the remaining values are spelled as in JSON.
            let number = value.as_f64().filter(|_| value.is_f64());
            out.push_str(&number.map_or_else(|| value.to_string(), float::general));
            out.push('\n');
        }
    }
}

fn push_entry(out: &mut String, key: &str, value: &Value, indent: usize) {
    let deeper = indent + STEP;
    if key.len() > SIMPLE_KEY_MAX || key.contains(['\n', '\r']) {
        push_indented(out, "? ", indent);
        scalar::push_lines(out, key, deeper);
        push_indented(out, ": ", indent);
        push_value(out, value, deeper);
        return;
    }
    push_indented(out, &scalar::key(key), indent);
    let (separator, value_indent) = match value {
        Value::Array(items) if !items.is_empty() => (":\n", indent),
        Value::Object(map) if !map.is_empty() => (":\n", deeper),
        _ => (": ", deeper),
    };
    out.push_str(separator);
    push_value(out, value, value_indent);
}

/// Appends a text, which is indented if it begins a line.
fn push_indented(out: &mut String, text: &str, indent: usize) {
    if out.ends_with('\n') {
        out.extend(std::iter::repeat_n(' ', indent));
    }
    out.push_str(text);
}
