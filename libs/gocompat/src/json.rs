//! JSON as Go's `encoding/json` reads it into structs, for documents whose writers were tested only against Go programs:
//! image manifests and configs, registry tokens and Docker's credentials. serde's derives follow none of these rules:
//!
//! - A field's name matches in any case.
//! - A missing or `null` value is empty.
//! - Of a repeated field the last value counts, but objects are merged, and `null` leaves a string, number or struct as it is.
//! - Invalid UTF-8 and unpaired surrogates become U+FFFD.
//! - A field that nobody reads may hold anything.
//!
//! An error names the field and never quotes its value, which may be a password.

mod lossy;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::value::RawValue;

use lossy::{Members, Text};

/// A document with valid syntax.
pub struct Document(Box<RawValue>);

/// A value that has not been decoded yet. It may be missing.
pub struct Value<'a> {
    /// Such as `layers[2].digest`; empty for the whole document.
    path: String,
    /// One for each time that the field is given.
    occurrences: Vec<&'a RawValue>,
}

/// An object that is read as a struct.
pub struct Object<'a> {
    path: String,
    members: Vec<(String, &'a RawValue)>,
}

/// Why a document cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It is not JSON.
    #[error("invalid JSON: {0}")]
    Syntax(#[from] serde_json::Error),
    /// A field has the wrong type.
    #[error("{field} must be {expected}")]
    Field {
        /// The field's name.
        field: String,
        /// The type that it must have.
        expected: &'static str,
    },
}

impl Document {
    /// Parses exactly one value, as `json.Unmarshal` does.
    pub fn parse(bytes: &[u8]) -> Result<Self, Error> {
        Ok(Self(serde_json::from_str(&lossy::utf8(bytes))?))
    }

    /// Parses the first value and ignores the rest, as `json.Decoder` does.
    pub fn parse_first(bytes: &[u8]) -> Result<Self, Error> {
        let text = lossy::utf8(bytes);
        let mut parser = serde_json::Deserializer::from_str(&text);
        Ok(Self(Deserialize::deserialize(&mut parser)?))
    }

    /// The top-level value.
    pub fn root(&self) -> Value<'_> {
        Value::single(String::new(), &self.0)
    }
}

impl<'a> Object<'a> {
    /// The field with this ASCII name.
    pub fn field(&self, name: &str) -> Value<'a> {
        let path = if self.path.is_empty() {
            name.to_owned()
        } else {
            format!("{}.{name}", self.path)
        };
        let is_named = |key: &str| key.chars().map(fold).eq(name.chars().map(fold));
        let members = self.members.iter().filter(|(key, _)| is_named(key));
        let occurrences = members.map(|(_, raw)| *raw).collect();
        Value { path, occurrences }
    }
}

impl<'a> Value<'a> {
    /// Whether it is missing or `null`.
    pub fn is_null(&self) -> bool {
        self.since_null().is_empty()
    }

    /// Reads a `string`.
    pub fn string(&self) -> Result<String, Error> {
        let text: Text = self.last(&self.occurrences, "a string")?;
        Ok(text.0)
    }

    /// Reads an `int64`.
    pub fn integer(&self) -> Result<i64, Error> {
        self.last(&self.occurrences, "an integer")
    }

    /// Reads a slice, and each of its items with `read`.
    pub fn list<T>(&self, read: impl Fn(&Self) -> Result<T, Error>) -> Result<Vec<T>, Error> {
        let items: Vec<&RawValue> = self.last(self.since_null(), "an array")?;
        let read_item = |(index, raw)| read(&Self::single(format!("{}[{index}]", self.path), raw));
        items.into_iter().enumerate().map(read_item).collect()
    }

    /// Reads a struct.
    pub fn object(&self) -> Result<Object<'a>, Error> {
        Ok(Object {
            path: self.path.clone(),
            members: self.members(&self.occurrences)?,
        })
    }

    /// Reads a map, sorted by its keys. Their case matters.
    pub fn entries(&self) -> Result<impl Iterator<Item = (String, Self)>, Error> {
        let mut entries = BTreeMap::new();
        entries.extend(self.members(self.since_null())?);
        Ok(entries.into_iter().map(|(key, raw)| {
            let value = Self::single(format!("{}[\"{key:.100}\"]", self.path), raw);
            (key, value)
        }))
    }

    /// Reads a `map[string]string`.
    pub fn string_map(&self) -> Result<BTreeMap<String, String>, Error> {
        self.entries()?
            .map(|(key, value)| Ok((key, value.string()?)))
            .collect()
    }

    /// Replaces its path in errors, for a map key that must not be shown.
    #[must_use]
    pub fn with_path(self, path: String) -> Self {
        Self { path, ..self }
    }

    /// The error for a value that is not what the caller expects.
    pub fn must_be(&self, expected: &'static str) -> Error {
        let field = if self.path.is_empty() {
            "the document".to_owned()
        } else {
            self.path.clone()
        };
        Error::Field { field, expected }
    }

    fn single(path: String, raw: &'a RawValue) -> Self {
        let occurrences = vec![raw];
        Self { path, occurrences }
    }

    /// The occurrences after the last `null`, which clears a slice, map or pointer.
    fn since_null(&self) -> &[&'a RawValue] {
        let mut runs = self.occurrences.rsplit(|raw| is_null(raw));
        runs.next().unwrap_or_default()
    }

    fn last<T>(&self, occurrences: &[&'a RawValue], expected: &'static str) -> Result<T, Error>
    where
        T: Default + Deserialize<'a>,
    {
        let mut last = T::default();
        for &raw in occurrences.iter().filter(|raw| !is_null(raw)) {
            last = serde_json::from_str(raw.get()).map_err(|_| self.must_be(expected))?;
        }
        Ok(last)
    }

    fn members(&self, occurrences: &[&'a RawValue]) -> Result<Vec<(String, &'a RawValue)>, Error> {
        let mut merged = Vec::new();
        for &raw in occurrences {
            let members: Members<'a> = self.last(&[raw], "an object")?;
            merged.extend(members.0);
        }
        Ok(merged)
    }
}

fn is_null(raw: &RawValue) -> bool {
    raw.get() == "null"
}

/// Unicode folds two other letters to ASCII ones: the long s and the Kelvin sign.
fn fold(letter: char) -> char {
    match letter {
        '\u{17f}' => 's',
        '\u{212a}' => 'k',
        other => other.to_ascii_lowercase(),
    }
}
