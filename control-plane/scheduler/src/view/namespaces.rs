//! Namespace labels, for the `namespaceSelector` of pod affinity terms.

use std::collections::HashMap;

use api::selector::LabelSelector;

use crate::view::{Labels, selects};

/// The labels of each namespace, by name.
#[derive(Debug, Default)]
pub struct Namespaces(HashMap<String, Labels>);

impl Namespaces {
    /// Adds or updates a namespace.
    pub fn set(&mut self, name: String, labels: Labels) {
        self.0.insert(name, labels);
    }

    /// Removes a namespace's labels.
    pub fn remove(&mut self, name: &str) {
        self.0.remove(name);
    }

    /// Whether a namespace matches a selector. An unknown one has no labels.
    #[must_use]
    pub(crate) fn is_selected(&self, name: &str, selector: &LabelSelector) -> bool {
        match self.0.get(name) {
            Some(labels) => selects(selector, labels),
            None => selects(selector, &Labels::new()),
        }
    }
}
