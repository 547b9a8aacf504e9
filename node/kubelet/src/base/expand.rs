//! Variable expansion of `$(NAME)` in commands, arguments, environment values and subpaths.
//!
//! `$$` is an escaped dollar sign; a reference to an undefined variable is left as written.
//! Source of the rules: Kubernetes, `third_party/forked/golang/expansion`.

#[cfg(test)]
mod tests;

use crate::base::budget::{Budget, Exceeded};

/// Replaces references with their values, whose bytes are taken from `budget`.
pub(crate) fn expand<'a>(
    text: &str,
    budget: &mut Budget,
    lookup: impl Fn(&str) -> Option<&'a str>,
) -> Result<String, Exceeded> {
    let mut result = String::with_capacity(text.len());
    // So that each unclosed `$(` does not search the rest of the text again.
    let unclosed = text.rsplit(')').next().map_or(0, str::len);
    let mut rest = text;
    while let Some(at) = rest.find('$') {
        result.push_str(&rest[..at]);
        let after = &rest[at + 1..];
        if let Some(more) = after.strip_prefix('$') {
            result.push('$');
            rest = more;
        } else if after.len() > unclosed
            && let Some((name, more)) = name(after)
        {
            match lookup(name) {
                Some(value) => {
                    budget.spend(value.len())?;
                    result.push_str(value);
                }
                None => {
                    result.push_str("$(");
                    result.push_str(name);
                    result.push(')');
                }
            }
            rest = more;
        } else {
            result.push('$');
            rest = after;
        }
    }
    result.push_str(rest);
    Ok(result)
}

/// Splits a leading `(NAME)` into the name and the remaining text.
fn name(text: &str) -> Option<(&str, &str)> {
    text.strip_prefix('(')?.split_once(')')
}
