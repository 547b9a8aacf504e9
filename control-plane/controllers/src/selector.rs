//! Label selectors: matches a `LabelSelector` against an object's labels.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;

use crate::object::Object;

/// A parsed label selector.
#[derive(Clone, Debug)]
pub(crate) struct Selector(pub(crate) api::selector::LabelSelector);

impl Selector {
    /// `None` and a malformed selector select nothing; `{}` selects everything.
    pub(crate) fn new(selector: Option<&LabelSelector>) -> Self {
        let object = serde_json::to_value(selector).unwrap_or_default();
        let parsed = api::selector::LabelSelector::from_object(&object);
        Self(parsed.unwrap_or_else(|_| api::selector::LabelSelector::nothing()))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn matches<K: Object>(&self, object: &K) -> bool {
        self.matches_labels(Some(object.metadata().labels))
    }

    pub(crate) fn matches_labels(&self, labels: Option<&BTreeMap<String, String>>) -> bool {
        let find = |key: &str| labels.and_then(|labels| reconcile::labels::get(labels, key));
        self.0.matches(|key| find(key).map(String::as_str))
    }
}

impl std::fmt::Display for Selector {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(out)
    }
}
