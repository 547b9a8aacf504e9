//! Regular expressions in Go's syntax (RE2), for CRD patterns and CEL.
//!
//! The `regex` crate runs them, but reads another dialect: its `\d`, `\s`, `\w` and `\b` are Unicode-aware, its classes
//! nest and have operators, and it rejects some of what Go takes literally. So a pattern is parsed here, with Go's
//! error messages, and written out again in a form that has only one reading.

mod class;
mod escape;
mod parse;

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use lru::LruCache;
use regex_automata::meta::{Config, Regex};
use regex_automata::util::syntax;

pub use escape::SyntaxError;

/// The limit on a pattern's text.
const PATTERN_BYTES_MAX: usize = 64 << 10;
/// The limit on a compiled one.
const COMPILED_BYTES_MAX: usize = 8 << 20;
/// What a search may remember to speed up the next.
const SEARCH_BYTES: usize = 64 << 10;
/// What all compiled patterns may take together.
const CACHE_BYTES_MAX: usize = 32 << 20;
/// The most ranges of an alphabet, since each class of a pattern repeats them.
const RANGES_MAX: usize = 16;

/// The compiled patterns, by their text and their alphabet.
struct Cache {
    entries: LruCache<(String, String), Arc<Regex>>,
    bytes: usize,
}

static CACHE: LazyLock<Mutex<Cache>> = LazyLock::new(|| {
    let entries = LruCache::unbounded();
    Mutex::new(Cache { entries, bytes: 0 })
});

/// The compiled form to search `text` with.
///
/// A repeated Unicode class compiles to megabytes, of which a text needs little. So such classes are limited to the
/// blocks of Unicode that occur in the text.
///
/// # Errors
/// The pattern is malformed or too large.
pub fn for_text(pattern: &str, text: &str) -> Result<Arc<Regex>, SyntaxError> {
    let cache = || CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    let alphabet = has_unicode_class(pattern).then(|| alphabet(text));
    let key = (pattern.to_owned(), alphabet.unwrap_or_default());
    if let Some(known) = cache().entries.get(&key) {
        return Ok(known.clone());
    }
    let regex = Arc::new(build(pattern, &key.1)?);
    cache().insert(key, regex.clone());
    Ok(regex)
}

impl Cache {
    fn insert(&mut self, key: (String, String), regex: Arc<Regex>) {
        // A search needs tables of the automaton's size.
        let weight =
            |pattern: &str, regex: &Regex| pattern.len() + 2 * regex.memory_usage() + SEARCH_BYTES;
        self.bytes += weight(&key.0, &regex);
        let mut removed = self.entries.push(key, regex);
        loop {
            self.bytes -= removed.map_or(0, |(key, regex)| weight(&key.0, &regex));
            if self.bytes <= CACHE_BYTES_MAX {
                return;
            }
            removed = self.entries.pop_lru();
        }
    }
}

fn has_unicode_class(pattern: &str) -> bool {
    pattern.contains(r"\p") || pattern.contains(r"\P")
}

/// The members of a class with ASCII and the text's other characters. Blocks are as small as the limit on ranges allows.
fn alphabet(text: &str) -> String {
    let others = text.chars().filter(|it| !it.is_ascii());
    let mut blocks = BTreeSet::from_iter(others.map(|it| u32::from(it) >> 6));
    let mut shift = 6;
    while blocks.len() > RANGES_MAX {
        blocks = blocks.iter().map(|it| it >> 1).collect();
        shift += 1;
    }
    let mut members = "[:ascii:]".to_owned();
    for block in blocks {
        let last = (((block + 1) << shift) - 1).min(char::MAX.into());
        escape::write_range(&mut members, block << shift, last);
    }
    members
}

/// Returns the error if a pattern is malformed. This is much cheaper than compiling it.
#[must_use]
pub fn syntax_error(pattern: &str) -> Option<SyntaxError> {
    parse::translate(pattern, "").err()
}

/// An empty alphabet limits no class.
fn build(pattern: &str, alphabet: &str) -> Result<Regex, SyntaxError> {
    let config = Config::new()
        .nfa_size_limit(Some(COMPILED_BYTES_MAX))
        .hybrid_cache_capacity(SEARCH_BYTES)
        .onepass(false)
        .backtrack(false);
    Regex::builder()
        .configure(config)
        // A group is up to four levels of the crate's syntax tree.
        .syntax(syntax::Config::new().nest_limit(4 * parse::MAX_DEPTH + 16))
        .build(&parse::translate(pattern, alphabet)?)
        .map_err(|_| escape::error("expression too large", pattern))
}

#[cfg(test)]
mod tests;
