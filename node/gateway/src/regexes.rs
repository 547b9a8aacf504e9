//! The regular expressions of one route, which share a memory limit.

use std::cell::Cell;

use regex::bytes::{Regex, RegexBuilder};

/// The sizes that a compiled expression counts as, in bytes. The regex crate reports only whether one fits a size.
const SIZES: [usize; 2] = [16 << 10, 256 << 10];
const TOTAL_SIZE: usize = 8 << 20;

/// Counts the memory of the expressions that it has compiled.
#[derive(Default)]
pub(crate) struct Regexes(Cell<usize>);

/// Why an expression is refused.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("invalid or too large regular expression {0:?}")]
    Invalid(String),
    #[error(
        "the route's regular expressions exceed the limit of {} MiB: use fewer or simpler ones",
        TOTAL_SIZE >> 20
    )]
    OverLimit,
}

impl Regexes {
    /// Compiles an expression that must match the whole text.
    pub(crate) fn compile(&self, expression: &str) -> Result<Regex, Error> {
        self.compile_as(expression, &format!("^(?:{expression})$"))
    }

    /// Compiles an expression that must match the beginning of the text, in any case.
    pub(crate) fn compile_prefix(&self, expression: &str) -> Result<Regex, Error> {
        self.compile_as(expression, &format!("(?is)^(?:{expression})"))
    }

    fn compile_as(&self, expression: &str, anchored: &str) -> Result<Regex, Error> {
        if self.0.get() > TOTAL_SIZE {
            return Err(Error::OverLimit);
        }
        // Alone first: an unbalanced one could escape the anchors.
        let built = build(expression).and_then(|_| build(anchored));
        let (regex, size) = built.ok_or_else(|| Error::Invalid(expression.to_owned()))?;
        self.0.set(self.0.get() + size);
        if self.0.get() > TOTAL_SIZE {
            return Err(Error::OverLimit);
        }
        Ok(regex)
    }
}

/// Compiles an expression as it is, and returns the size that it counts as.
pub(crate) fn build(text: &str) -> Option<(Regex, usize)> {
    SIZES.into_iter().find_map(|size| {
        let mut builder = RegexBuilder::new(text);
        builder.size_limit(size).dfa_size_limit(size).unicode(false);
        Some((builder.build().ok()?, size))
    })
}
