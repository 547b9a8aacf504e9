//! Regular expressions, in the syntax of RE2.

use api::regexp::{SyntaxError, for_text, syntax_error};

use super::strings::limit;
use super::{Cost, Registry, unsupported};
use crate::error::{Error, Result};
use crate::value::{Value, reserve_elements};

/// A function whose second operand is parsed already.
pub(crate) type Search = for<'a> fn(&str, &[Value<'a>]) -> Result<Value<'a>>;

pub(super) fn register(registry: &mut Registry) {
    for signature in ["(string, string) -> bool", "string.(string) -> bool"] {
        registry.generic("matches", signature, Cost::Matches, |args| match args[0] {
            Value::String(_) => matches(&compile(args[1].expect_str()?)?, args),
            _ => Err(unsupported("matches", &args[0])),
        });
    }
    registry.typed("find", "string.(string) -> string", Cost::Find, |args| {
        find(&pattern(args)?, args)
    });
    for signature in [
        "string.(string) -> list(string)",
        "string.(string, int) -> list(string)",
    ] {
        registry.typed("findAll", signature, Cost::Find, |args| {
            find_all(&pattern(args)?, args)
        });
    }
}

/// Checks the syntax. The automaton is built when it is first used.
pub(crate) fn compile(pattern: &str) -> Result<Box<str>> {
    syntax_error(pattern).map_or_else(|| Ok(pattern.into()), |error| Err(malformed(error)))
}

/// The work of building the automaton for a pattern that is not constant, which the cost ignores.
pub(crate) fn compile_work(args: &[Value<'_>]) -> u64 {
    const MAX_REPEAT: u64 = 1_000;
    const PER_STATE: u64 = 4;
    const STATES_PER_UNICODE_CLASS: u64 = 200;
    let (text, pattern) = (
        args[0].as_str().unwrap_or_default(),
        args[1].as_str().unwrap_or_default(),
    );
    let counts = pattern.split('{').skip(1).filter_map(|rest| {
        let bounds = rest.split_once('}')?.0.split(',');
        bounds.filter_map(|bound| bound.parse::<u64>().ok()).max()
    });
    let repeats = counts.fold(1, |product, count| {
        (product * count.clamp(1, MAX_REPEAT)).min(MAX_REPEAT)
    });
    let is_unicode = (pattern.contains(r"\p") || pattern.contains(r"\P")) && !text.is_ascii();
    pattern.len() as u64
        * repeats
        * PER_STATE
        * if is_unicode {
            STATES_PER_UNICODE_CLASS
        } else {
            1
        }
}

pub(crate) fn search(function: &str) -> Option<Search> {
    Some(match function {
        "matches" => matches,
        "find" => find,
        "findAll" => find_all,
        _ => return None,
    })
}

fn malformed(error: SyntaxError) -> Error {
    Error::new(error.to_string())
}

fn pattern(args: &[Value<'_>]) -> Result<Box<str>> {
    compile(args[1].expect_str()?).map_err(|error| Error::new(format!("Illegal regex: {error}")))
}

fn matches<'a>(pattern: &str, args: &[Value<'a>]) -> Result<Value<'a>> {
    let text = args[0].expect_str()?;
    Ok(for_text(pattern, text)
        .map_err(malformed)?
        .is_match(text)
        .into())
}

fn find<'a>(pattern: &str, args: &[Value<'a>]) -> Result<Value<'a>> {
    let text = args[0].expect_text()?;
    Ok(text.part(
        for_text(pattern, text)
            .map_err(malformed)?
            .find(&**text)
            .map_or(0..0, |found| found.range()),
    ))
}

fn find_all<'a>(pattern: &str, args: &[Value<'a>]) -> Result<Value<'a>> {
    let text = args[0].expect_text()?;
    let mut all = Vec::new();
    for found in for_text(pattern, text)
        .map_err(malformed)?
        .find_iter(&**text)
        .take(limit(args.get(2))?)
    {
        reserve_elements(all.len())?;
        all.push(text.part(found.range()));
    }
    Ok(Value::list(all))
}
