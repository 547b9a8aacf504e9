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
