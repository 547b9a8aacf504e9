//! Namespace labels, for the `namespaceSelector` of pod affinity terms.

use std::collections::HashMap;

use api::selector::LabelSelector;

use crate::view::{Labels, selects};

/// See the module.
#[derive(Debug, Default)]
pub struct Namespaces(HashMap<String, Labels>);

impl Namespaces {
    /// One is there, with these labels.
    pub fn set(&mut self, name: String, labels: Labels) {
        self.0.insert(name, labels);
    }

    /// One is gone.
    pub fn remove(&mut self, name: &str) {
        self.0.remove(name);
    }

    /// Whether one is selected; one that is not known has no labels.
    #[must_use]
    pub fn is_selected(&self, name: &str, selector: &LabelSelector) -> bool {
        match self.0.get(name) {
            Some(labels) => selects(selector, labels),
            None => selects(selector, &Labels::new()),
        }
    }
}
