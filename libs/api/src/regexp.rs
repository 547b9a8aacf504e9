//! Regular expressions in Go's syntax (RE2), for CRD patterns and CEL.
//!
//! The `regex` crate runs them, but reads another dialect: its `\d`, `\s`, `\w` and `\b` are Unicode-aware, its classes
//! nest and have operators, and it rejects some of what Go takes literally. So a pattern is parsed here, with Go's
//! error messages, and written out again in a form that has only one reading.

mod class;
mod escape;
mod parse;

use std::sync::OnceLock;

use regex::{Regex, RegexBuilder};

use self::parse::Alphabet;

/// The memory limit of one compiled pattern. It fits a Unicode class such as `\pL` repeated 1,000 times.
const MAX_BYTES: usize = 64 << 20;

/// Compiles a pattern.
///
/// # Errors
/// Go's message, such as ``error parsing regexp: missing closing ): `(` ``.
pub fn compile(pattern: &str) -> Result<Regex, String> {
    build(pattern, Alphabet::Unicode)
}

/// A pattern that is compiled on first use.
///
/// Repeated Unicode classes compile to megabytes, which most inputs do not need: ASCII text is matched by a variant
/// whose classes are limited to ASCII.
#[derive(Clone, Debug)]
pub struct LazyRegexp {
    pattern: Box<str>,
    has_unicode_class: bool,
    ascii: OnceLock<Result<Regex, String>>,
    unicode: OnceLock<Result<Regex, String>>,
}

impl LazyRegexp {
    /// Wraps a pattern without parsing it.
    #[must_use]
    pub fn new(pattern: &str) -> Self {
        Self {
            pattern: pattern.into(),
            has_unicode_class: pattern.contains(r"\p") || pattern.contains(r"\P"),
            ascii: OnceLock::new(),
            unicode: OnceLock::new(),
        }
    }

    /// The pattern as it was given.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.pattern
    }

    /// The compiled form to search `text` with.
    ///
    /// # Errors
    /// As for [`compile`].
    pub fn for_text(&self, text: &str) -> Result<&Regex, &str> {
        let (cell, alphabet) = if self.has_unicode_class && text.is_ascii() {
            (&self.ascii, Alphabet::Ascii)
        } else {
            (&self.unicode, Alphabet::Unicode)
        };
        let compiled = cell.get_or_init(|| build(&self.pattern, alphabet));
        compiled.as_ref().map_err(String::as_str)
    }
}

/// Returns Go's message if a pattern is malformed. This is much cheaper than compiling it.
#[must_use]
pub fn syntax_error(pattern: &str) -> Option<String> {
    parse::translate(pattern, Alphabet::Ascii).err()
}

fn build(pattern: &str, alphabet: Alphabet) -> Result<Regex, String> {
    RegexBuilder::new(&parse::translate(pattern, alphabet)?)
        .size_limit(MAX_BYTES)
        // A group is up to four levels of the crate's syntax tree.
        .nest_limit(4 * parse::MAX_DEPTH + 16)
        .build()
        .map_err(|_| escape::error("expression too large", pattern))
}

#[cfg(test)]
mod tests;
