//! A cursor over an object under validation: a value, the value it replaces, its path, and the errors found so far.

use std::cell::RefCell;
use std::collections::HashSet;
use std::hash::Hash;

use serde_json::Value;

use super::bound::is_full;
use super::diff::same;
use super::meta::{invalid_each, not_negative};
use super::shown::shown;
use crate::status::field::{Error, Kind, Path};
use crate::unstructured::{int, items, map, text};

/// Returns the reasons why a string is malformed.
pub(super) type Format = fn(&str) -> Vec<String>;

pub(super) const IMMUTABLE: &str = "field is immutable";

/// One field of an object. Its checks record their errors in the order of the calls.
#[derive(Clone, Copy)]
pub(super) struct Field<'a> {
    pub(super) value: &'a Value,
    /// The value at the same path of the stored object; null on create.
    pub(super) old: &'a Value,
    pub(super) path: Path<'a>,
    errors: &'a RefCell<Vec<Error>>,
}

/// Runs `check` on the root of an object, and returns its errors. `old` is null on create.
pub(super) fn collect(value: &Value, old: &Value, check: impl FnOnce(&Field<'_>)) -> Vec<Error> {
    let errors = RefCell::default();
    check(&Field {
        value,
        old,
        path: Path::EMPTY,
        errors: &errors,
    });
    errors.into_inner()
}

impl<'a> Field<'a> {
    /// Returns a field below this one; `name` may be a dotted path.
    pub(super) fn get<'b>(&'b self, name: &'b str) -> Field<'b> {
        let descend = |value: &'b Value| name.split('.').fold(value, |value, key| &value[key]);
        Field {
            value: descend(self.value),
            old: descend(self.old),
            path: self.path.child(name),
            errors: self.errors,
        }
    }

    /// Returns an item of this list.
    pub(super) fn item(&self, index: usize) -> Field<'_> {
        Field {
            value: &self.value[index],
            old: &self.old[index],
            path: self.path.index(index),
            errors: self.errors,
        }
    }

    /// Returns a value of this map.
    pub(super) fn entry<'b>(&'b self, key: &'b str) -> Field<'b> {
        Field {
            value: &self.value[key],
            old: &self.old[key],
            path: self.path.key(key),
            errors: self.errors,
        }
    }

    /// Returns this field under another path, for the errors that Kubernetes reports at a path that does not exist.
    pub(super) fn at(&self, path: Path<'a>) -> Self {
        Self { path, ..*self }
    }

    /// Returns this field with another value.
    pub(super) fn holding(&self, value: &'a Value) -> Self {
        Self { value, ..*self }
    }

    /// Returns this field with another old value.
    pub(super) fn replacing(&self, old: &'a Value) -> Self {
        Self { old, ..*self }
    }

    /// Whether the object has as many errors as are reported. The methods that visit items stop then.
    fn is_full(&self) -> bool {
        is_full(&self.errors.borrow())
    }

    /// Visits the items of this list.
    pub(super) fn each(&self, mut visit: impl FnMut(&Field<'_>)) {
        (0..self.items().len())
            .take_while(|_| !self.is_full())
            .for_each(|index| visit(&self.item(index)));
    }

    /// Visits the keys and values of this map.
    pub(super) fn each_entry(&self, mut visit: impl FnMut(&str, &Field<'_>)) {
        map(self.value)
            .take_while(|_| !self.is_full())
            .for_each(|(key, _)| visit(key, &self.entry(key)));
    }

    /// Visits the items of this list, with whether an earlier item has the same key.
    pub(super) fn each_keyed<K: Eq + Hash>(
        &self,
        key: impl Fn(&'a Value) -> K,
        mut visit: impl FnMut(&Field<'_>, bool),
    ) {
        let mut seen = HashSet::new();
        for (index, item) in self
            .items()
            .iter()
            .enumerate()
            .take_while(|_| !self.is_full())
        {
            visit(&self.item(index), !seen.insert(key(item)));
        }
    }

    /// Visits the items of this list whose key an earlier item has.
    pub(super) fn each_repeated<K: Eq + Hash>(
        &self,
        key: impl Fn(&'a Value) -> K,
        mut visit: impl FnMut(&Field<'_>),
    ) {
        self.each_keyed(key, |item, is_repeated| {
            if is_repeated {
                visit(item);
            }
        });
    }

    pub(super) fn text(&self) -> &'a str {
        text(self.value)
    }

    pub(super) fn int(&self) -> i64 {
        int(self.value)
    }

    pub(super) fn items(&self) -> &'a [Value] {
        items(self.value)
    }

    pub(super) fn is_set(&self) -> bool {
        !self.value.is_null()
    }

    /// Returns whether the field is absent, or an empty string or list.
    pub(super) fn is_empty(&self) -> bool {
        is_empty(self.value)
    }

    pub(super) fn is_changed(&self) -> bool {
        self.value != self.old
            && !(self.is_empty() && is_empty(self.old))
            && !same(self.value, self.old)
    }

    /// Returns whether this list has the string.
    pub(super) fn contains(&self, expected: &str) -> bool {
        self.items().iter().any(|item| item == expected)
    }

    /// Returns the number of errors in the whole object so far.
    pub(super) fn error_count(&self) -> usize {
        self.errors.borrow().len()
    }

    pub(super) fn report(&self, errors: impl IntoIterator<Item = Error>) {
        self.errors.borrow_mut().extend(errors);
    }

    /// Runs a check that takes a value, its path and a list of errors.
    pub(super) fn apply<T>(
        &self,
        check: impl FnOnce(&'a Value, &Path<'_>, &mut Vec<Error>) -> T,
    ) -> T {
        check(self.value, &self.path, &mut self.errors.borrow_mut())
    }

    /// Reports the value as invalid; an absent one shows as `null`.
    pub(super) fn invalid(&self, detail: impl Into<String>) {
        self.invalid_as(self.value.clone(), detail);
    }

    /// Reports a string as invalid; an absent one shows as `""`.
    pub(super) fn invalid_text(&self, detail: impl Into<String>) {
        self.invalid_as(self.text(), detail);
    }

    /// Reports a number as invalid; an absent one shows as `0`.
    pub(super) fn invalid_int(&self, detail: impl Into<String>) {
        self.invalid_as(self.int(), detail);
    }

    /// Reports the field as invalid, showing another value.
    pub(super) fn invalid_as(&self, value: impl Into<Value>, detail: impl Into<String>) {
        self.report([Error::invalid(&self.path, value, detail)]);
    }

    /// Reports the field as invalid, without its value.
    pub(super) fn invalid_hidden(&self, detail: impl Into<String>) {
        self.report([Error::new(Kind::Invalid, &self.path, None, detail)]);
    }

    /// Reports the value as invalid, formatted as the internal struct `of`.
    pub(super) fn invalid_struct(&self, of: &str, detail: impl Into<String>) {
        let value = shown(of, self.value);
        self.report([Error::invalid_shown(&self.path, value, detail)]);
    }

    pub(super) fn missing(&self, detail: impl Into<String>) {
        self.report([Error::required(&self.path, detail)]);
    }

    pub(super) fn forbidden(&self, detail: impl Into<String>) {
        self.report([Error::forbidden(&self.path, detail)]);
    }

    pub(super) fn duplicate(&self, value: impl Into<Value>) {
        self.report([Error::duplicate(&self.path, value)]);
    }

    /// Reports the value as a duplicate, in this formatting.
    pub(super) fn duplicate_shown(&self, shown: String, detail: &str) {
        let error = Error::new(Kind::Duplicate, &self.path, None, detail);
        let shown = Some(shown);
        self.report([Error { shown, ..error }]);
    }

    /// Requires a value that is not empty, and returns whether there is one.
    pub(super) fn require(&self, detail: &str) -> bool {
        if self.is_empty() {
            self.missing(detail);
        }
        !self.is_empty()
    }

    /// Forbids a value.
    pub(super) fn forbid(&self, detail: &str) {
        if self.is_set() {
            self.forbidden(detail);
        }
    }

    /// Checks the format of a string, also of an empty one.
    pub(super) fn format(&self, format: Format) {
        self.report(invalid_each(format(self.text()), &self.path, self.text()));
    }

    /// Checks the format of a string, unless it is empty.
    pub(super) fn optional_format(&self, format: Format) {
        if !self.is_empty() {
            self.format(format);
        }
    }

    pub(super) fn required_format(&self, format: Format) {
        if self.require("") {
            self.format(format);
        }
    }

    /// Checks that a string is one of `known`, and returns whether it is.
    pub(super) fn one_of(&self, known: &[&str]) -> bool {
        let is_known = known.contains(&self.text());
        if !is_known {
            let known = known.iter().copied();
            self.report([Error::not_supported(&self.path, self.text(), known)]);
        }
        is_known
    }

    pub(super) fn required_one_of(&self, known: &[&str]) -> bool {
        self.require("") && self.one_of(known)
    }

    pub(super) fn not_negative(&self) {
        self.apply(not_negative);
    }

    /// Limits the length of a string in bytes, and returns whether it is within the limit.
    pub(super) fn max_bytes(&self, max: usize) -> bool {
        let fits = self.text().len() <= max;
        self.report((!fits).then(|| Error::too_long(&self.path, max)));
        fits
    }

    /// Limits the length of a list or map, and returns whether it is within the limit.
    pub(super) fn max_items(&self, max: usize) -> bool {
        let count = self.items().len() + map(self.value).count();
        self.report((count > max).then(|| Error::too_many(&self.path, Some(count), max)));
        count <= max
    }

    /// Forbids changing a string.
    pub(super) fn immutable_text(&self) {
        if self.is_changed() {
            self.invalid_text(IMMUTABLE);
        }
    }

    /// Forbids changing a value, which is formatted as the internal struct `of` if it is an object.
    pub(super) fn immutable(&self, of: &str) {
        if self.is_changed() {
            self.invalid_struct(of, IMMUTABLE);
        }
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        _ => false,
    }
}
