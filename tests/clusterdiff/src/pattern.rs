//! Patterns for names and facts. Only `*` is special, so paths and values need no escaping as with a glob crate.

use std::collections::BTreeMap;

/// Values by their dotted path.
pub(crate) type Facts = BTreeMap<String, String>;

pub(crate) fn glob(pattern: &str, text: &str) -> bool {
    let Some((head, tail)) = pattern.split_once('*') else {
        return pattern == text;
    };
    let (middle, last) = tail.rsplit_once('*').unwrap_or(("", tail));
    let rest = text.strip_prefix(head).and_then(|it| it.strip_suffix(last));
    rest.and_then(|rest| {
        middle
            .split('*')
            .try_fold(rest, |rest, part| Some(rest.split_once(part)?.1))
    })
    .is_some()
}

/// Whether a fact matches `PATH=VALUE`, or lies at or below `PATH`.
pub(crate) fn matches(pattern: &str, path: &str, value: &str) -> bool {
    match pattern.split_once('=') {
        Some((left, right)) => glob(left, path) && glob(right, value),
        None => glob(pattern, path) || glob(&format!("{pattern}.*"), path),
    }
}

/// Whether a fact matches the condition; after `!`, whether none does.
pub(crate) fn holds(condition: &str, facts: &Facts) -> bool {
    match condition.strip_prefix('!') {
        Some(negated) => !holds(negated, facts),
        None => facts
            .iter()
            .any(|(path, value)| matches(condition, path, value)),
    }
}
