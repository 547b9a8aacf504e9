//! YAML 1.1 as etcd and Kubernetes read and write it, compatible with sigs.k8s.io/yaml.
//!
//! A document is converted to JSON: a bare `y`, `yes` or `on` is `true`, `0o17` and `017` are 15, and non-string keys
//! become strings. Only the first of several documents is read, and the last of two equal keys wins.

// Reading.
mod compose;
mod convert;
mod lenient;

// Writing.
mod lookalike;
mod order;
mod print;

// Shared by both.
mod error;
mod float;
mod resolve;

use serde_json::Value;

pub use self::error::Error;

/// The deepest nesting that is read, which bounds the recursion.
pub const NESTING_MAX: usize = 544;

/// A document, converted to JSON.
#[derive(Debug)]
#[non_exhaustive]
pub struct Document {
    /// The root; `null` if the document is empty.
    pub value: Value,
    /// go-yaml's message for each duplicate key.
    pub duplicates: Vec<String>,
    /// The first of them that one mapping spells twice. The others override a key of a merge (`<<`).
    pub repeated: Option<String>,
}

/// Reads the first document of UTF-8 or UTF-16 input.
///
/// # Errors
/// The input is not valid YAML, has no JSON form, or exceeds the limits on nesting and aliases.
pub fn read(bytes: &[u8]) -> Result<Document, Error> {
    read_keeping_text(bytes, |_| false)
}

/// Like [`read`], but an unquoted value for which `is_text` holds stays a string.
///
/// # Errors
/// As [`read`].
pub fn read_keeping_text(bytes: &[u8], is_text: fn(&str) -> bool) -> Result<Document, Error> {
    convert::convert(&compose::compose(bytes)?, is_text)
}

/// Lets a file pass on to another parser, unless its aliases expand beyond the limit. Other faults are that parser's.
///
/// # Errors
/// There are too many aliases.
pub fn check_aliases(bytes: &[u8]) -> Result<(), Error> {
    match bytes
        .iter()
        .any(|it| b"*%".contains(it))
        .then(|| read(bytes))
    {
        Some(Err(error)) if error.0.ends_with(compose::EXCESSIVE_ALIASING) => Err(error),
        _ => Ok(()),
    }
}

/// Prints a value with sorted keys, an indentation of two spaces, and unindented list items.
#[must_use]
pub fn write(value: &Value) -> String {
    print::print(value)
}

#[test]
fn a_key_that_overrides_a_merge_is_not_repeated() {
    let repeated = |text: &str| read(text.as_bytes()).unwrap().repeated;
    assert_eq!(repeated("a: &a {x: 1}\nb: {<<: [*a, *a], x: 2}"), None);
    let message = repeated("x: 1\nx: 2");
    assert_eq!(message.unwrap(), "line 2: key \"x\" already set in map");
}
