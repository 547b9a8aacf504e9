//! Variable expansion of `$(NAME)` in commands, arguments, environment values and subpaths.
//!
//! `$$` is an escaped dollar sign; a reference to an undefined variable is left as written.
//! Source of the rules: Kubernetes, `third_party/forked/golang/expansion`.

#[cfg(test)]
mod tests;

/// Puts values in the place of names.
#[must_use]
pub(crate) fn expand<'a>(text: &str, lookup: impl Fn(&str) -> Option<&'a str>) -> String {
    let mut result = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('$') {
        result.push_str(&rest[..at]);
        let after = &rest[at + 1..];
        if let Some(more) = after.strip_prefix('$') {
            result.push('$');
            rest = more;
        } else if let Some((name, more)) = name(after) {
            match lookup(name) {
                Some(value) => result.push_str(value),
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
    result
}

/// The name between parentheses at the beginning, and what follows.
fn name(text: &str) -> Option<(&str, &str)> {
    text.strip_prefix('(')?.split_once(')')
}
