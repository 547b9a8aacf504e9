//! Go's formatting of strings and numbers, for error messages that clients compare.

use std::fmt::Write as _;

use serde_json::{Number, Value};

pub use gocompat::quote::is_printable as printable;

/// Quotes a string as Go's `%q` and `strconv.Quote` do.
#[must_use]
pub fn quote(text: &str) -> String {
    gocompat::quote::quote(text)
}

/// Quotes the strings and joins them with `, `.
#[must_use]
pub(crate) fn quoted_list<'a>(texts: impl IntoIterator<Item = &'a str>) -> String {
    let quoted: Vec<String> = texts.into_iter().map(quote).collect();
    quoted.join(", ")
}

/// A number as Go's `%v` prints an integer or a float64.
#[must_use]
pub(crate) fn number(of: &Number) -> String {
    match (of.as_i64(), of.as_u64(), of.as_f64()) {
        (Some(integer), ..) => integer.to_string(),
        (_, Some(integer), _) => integer.to_string(),
        (_, _, Some(float)) => float_plain(float),
        _ => of.to_string(),
    }
}

/// A `float64` as `%v` prints it.
pub(crate) fn float_plain(value: f64) -> String {
    float64(value, 1e-4, 1e6, true)
}

/// A `float64` as JSON.
pub(crate) fn float_json(value: f64) -> String {
    float64(value, 1e-6, 1e21, false)
}

/// Formats a float, with an exponent if it is outside the given bounds. `padded` exponents have two digits.
fn float64(value: f64, min: f64, max: f64, padded: bool) -> String {
    let size = value.abs();
    if size == 0.0 || (size >= min && size < max) {
        return value.to_string();
    }
    let text = format!("{value:e}");
    let Some((digits, exponent)) = text.split_once('e') else {
        return text;
    };
    let (sign, exponent) = match exponent.strip_prefix('-') {
        Some(exponent) => ('-', exponent),
        None => ('+', exponent),
    };
    let zero = if padded && exponent.len() < 2 {
        "0"
    } else {
        ""
    };
    format!("{digits}e{sign}{zero}{exponent}")
}

/// A value as `encoding/json` writes it: compact, keys sorted, `<`, `>` and `&` escaped.
#[must_use]
pub fn json(value: &Value) -> String {
    let mut out = String::new();
    write_json(&mut out, value, Number::is_f64);
    out
}

/// `is_float` says which numbers Go holds as a `float64`.
pub(crate) fn write_json(out: &mut String, value: &Value, is_float: fn(&Number) -> bool) {
    match value {
        Value::Null => out.push_str("null"),
        Value::Bool(value) => out.push_str(if *value { "true" } else { "false" }),
        Value::Number(value) => match value.as_f64() {
            Some(float) if is_float(value) => out.push_str(&float_json(float)),
            _ => write!(out, "{value}").expect("writing to a String cannot fail"),
        },
        Value::String(text) => json_text(out, text),
        Value::Array(items) => {
            out.push('[');
            for (at, item) in items.iter().enumerate() {
                if at > 0 {
                    out.push(',');
                }
                write_json(out, item, is_float);
            }
            out.push(']');
        }
        Value::Object(fields) => {
            out.push('{');
            for (at, (key, item)) in fields.iter().enumerate() {
                if at > 0 {
                    out.push(',');
                }
                json_text(out, key);
                out.push(':');
                write_json(out, item, is_float);
            }
            out.push('}');
        }
    }
}

/// Writes a JSON string with HTML characters escaped.
pub(crate) fn json_text(out: &mut String, text: &str) {
    out.push('"');
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\x08' => out.push_str("\\b"),
            '\x0c' => out.push_str("\\f"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '<' | '>' | '&' | '\u{2028}' | '\u{2029}' | '\0'..='\x1f' => {
                write!(out, "\\u{:04x}", u32::from(c)).expect("writing to a String cannot fail");
            }
            c => out.push(c),
        }
    }
    out.push('"');
}
