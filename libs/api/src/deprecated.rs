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

    /// Renamed to [`crate::validate::meta::has_invalid_label_value`].
    #[deprecated(note = "renamed to `has_invalid_label_value`")]
    #[must_use]
    pub fn has_odd_value(selector: &serde_json::Value) -> bool {
        crate::validate::meta::has_invalid_label_value(selector)
    }

    /// Renamed to [`crate::validate::meta::lenient_selector`].
    #[deprecated(note = "renamed to `lenient_selector`")]
    #[must_use]
    pub fn selector_of_any(selector: &serde_json::Value, path: &Path<'_>) -> Vec<Error> {
        crate::validate::meta::lenient_selector(selector, path)
    }

    /// Renamed to [`invalid_each`].
    #[deprecated(note = "renamed to `invalid_each`")]
    pub fn told(problems: Vec<String>, path: &Path<'_>, value: &str) -> Vec<Error> {
        invalid_each(problems, path, value)
    }
}

pub(crate) mod in_prepare {
    /// Renamed to [`crate::validate::pod::prepare::drop_disabled_fields`].
    #[deprecated(note = "renamed to `drop_disabled_fields`")]
    pub fn close(object: &mut serde_json::Value, old: &serde_json::Value) {
        crate::validate::pod::prepare::drop_disabled_fields(object, old);
    }
}

pub(crate) mod in_versions {
    /// Renamed to [`crate::versions::storage_version`].
    #[deprecated(note = "renamed to `storage_version`")]
    #[must_use]
    pub fn kept_as(api_version: &str, kind: &str) -> Option<&'static str> {
        crate::versions::storage_version(api_version, kind)
    }

    /// Renamed to [`crate::versions::to_storage_version`].
    #[deprecated(note = "renamed to `to_storage_version`")]
    pub fn to_kept(object: &mut serde_json::Value) -> Result<(), crate::wire::DecodeError> {
        crate::versions::to_storage_version(object)
    }
}

pub(crate) mod in_wire {
    /// Renamed to [`crate::wire::MAX_NESTING`].
    #[deprecated(note = "renamed to `MAX_NESTING`")]
    pub const MOST_NESTING: usize = crate::wire::MAX_NESTING;
}
