//! Go's formatting of values (`%v`, `%#v`, `%T`, JSON), which clients see in errors, annotations and managed field
//! keys.
//!
//! An integer that fits in 64 bits is Go's `int64`; every other number is a `float64`.

use std::fmt::Write as _;

use serde_json::{Map, Number, Value};

use crate::status::text::write_json;
pub(crate) use crate::status::text::{float_plain, json_text, printable, quote};

/// A number as Go's decoder holds it.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Num {
    /// `int64`.
    Int(i64),
    /// `float64`.
    Float(f64),
}

/// Converts a number as Go's decoder does.
pub(crate) fn num(number: &Number) -> Num {
    match number.as_i64() {
        Some(int) => Num::Int(int),
        None => Num::Float(number.as_f64().unwrap_or(f64::MAX)),
    }
}

/// The error of `strconv.Atoi`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("strconv.Atoi: parsing {}: {reason}", quote(.input))]
pub(crate) struct AtoiError {
    input: String,
    reason: &'static str,
}

/// `strconv.Atoi`: a sign, and digits.
pub(crate) fn atoi(input: &str) -> Result<i64, AtoiError> {
    input.parse().map_err(|_| {
        let digits = input.strip_prefix(['-', '+']).unwrap_or(input);
        let is_number = !digits.is_empty() && digits.bytes().all(|it| it.is_ascii_digit());
        let reason = if is_number {
            "value out of range"
        } else {
            "invalid syntax"
        };
        let input = input.to_owned();
        AtoiError { input, reason }
    })
}

/// The name of a value's type (`%T`).
pub(crate) fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "<nil>",
        Value::Bool(_) => "bool",
        Value::Number(number) => match num(number) {
            Num::Int(_) => "int64",
            Num::Float(_) => "float64",
        },
        Value::String(_) => "string",
        Value::Array(_) => "[]interface {}",
        Value::Object(_) => "map[string]interface {}",
    }
}

/// A value as `%v` prints it: `map[a:1 b:[x y]]`.
pub(crate) fn plain(value: &Value) -> String {
    let mut out = String::new();
    write(&mut out, value, Verb::Plain);
    out
}

/// A map as `%v` prints it.
pub(crate) fn plain_map(map: &Map<String, Value>) -> String {
    let mut out = String::new();
    write_map(&mut out, map, Verb::Plain);
    out
}

/// A list as `%v` prints it.
pub(crate) fn plain_list(list: &[Value]) -> String {
    let mut out = String::new();
    write_list(&mut out, list, Verb::Plain);
    out
}

/// A value as `%s` prints it, which marks non-strings: `%!s(int64=5)`.
pub(crate) fn text(value: &Value) -> String {
    let mut out = String::new();
    write(&mut out, value, Verb::Text);
    out
}

/// A value as `%#v` prints it: in Go's own syntax.
pub(crate) fn syntax(value: &Value) -> String {
    match value {
        Value::Null => "interface {}(nil)".into(),
        Value::Bool(_) => plain(value),
        Value::Number(number) => match num(number) {
            Num::Int(int) => int.to_string(),
            Num::Float(float) => float_plain(float),
        },
        Value::String(text) => quote(text),
        Value::Array(list) => {
            let items: Vec<String> = list.iter().map(syntax).collect();
            format!("[]interface {{}}{{{}}}", items.join(", "))
        }
        Value::Object(map) => {
            let pair =
                |(key, value): (&String, &Value)| format!("{}:{}", quote(key), syntax(value));
            let items: Vec<String> = map.iter().map(pair).collect();
            format!("map[string]interface {{}}{{{}}}", items.join(", "))
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verb {
    Plain,
    Text,
}

fn write(out: &mut String, value: &Value, verb: Verb) {
    match value {
        Value::String(text) => out.push_str(text),
        Value::Array(list) => write_list(out, list, verb),
        Value::Object(map) => write_map(out, map, verb),
        Value::Null if verb == Verb::Plain => out.push_str("<nil>"),
        Value::Null => out.push_str("%!s(<nil>)"),
        Value::Bool(_) | Value::Number(_) => {
            let printed = match value {
                Value::Number(number) => match num(number) {
                    Num::Int(int) => int.to_string(),
                    Num::Float(float) => float_plain(float),
                },
                other => other.to_string(),
            };
            match verb {
                Verb::Plain => out.push_str(&printed),
                Verb::Text => {
                    let _ = write!(out, "%!s({}={printed})", type_name(value));
                }
            }
        }
    }
}

fn write_list(out: &mut String, list: &[Value], verb: Verb) {
    out.push('[');
    for (at, item) in list.iter().enumerate() {
        if at > 0 {
            out.push(' ');
        }
        write(out, item, verb);
    }
    out.push(']');
}

fn write_map(out: &mut String, map: &Map<String, Value>, verb: Verb) {
    out.push_str("map[");
    for (at, (key, value)) in map.iter().enumerate() {
        if at > 0 {
            out.push(' ');
        }
        out.push_str(key);
        out.push(':');
        write(out, value, verb);
    }
    out.push(']');
}

/// JSON as Go's encoder writes it: keys in order, `<`, `>`, `&` and line separators escaped.
pub(crate) fn json(value: &Value) -> String {
    let mut out = String::new();
    write_json(&mut out, value, |number| !number.is_i64());
    out
}

#[cfg(test)]
mod tests;
