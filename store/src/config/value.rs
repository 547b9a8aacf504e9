//! Flag value types, and how each is parsed from a flag or environment variable.
//!
//! Parsing follows Go's `flag` and `strconv`: integers may be written `0x10` or `1_000`, booleans `t` or `TRUE`. The
//! error texts are Go's, because users search for them.

use gocompat::{flag, strconv};

use super::gates::{self, Gates};
use super::url::{self, Url};

/// Why a text is no value of its [`Kind`].
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each variant is named after its kind")]
pub enum Error {
    #[error(transparent)]
    Scalar(#[from] flag::ValueError),
    #[error(transparent)]
    Uint32(#[from] strconv::NumError),
    #[error(transparent)]
    Url(#[from] url::Error),
    #[error("invalid value")]
    NotOneOf,
    #[error("invalid value {}", super::quote(.0))]
    NotSomeOf(String),
    #[error(transparent)]
    Gates(#[from] gates::Error),
}

/// The type of a setting, which determines its syntax.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Any text.
    Text,
    /// `true` or `false`; the value is optional.
    Bool,
    /// A signed 64-bit number.
    Int,
    /// An unsigned 64-bit number.
    Uint,
    /// An unsigned 32-bit number.
    Uint32,
    /// A Go duration.
    Duration,
    /// URLs separated by commas; an empty text leaves the setting as it was.
    Urls,
    /// URLs separated by commas, or `*`.
    Origins,
    /// Comma-separated strings.
    List,
    /// One of these values.
    OneOf(&'static [&'static str]),
    /// A comma-separated subset of these values.
    SomeOf(&'static [&'static str]),
    /// Feature gates.
    Gates,
    /// An obsolete flag: accepted with or without `=value`, and ignored.
    Ignored,
}

/// The value of a setting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Value {
    /// A string or enumerated value; empty for ignored flags.
    Text(String),
    /// A boolean.
    Bool(bool),
    /// A signed number.
    Int(i64),
    /// An unsigned number of either width.
    Uint(u64),
    /// A duration in nanoseconds.
    Duration(i64),
    /// URLs, sorted, each once.
    Urls(Vec<Url>),
    /// Strings, in the order given.
    List(Vec<String>),
    /// Feature gates.
    Gates(Gates),
}

/// Whether a flag of this kind needs no value.
#[must_use]
pub fn is_switch(kind: Kind) -> bool {
    matches!(kind, Kind::Bool | Kind::Ignored)
}

/// Reads `text` as a value of `kind`; `current` is what the setting held before.
///
/// # Errors
/// Go's error message, without the flag's name.
pub fn parse(kind: Kind, text: &str, current: Option<&Value>) -> Result<Value, Error> {
    match kind {
        Kind::Text | Kind::Ignored => Ok(Value::Text(text.into())),
        Kind::Bool => Ok(Value::Bool(flag::parse_bool(text.as_bytes())?)),
        Kind::Int => Ok(Value::Int(flag::parse_int(text.as_bytes())?)),
        Kind::Uint => Ok(Value::Uint(flag::parse_uint(text.as_bytes())?)),
        // etcd's own flag type, which reports `strconv`'s whole message.
        Kind::Uint32 => Ok(Value::Uint(
            strconv::parse_uint::<u32>(text.as_bytes(), 0)?.into(),
        )),
        Kind::Duration => Ok(Value::Duration(flag::parse_duration(text.as_bytes())?)),
        Kind::Origins if text.is_empty() => Ok(Value::List(Vec::new())),
        Kind::Urls | Kind::Origins => urls(kind, text, current),
        Kind::List => Ok(Value::List(split(text))),
        Kind::OneOf(words) => match words.contains(&text) {
            true => Ok(Value::Text(text.into())),
            false => Err(Error::NotOneOf),
        },
        Kind::SomeOf(words) => match text.split(',').find(|word| !words.contains(word)) {
            Some(word) => Err(Error::NotSomeOf(word.to_owned())),
            None => Ok(Value::Text(text.into())),
        },
        Kind::Gates => {
            let mut gates = match current {
                Some(Value::Gates(gates)) => gates.clone(),
                _ => Gates::default(),
            };
            gates.set(text)?;
            Ok(Value::Gates(gates))
        }
    }
}

/// Parses a list of URLs. Values that the kind exempts from parsing keep the previous setting.
fn urls(kind: Kind, text: &str, current: Option<&Value>) -> Result<Value, Error> {
    let keep = if kind == Kind::Origins { "*" } else { "" };
    let urls = if text == keep {
        None
    } else {
        Some(Url::parse_list(text)?)
    };
    Ok(match (kind, urls) {
        (Kind::Origins, None) => Value::List(vec!["*".into()]),
        (Kind::Origins, Some(urls)) => Value::List(urls.iter().map(Url::to_string).collect()),
        (_, Some(urls)) => Value::Urls(urls),
        (_, None) => current.cloned().unwrap_or(Value::Urls(Vec::new())),
    })
}

/// Splits at commas and deduplicates; an empty string gives an empty list.
fn split(text: &str) -> Vec<String> {
    let mut parts: Vec<String> = Vec::new();
    for part in text.split(',').filter(|part| !part.is_empty()) {
        if !parts.iter().any(|known| known == part) {
            parts.push(part.into());
        }
    }
    parts
}
