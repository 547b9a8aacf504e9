//! Builds the object of a case from the small valid ones of `samples.yaml`.

use std::sync::LazyLock;

use harness::machines::IMAGE;
use serde_json::{Value, json};

use crate::case::{Case, Fill, Inflation};
use crate::kinds::{Kind, Shape, Type};

pub(crate) const NAME: &str = "sample";
/// What a case adds to its object, so that the store takes it with its managed fields.
const STORABLE_BYTES: usize = 700_000;
/// What a flood adds: nearly the limit of a request.
const REQUEST_BYTES: usize = 3_000_000;
/// An item counts as at least this long, so that only a flood exceeds the limit on the items of a request.
const MIN_ITEM_BYTES: usize = 8;

static SAMPLES: LazyLock<Value> =
    LazyLock::new(|| serde_norway::from_str(include_str!("samples.yaml")).unwrap());

/// The small valid object of a kind.
pub(crate) fn sample(kind: &Kind) -> Value {
    let kinds = &SAMPLES["kinds"];
    let sample = kinds.get(&kind.id).or(kinds.get(&kind.name));
    let sample = sample.unwrap_or_else(|| panic!("samples.yaml lacks {}", kind.id));
    let mut object = numbered(sample, 0);
    object["apiVersion"] = kind.api_version.clone().into();
    object["kind"] = kind.name.clone().into();
    object["metadata"] = json!({"name": NAME});
    object
}

/// The object of a case as JSON, at a `fraction` of its full size: 1 or 10.
pub(crate) fn inflated(kind: &Kind, case: &Case, fraction: usize) -> Vec<u8> {
    let mut inflations: Vec<&Inflation> = case.inflations.iter().collect();
    inflations.sort_by_key(|it| std::cmp::Reverse(it.path.len()));
    let is_nested = matches!(inflations[..], [inner, outer] if inner.path.starts_with(&format!("{}.", outer.path)));
    let mut object = sample(kind);
    for (index, inflation) in inflations.iter().enumerate() {
        let whole = match inflation.fill {
            Fill::Flood | Fill::Malformed => REQUEST_BYTES,
            _ => STORABLE_BYTES,
        };
        // An inner field is repeated with the outer one's items.
        let (bytes, fraction) = match (is_nested, index) {
            (true, 0) => (whole / 200, 1),
            (true, _) => (whole, fraction),
            (false, _) => (whole / inflations.len(), fraction),
        };
        let (value, schema_node) = reach(&mut object, kind.root(), &inflation.path);
        inflate(
            value,
            schema_node,
            inflation.fill,
            bytes / fraction,
            fraction,
        );
    }
    serde_json::to_vec(&object).unwrap()
}

/// A field: its type, and the names under which `samples.yaml` may have its value.
#[derive(Clone, Copy)]
struct SchemaNode<'a> {
    of: Type<'a>,
    owner: &'a str,
    field: &'a str,
}

impl<'a> SchemaNode<'a> {
    fn child(self, step: &'a str) -> Self {
        let of = self.of.child(step);
        match self.of.shape() {
            Shape::Struct => Self {
                of,
                owner: self.of.name,
                field: step,
            },
            _ => Self { of, ..self },
        }
    }

    fn hint(self, section: &str) -> Option<&'static Value> {
        let (hints, qualified) = (&SAMPLES[section], format!("{}.{}", self.owner, self.field));
        hints.get(qualified).or(hints.get(self.field))
    }

    /// The `n`th of the small values of this field.
    fn small(self, n: usize) -> Value {
        let hint = match self.of.shape() {
            Shape::List => return json!([self.child("*").small(n)]),
            Shape::Map => return json!({self.key(n): self.child("*").small(n)}),
            Shape::Struct => None,
            _ => self.hint("fields"),
        };
        if let Some(hint) = hint.or(SAMPLES["types"].get(self.of.name)) {
            return numbered(hint, n);
        }
        let schema = self.of.schema;
        match self.of.shape() {
            Shape::Text if schema["enum"].is_array() => schema["enum"][0].clone(),
            Shape::Text if schema["format"] == "byte" => "AAAA".into(),
            Shape::Text => format!("a{n}").into(),
            Shape::Count => (n % 65_535 + 1).into(),
            _ if schema["type"] == "boolean" => false.into(),
            _ => {
                let required = schema["required"].as_array().into_iter().flatten();
                let required = required.map(|name| name.as_str().unwrap());
                Value::Object(
                    required
                        .map(|name| (name.to_owned(), self.child(name).small(n)))
                        .collect(),
                )
            }
        }
    }

    fn key(self, n: usize) -> String {
        let pattern = self.hint("keys").and_then(Value::as_str).unwrap_or("k{n}");
        pattern.replace("{n}", &n.to_string())
    }
}

/// Replaces the placeholders of a sample.
fn numbered(sample: &Value, n: usize) -> Value {
    match sample {
        Value::String(text) if text == "{port}" => (n % 60_000 + 1024).into(),
        Value::String(text) if text.contains('{') => {
            let address = format!("198.{}.{}.{}", 18 + (n >> 16), (n >> 8) & 255, n & 255);
            let text = text
                .replace("{n}", &n.to_string())
                .replace("{ip}", &address);
            text.replace("{image}", IMAGE).into()
        }
        Value::Array(items) => items.iter().map(|item| numbered(item, n)).collect(),
        Value::Object(fields) => Value::Object(
            fields
                .iter()
                .map(|(key, value)| (key.clone(), numbered(value, n)))
                .collect(),
        ),
        other => other.clone(),
    }
}

/// Returns the value at a path, and adds small values where the object has none on the way.
fn reach<'v, 'a>(
    mut value: &'v mut Value,
    root: Type<'a>,
    path: &'a str,
) -> (&'v mut Value, SchemaNode<'a>) {
    let mut schema_node = SchemaNode {
        of: root,
        owner: "",
        field: "",
    };
    for step in path.split('.') {
        let child = schema_node.child(step);
        value = match schema_node.of.shape() {
            Shape::List => &mut value[0],
            Shape::Map => value.as_object_mut().unwrap().values_mut().next().unwrap(),
            _ => &mut value[step],
        };
        if value.is_null() {
            *value = child.small(0);
        }
        schema_node = child;
    }
    (value, schema_node)
}

fn inflate(
    value: &mut Value,
    schema_node: SchemaNode<'_>,
    fill: Fill,
    bytes: usize,
    fraction: usize,
) {
    let text = |unit: &str| Value::from(unit.repeat(bytes / 4));
    let count = |item: &Value| bytes / (item.to_string().len() + 1).max(MIN_ITEM_BYTES);
    *value = match fill {
        Fill::Control => "\u{1}".repeat(bytes / 6).into(),
        Fill::Letters => text("abcd"),
        Fill::Digits => text("1234"),
        Fill::Dotted => text("a.bc"),
        Fill::Slashed => text("a/bc"),
        Fill::Million => (1_000_000 / fraction).into(),
        Fill::Largest if schema_node.of.schema["format"] == "int64" => {
            (i64::MAX / fraction as i64).into()
        }
        Fill::Largest => (i32::MAX / fraction as i32).into(),
        Fill::Distinct if schema_node.of.shape() == Shape::Map => {
            let mut entries = value.as_object().unwrap().clone();
            let first = entries.values().next().unwrap().clone();
            let count = bytes / (schema_node.key(99_999).len() + first.to_string().len() + 4);
            entries.extend((1..count).map(|n| (schema_node.key(n), first.clone())));
            entries.into()
        }
        Fill::Malformed => {
            let first = value.as_object().unwrap().values().next().unwrap();
            let count = bytes / (first.to_string().len() + 11);
            Value::Object(
                (0..count)
                    .map(|n| (format!("/{n:x}!"), first.clone()))
                    .collect(),
            )
        }
        Fill::Distinct | Fill::Flagged => {
            let (item, first) = (schema_node.child("*"), &value[0]);
            let zeroth = item.small(0);
            let nth = |n| {
                let mut nth = varied(first, &zeroth, item.small(n));
                for name in item.of.booleans().filter(|_| fill == Fill::Flagged) {
                    nth[name] = true.into();
                }
                nth
            };
            (0..count(&nth(9_999))).map(nth).collect()
        }
        Fill::Equal => vec![value[0].clone(); count(&value[0])].into(),
        Fill::Empty | Fill::Flood => {
            let item = match value[0] {
                Value::Object(_) => json!({}),
                Value::String(_) => json!(""),
                _ => json!(0),
            };
            let count = if fill == Fill::Flood {
                bytes / 3
            } else {
                count(&item)
            };
            vec![item; count].into()
        }
    };
}

/// A copy of `first` that takes from `nth` whatever it has in common with `zeroth`.
fn varied(first: &Value, zeroth: &Value, mut nth: Value) -> Value {
    match first {
        _ if first == zeroth => nth,
        Value::Object(fields) if nth.is_object() => {
            let mut vary = |key: &str, value| varied(value, &zeroth[key], nth[key].take());
            Value::Object(
                fields
                    .iter()
                    .map(|(key, value)| (key.clone(), vary(key, value)))
                    .collect(),
            )
        }
        _ => first.clone(),
    }
}
