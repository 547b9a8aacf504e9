//! Deprecated aliases of released names.

#![allow(deprecated, reason = "aliases refer to each other")]

/// The names that these methods had in `apiserver::admission::quota`.
impl crate::quota::Evaluator {
    /// Renamed to [`Self::for_resource`].
    #[deprecated(note = "renamed to `for_resource`")]
    #[must_use]
    pub fn of(group: &str, resource: &str) -> Option<Self> {
        Self::for_resource(group, resource)
    }

    /// Renamed to [`Self::tracks`].
    #[deprecated(note = "renamed to `tracks`")]
    #[must_use]
    pub fn names(&self, name: &str) -> bool {
        self.tracks(name)
    }
}

pub(crate) mod in_meta {
    use crate::status::field::{Error, Path};
    use crate::validate::meta::invalid_each;

    /// Renamed to [`invalid_each`].
    #[deprecated(note = "renamed to `invalid_each`")]
    pub fn told(wrong: Vec<String>, path: &Path<'_>, value: &str) -> Vec<Error> {
        invalid_each(wrong, path, value)
    }
}
