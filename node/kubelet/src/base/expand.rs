//! Variable expansion of `$(NAME)` in commands, arguments, environment values and subpaths.
//!
//! `$$` is an escaped dollar sign; a reference to an undefined variable is left as written.
//! Source of the rules: Kubernetes, `third_party/forked/golang/expansion`.

#[cfg(test)]
mod tests;

use crate::base::budget::{Budget, Exceeded};

/// Why a text cannot be expanded. Values may be secret, and are not shown.
#[derive(Debug, PartialEq, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Exceeded(#[from] Exceeded),
    #[error("{0:?} refers to a variable that is not UTF-8, which only the environment can hold")]
    NotText(String),
}

/// As [`expand`], for what CRI takes only as text.
pub(crate) fn expand_to_text<'a>(
    text: &str,
    budget: &mut Budget,
    lookup: impl Fn(&str) -> Option<&'a [u8]>,
) -> Result<String, Error> {
    String::from_utf8(expand(text, budget, lookup)?).map_err(|_| Error::NotText(text.to_owned()))
}

/// Replaces references with their values, whose bytes are taken from `budget`.
pub(crate) fn expand<'a>(
    text: &str,
    budget: &mut Budget,
    lookup: impl Fn(&str) -> Option<&'a [u8]>,
) -> Result<Vec<u8>, Exceeded> {
    let mut result = Vec::with_capacity(text.len());
    // So that each unclosed `$(` does not search the rest of the text again.
    let unclosed = text.rsplit(')').next().map_or(0, str::len);
    let mut rest = text;
    while let Some(at) = rest.find('$') {
        result.extend_from_slice(&rest.as_bytes()[..at]);
        let after = &rest[at + 1..];
        if let Some(more) = after.strip_prefix('$') {
            result.push(b'$');
            rest = more;
        } else if after.len() > unclosed
            && let Some((name, more)) = name(after)
        {
            match lookup(name) {
                Some(value) => {
                    budget.spend(value.len())?;
                    result.extend_from_slice(value);
                }
                None => result.extend(["$(", name, ")"].into_iter().flat_map(str::bytes)),
            }
            rest = more;
        } else {
            result.push(b'$');
            rest = after;
        }
    }
    result.extend_from_slice(rest.as_bytes());
    Ok(result)
}

/// Splits a leading `(NAME)` into the name and the remaining text.
fn name(text: &str) -> Option<(&str, &str)> {
    text.strip_prefix('(')?.split_once(')')
}
