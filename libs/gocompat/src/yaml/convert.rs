//! Conversion of YAML nodes to a JSON value, resolving aliases and merge keys.

use std::collections::{HashMap, HashSet};

use crate::quote::quote;
use serde_json::{Map, Value};

use crate::yaml::NESTING_MAX;
use crate::yaml::compose::{ALIASED_BYTES_MAX, EXCESSIVE_ALIASING, Kind, Node};
use crate::yaml::error::yaml_error;
use crate::yaml::float;
use crate::yaml::resolve::{self, Scalar};
use crate::yaml::{Document, Error};

/// Converts the nodes of a document.
pub(super) fn convert(nodes: &[Node], is_text: fn(&str) -> bool) -> Result<Document, Error> {
    let mut converter = Converter {
        nodes,
        is_text,
        duplicates: Vec::new(),
        repeated: None,
        aliases: HashSet::new(),
        depth: 0,
        decoded_nodes: 0,
        aliased_nodes: 0,
        aliased_bytes: 0,
        key: None,
        number: None,
    };
    let value = match nodes {
        [] => Value::Null,
        _ => converter.value(0)?,
    };
    match converter.key.or(converter.number) {
        Some(text) => Err(Error(text)),
        None => Ok(Document {
            value,
            duplicates: converter.duplicates,
            repeated: converter.repeated,
        }),
    }
}

struct Converter<'d> {
    nodes: &'d [Node],
    is_text: fn(&str) -> bool,
    duplicates: Vec<String>,
    repeated: Option<String>,
    /// Aliases that are being followed.
    aliases: HashSet<usize>,
    depth: usize,
    decoded_nodes: u64,
    aliased_nodes: u64,
    aliased_bytes: usize,
    /// Keys and numbers without a JSON form are reported after the whole document is read, keys first.
    key: Option<String>,
    number: Option<String>,
}

/// A mapping under construction.
#[derive(Default)]
struct Mapping {
    map: Map<String, Value>,
    /// The keys in Go syntax, by which go-yaml detects duplicates. Each has the nodes of the mapping and the key
    /// that last set it, which may be merged ones.
    keys: HashMap<String, (usize, usize)>,
}

impl<'d> Converter<'d> {
    fn value(&mut self, at: usize) -> Result<Value, Error> {
        self.count(at)?;
        match &self.nodes[at].kind {
            Kind::Scalar { text, tag, plain } => {
                let scalar =
                    resolve::tagged(text, tag.as_deref(), *plain && !(self.is_text)(text))?;
                Ok(self.scalar(scalar))
            }
            Kind::List(items) => self.nested(|converter| {
                let items = items.iter().map(|item| converter.value(*item));
                items.collect::<Result<_, _>>().map(Value::Array)
            }),
            Kind::Map(_) => {
                let mut mapping = Mapping::default();
                self.entries(at, &mut mapping)?;
                Ok(Value::Object(mapping.map))
            }
            Kind::Alias { of, .. } => self.follow(at, |converter| converter.value(*of)),
        }
    }

    fn scalar(&mut self, of: Scalar<'_>) -> Value {
        match of {
            Scalar::Null => Value::Null,
            Scalar::Bool(value) => Value::Bool(value),
            Scalar::Int(value) => value.into(),
            Scalar::Unsigned(value) => value.into(),
            Scalar::Text(text) => Value::String(text.into_owned()),
            Scalar::Float(value) if value.is_finite() => json_number(value),
            Scalar::Float(value) => {
                let shown = if value.is_nan() {
                    "NaN"
                } else if value > 0.0 {
                    "+Inf"
                } else {
                    "-Inf"
                };
                let text = format!("json: unsupported value: {shown}");
                self.number.get_or_insert(text);
                Value::Null
            }
        }
    }

    /// Counts a decoded node, and fails if nearly all nodes come from aliases, by go-yaml's rule.
    fn count(&mut self, at: usize) -> Result<(), Error> {
        const ALIAS_RATIO_RANGE_LOW: f64 = 400_000.0;
        const ALIAS_RATIO_RANGE_HIGH: f64 = 4_000_000.0;
        self.decoded_nodes += 1;
        if !self.aliases.is_empty() {
            self.aliased_nodes += 1;
            self.aliased_bytes += size_of::<Value>();
            if let Kind::Scalar { text, .. } = &self.nodes[at].kind {
                self.aliased_bytes += text.len();
            }
        }
        if self.aliased_bytes > ALIASED_BYTES_MAX {
            return Err(yaml_error(EXCESSIVE_ALIASING));
        }
        if self.aliased_nodes <= 100 || self.decoded_nodes <= 1000 {
            return Ok(());
        }
        #[allow(clippy::cast_precision_loss, reason = "a ratio of counts")]
        let (total, by_alias) = (self.decoded_nodes as f64, self.aliased_nodes as f64);
        let allowed = 0.99
            - 0.89
                * ((total - ALIAS_RATIO_RANGE_LOW)
                    / (ALIAS_RATIO_RANGE_HIGH - ALIAS_RATIO_RANGE_LOW))
                    .clamp(0.0, 1.0);
        if by_alias / total > allowed {
            return Err(yaml_error(EXCESSIVE_ALIASING));
        }
        Ok(())
    }

    fn nested<T>(&mut self, run: impl FnOnce(&mut Self) -> Result<T, Error>) -> Result<T, Error> {
        if self.depth >= NESTING_MAX {
            return Err(yaml_error("exceeded max depth"));
        }
        self.depth += 1;
        let result = run(self);
        self.depth -= 1;
        result
    }

    fn follow<T>(
        &mut self,
        at: usize,
        run: impl FnOnce(&mut Self) -> Result<T, Error>,
    ) -> Result<T, Error> {
        if !self.aliases.insert(at) {
            let name = match &self.nodes[at].kind {
                Kind::Alias { name, .. } => name,
                _ => "",
            };
            return Err(yaml_error(format!("anchor '{name}' value contains itself")));
        }
        let result = self.nested(run);
        self.aliases.remove(&at);
        result
    }

    fn entries(&mut self, at: usize, mapping: &mut Mapping) -> Result<(), Error> {
        let Kind::Map(held) = &self.nodes[at].kind else {
            return Ok(());
        };
        self.nested(|converter| {
            for pair in held.chunks_exact(2) {
                converter.entry(at, pair[0], pair[1], mapping)?;
            }
            Ok(())
        })
    }

    fn entry(
        &mut self,
        owner: usize,
        key: usize,
        value: usize,
        mapping: &mut Mapping,
    ) -> Result<(), Error> {
        if self.is_merge(key) {
            return self.merge(value, mapping);
        }
        let (shown, text) = self.key(key)?;
        let line = self.nodes[value].line;
        let value = self.value(value)?;
        let text = match text {
            Ok(text) => text,
            Err(key) => {
                let value = match &value {
                    Value::Null => "<nil>".into(),
                    value => go_syntax(value),
                };
                let text = format!("unsupported map key of type: {key}, value: {value}");
                self.key.get_or_insert(text);
                return Ok(());
            }
        };
        if let Some(earlier) = mapping.keys.insert(shown.clone(), (owner, key)) {
            let message = format!("line {line}: key {shown} already set in map");
            if earlier.0 == owner && earlier.1 != key {
                self.repeated.get_or_insert_with(|| message.clone());
            }
            self.duplicates.push(message);
        }
        mapping.map.insert(text, value);
        Ok(())
    }

    /// A key in Go syntax, and as a JSON key or the error for a key without a JSON form.
    fn key(&mut self, at: usize) -> Result<(String, Result<String, String>), Error> {
        self.count(at)?;
        let (text, tag, plain) = match &self.nodes[at].kind {
            Kind::Scalar { text, tag, plain } => (text, tag, *plain),
            Kind::Alias { of, .. } => {
                return self.follow(at, |converter| converter.key(*of));
            }
            Kind::List(_) | Kind::Map(_) => {
                let value = self.value(at)?;
                return Err(yaml_error(format!(
                    "invalid map key: {}",
                    go_syntax(&value)
                )));
            }
        };
        Ok(match resolve::tagged(text, tag.as_deref(), plain)? {
            Scalar::Null => ("<nil>".into(), Err("%!s(<nil>), key: <nil>".into())),
            Scalar::Bool(value) => (value.to_string(), Ok(value.to_string())),
            Scalar::Int(value) => (value.to_string(), Ok(value.to_string())),
            // Kubernetes has no case for these.
            Scalar::Unsigned(value) => {
                let shown = format!("{value:#x}");
                let text = format!("uint64, key: {shown}");
                (shown, Err(text))
            }
            Scalar::Float(value) => (float::general(value), Ok(float_key(value))),
            Scalar::Text(text) => (quote(&*text), Ok(text.into_owned())),
        })
    }

    fn is_merge(&self, at: usize) -> bool {
        match &self.nodes[at].kind {
            Kind::Scalar { text, tag, plain } => {
                let merge = tag.as_deref() == Some("tag:yaml.org,2002:merge");
                text == "<<" && (*plain || merge)
            }
            _ => false,
        }
    }

    /// Merges one or several mappings (`<<`). Earlier ones take precedence.
    fn merge(&mut self, at: usize, mapping: &mut Mapping) -> Result<(), Error> {
        match &self.nodes[at].kind {
            Kind::List(items) => {
                for item in items.iter().rev() {
                    self.merge_one(*item, mapping)?;
                }
                Ok(())
            }
            _ => self.merge_one(at, mapping),
        }
    }

    fn merge_one(&mut self, at: usize, mapping: &mut Mapping) -> Result<(), Error> {
        self.count(at)?;
        let nodes: &'d [Node] = self.nodes;
        match &nodes[at].kind {
            Kind::Map(_) => self.entries(at, mapping),
            Kind::Alias { of, .. } if matches!(nodes[*of].kind, Kind::Map(_)) => {
                self.follow(at, |converter| {
                    converter.count(*of)?;
                    converter.entries(*of, mapping)
                })
            }
            _ => Err(yaml_error(
                "map merge requires map or sequence of maps as the value",
            )),
        }
    }
}

/// A finite float as Go's JSON encoder writes it: a whole number has no fraction.
fn json_number(value: f64) -> Value {
    const I64_BOUND: f64 = 9_223_372_036_854_775_808.0;
    if value.fract() == 0.0 && (-I64_BOUND..I64_BOUND).contains(&value) {
        #[allow(
            clippy::cast_possible_truncation,
            reason = "it is whole and within bounds"
        )]
        return Value::from(value as i64);
    }
    Value::from(value)
}

fn float_key(value: f64) -> String {
    if value.is_nan() {
        ".nan".into()
    } else if value.is_infinite() {
        if value > 0.0 { ".inf" } else { "-.inf" }.into()
    } else {
        float::general_32(value)
    }
}

/// A value as Go's `%#v` shows it.
fn go_syntax(value: &Value) -> String {
    let any = "interface {}";
    match value {
        Value::Null => format!("{any}(nil)"),
        Value::Bool(value) => value.to_string(),
        Value::Number(number) => number.to_string(),
        Value::String(text) => quote(text),
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(go_syntax).collect();
            format!("[]{any}{{{}}}", items.join(", "))
        }
        Value::Object(map) => {
            let entries = map.iter();
            let entries: Vec<String> = entries
                .map(|(key, value)| format!("{}:{}", quote(key), go_syntax(value)))
                .collect();
            format!("map[{any}]{any}{{{}}}", entries.join(", "))
        }
    }
}
