//! Declarative validation: the rules that Kubernetes generates from the `+k8s:` tags of its types.
//!
//! They run after the hand-written rules and have their own wording. An update skips every field that it leaves
//! unchanged. Only beta and stable tags are listed in [`rules`], because alpha tags are not enforced.

mod formats;
mod rules;

use serde_json::Value;

use super::field::{Field, IMMUTABLE, collect};
use super::shown::shown;
use crate::status::field::{Error, Kind};
use crate::unstructured::{is_set, items, text};

/// The checks of a field, and the rules of the fields of its value, or of its items if it is a list.
struct Rule(&'static str, &'static [Check], &'static [Rule]);

enum Check {
    Required,
    Immutable,
    /// An alpha tag, which is not enforced but ends the validation of a changed field.
    AlphaImmutable,
    /// The value may be set and cleared, but not changed.
    NoModify,
    MaxItems(usize),
    Minimum(i64),
    MaxCharacters(usize),
    MaxBytes(usize),
    Enum(&'static [&'static str]),
    /// The strings of a list are distinct.
    Set,
    /// The items of a list, of the named type, are distinct in these fields.
    Keys(&'static str, &'static [&'static str]),
    Custom(fn(&Field<'_>)),
}

/// Appends the declarative errors of an object to `errors`, and removes the hand-written ones that they replace.
pub(super) fn extend(group: &str, kind: &str, new: &Value, old: &Value, errors: &mut Vec<Error>) {
    let found = collect(new, old, |root| walk(rules::of(group, kind), root));
    let replaces = |new: &Error, old: &Error| {
        (new.kind, &new.path) == (old.kind, &old.path)
            && (new.kind != Kind::Invalid
                || new.detail.trim_end_matches("bytes")
                    == old.detail.trim_end_matches("characters"))
    };
    if !found.is_empty() {
        // Sorted by path, so that an object with many errors takes no quadratic time.
        let mut sorted: Vec<&Error> = found.iter().collect();
        sorted.sort_by(|a, b| a.path.cmp(&b.path));
        errors.retain(|old| {
            let start = sorted.partition_point(|new| new.path < old.path);
            let mut same = sorted[start..]
                .iter()
                .take_while(|new| new.path == old.path);
            !same.any(|new| replaces(new, old))
        });
    }
    errors.extend(found);
}

fn walk(rules: &[Rule], parent: &Field<'_>) {
    let is_update = is_set(parent.old);
    for Rule(name, checks, nested) in rules {
        let field = parent.get(name);
        if is_update && (!field.is_changed() || matches!(checks, [Check::AlphaImmutable])) {
            continue;
        }
        let before = field.error_count();
        checks
            .iter()
            .for_each(|check| gate(check, &field, is_update));
        if field.error_count() > before || !field.is_set() {
            continue;
        }
        checks.iter().for_each(|check| inspect(check, &field));
        if field.value.is_array() {
            field.each(|item| walk(nested, &item.replacing(counterpart(checks, &field, item))));
        } else {
            walk(nested, &field);
        }
    }
}

/// Runs a check whose failure ends the validation of the field.
fn gate(check: &Check, field: &Field<'_>, is_update: bool) {
    match check {
        Check::Required => _ = field.require(""),
        Check::Immutable if is_update => field.invalid_as(Value::Null, IMMUTABLE),
        Check::NoModify if field.is_set() && is_set(field.old) => {
            field.invalid_as(Value::Null, "field cannot be modified once set");
        }
        Check::MaxItems(max) => _ = field.max_items(*max),
        _ => {}
    }
}

fn inspect(check: &Check, field: &Field<'_>) {
    match check {
        Check::Minimum(min) if field.int() < *min => {
            field.invalid(format!("must be greater than or equal to {min}"));
        }
        Check::MaxCharacters(max) if field.text().chars().count() > *max => {
            field.report([Error::too_long_characters(&field.path, *max)]);
        }
        Check::MaxBytes(max) => _ = field.max_bytes(*max),
        Check::Enum(known) => _ = field.one_of(known),
        Check::Set => field.each_repeated(text, |item| item.duplicate(item.text())),
        Check::Keys(of, keys) => field.each_repeated(
            |item| Vec::from_iter(keys.iter().map(|key| text(&item[*key]))),
            |item| item.duplicate_shown(shown(of, item.value), ""),
        ),
        Check::Custom(check) => check(field),
        _ => {}
    }
}

/// Returns the stored item that `item` replaces. Only the items of a list with keys have one.
fn counterpart<'a>(checks: &[Check], list: &Field<'a>, item: &Field<'_>) -> &'a Value {
    let found = checks.iter().find_map(|check| {
        let Check::Keys(_, keys) = check else {
            return None;
        };
        let is_same = |old: &&Value| keys.iter().all(|key| old[*key] == item.value[*key]);
        items(list.old).iter().find(is_same)
    });
    found.unwrap_or(&Value::Null)
}
