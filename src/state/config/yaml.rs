//! The syntax of the config file: one YAML mapping of scalars and lists of scalars.
//!
//! Scalars keep their text, as on a command line: `1.10` and `0123` do not turn into numbers.

use std::fmt;
use std::fs::File;
use std::path::Path;

use serde::de::{DeserializeSeed, IgnoredAny, MapAccess, Visitor};
use serde_norway::{Deserializer, Value};

/// The value of a key.
#[derive(Debug)]
pub(super) enum Entry {
    Empty,
    Scalar(String),
    List(Vec<String>),
    /// A mapping, or a list of anything but scalars.
    Nested,
}

/// The text of a YAML file of settings, within the limits on its size and its aliases.
pub(crate) fn read(path: &Path) -> anyhow::Result<String> {
    let text = decode(&osutil::fs::read_settings(File::open(path)?)?);
    goyaml::check_aliases(text.as_bytes())?;
    Ok(text)
}

/// Decodes UTF-8, or UTF-16 with a byte-order mark. Invalid bytes, which are harmless in comments, become U+FFFD.
pub(crate) fn decode(bytes: &[u8]) -> String {
    let wide = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = rest.as_chunks::<2>().0.iter().copied().map(unit).collect();
        String::from_utf16_lossy(&units)
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => wide(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => wide(rest, u16::from_be_bytes),
        _ => String::from_utf8_lossy(bytes).into_owned(),
    };
    let text = text.trim_start_matches('\u{feff}');
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// The entries in their order, duplicates included.
pub(super) fn parse(text: &str) -> Result<Vec<(String, Entry)>, serde_norway::Error> {
    let is_blank =
        |line: &str| line.is_empty() || line.starts_with('#') || line == "---" || line == "...";
    if text.lines().map(str::trim).all(is_blank) {
        return Ok(Vec::new());
    }
    // A parser yields a scalar's text only if it is asked for a string, so the first pass finds the scalars.
    let shapes = Pass(None).deserialize(Deserializer::from_str(text))?;
    Pass(Some(shapes)).deserialize(Deserializer::from_str(text))
}

/// One reading of the document, with the result of the first if it is the second.
struct Pass(Option<Vec<(String, Entry)>>);

impl<'de> DeserializeSeed<'de> for Pass {
    type Value = Vec<(String, Entry)>;

    fn deserialize<D: serde::Deserializer<'de>>(self, from: D) -> Result<Self::Value, D::Error> {
        from.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Pass {
    type Value = Vec<(String, Entry)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("lines of the form `flag: value`")
    }

    /// The default error would quote the text, which may hold a token.
    fn visit_str<E: serde::de::Error>(self, _: &str) -> Result<Self::Value, E> {
        Err(E::custom("expected lines of the form `flag: value`"))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut entries = Vec::new();
        while let Some(key) = map.next_key::<String>()? {
            let known = self.0.as_ref().and_then(|shapes| shapes.get(entries.len()));
            let entry = match known.map(|(_, shape)| shape) {
                None => shape(&map.next_value::<Value>()?),
                Some(Entry::Scalar(_)) => Entry::Scalar(map.next_value()?),
                Some(Entry::List(_)) => Entry::List(map.next_value()?),
                Some(Entry::Empty) => map.next_value().map(|IgnoredAny| Entry::Empty)?,
                Some(Entry::Nested) => map.next_value().map(|IgnoredAny| Entry::Nested)?,
            };
            entries.push((key, entry));
        }
        Ok(entries)
    }
}

fn shape(value: &Value) -> Entry {
    let is_scalar =
        |value: &Value| matches!(value, Value::Bool(_) | Value::Number(_) | Value::String(_));
    match value {
        Value::Null => Entry::Empty,
        Value::Sequence(items) if items.iter().all(is_scalar) => Entry::List(Vec::new()),
        value if is_scalar(value) => Entry::Scalar(String::new()),
        _ => Entry::Nested,
    }
}
