//! Parsed node selectors and node affinity terms, of pods and of PersistentVolumes.

use api::selector::{Operator, Requirement};
use k8s_openapi::api::core::v1::{
    NodeAffinity as ApiNodeAffinity, NodeSelector, NodeSelectorRequirement, NodeSelectorTerm,
};
use reconcile::labels;

use super::{Labels, Node};

/// A `NodeSelectorTerm`: requirements that must all hold.
#[derive(Clone, Debug)]
pub struct Term {
    labels: Vec<Requirement>,
    /// The `matchFields` requirements on the node's name.
    names: Vec<Requirement>,
    /// The term is invalid, and matches no node.
    is_invalid: bool,
}

impl Term {
    /// Parses a term; `None` for an empty one, which matches no node.
    fn read(term: &NodeSelectorTerm) -> Option<Self> {
        let labels = term.match_expressions.as_deref().unwrap_or_default();
        let names = term.match_fields.as_deref().unwrap_or_default();
        if labels.is_empty() && names.is_empty() {
            return None;
        }
        let read = |all: &[NodeSelectorRequirement]| all.iter().map(requirement).collect();
        let (read_labels, read_names): (Option<Vec<_>>, Option<Vec<_>>) =
            (read(labels), read(names));
        let is_name = |it: &Requirement| {
            let is_known = matches!(it.operator, Operator::In | Operator::NotIn);
            is_known && it.values.len() == 1 && &*it.key == "metadata.name"
        };
        let is_invalid = read_labels.is_none()
            || read_names
                .as_ref()
                .is_none_or(|names| !names.iter().all(is_name));
        Some(Self {
            labels: read_labels.unwrap_or_default(),
            names: read_names.unwrap_or_default(),
            is_invalid,
        })
    }

    /// Whether a node matches.
    #[must_use]
    pub fn matches(&self, name: &str, labels: &Labels) -> bool {
        let label = |it: &Requirement| it.matches(labels::get(labels, &it.key).map(String::as_str));
        !self.is_invalid
            && self.labels.iter().all(label)
            && self.names.iter().all(|it| it.matches(Some(name)))
    }

    /// The node names that can match, if the term restricts them: one, or none if its requirements conflict.
    fn named(&self) -> Option<Vec<&str>> {
        let wanted = self.names.iter().filter(|it| it.operator == Operator::In);
        let mut names: Vec<&str> = wanted
            .flat_map(|it| &it.values)
            .map(|name| &**name)
            .collect();
        if names.is_empty() {
            return None;
        }
        names.dedup();
        if names.len() > 1 {
            names.clear();
        }
        Some(names)
    }
}

fn requirement(written: &NodeSelectorRequirement) -> Option<Requirement> {
    let values: Vec<Box<str>> = written
        .values
        .iter()
        .flatten()
        .map(|it| it.as_str().into())
        .collect();
    let (operator, is_valid) = match written.operator.as_str() {
        "In" => (Operator::In, !values.is_empty()),
        "NotIn" => (Operator::NotIn, !values.is_empty()),
        "Exists" => (Operator::Exists, values.is_empty()),
        "DoesNotExist" => (Operator::DoesNotExist, values.is_empty()),
        "Gt" => (Operator::GreaterThan, values.len() == 1),
        "Lt" => (Operator::LessThan, values.len() == 1),
        _ => return None,
    };
    is_valid.then(|| Requirement {
        key: written.key.as_str().into(),
        operator,
        values,
    })
}

/// Terms of which one has to match.
#[derive(Clone, Debug, Default)]
pub struct Terms(Vec<Term>);

impl Terms {
    /// Parses the terms of a `NodeSelector`.
    #[must_use]
    pub fn read(selector: &NodeSelector) -> Self {
        Self(
            selector
                .node_selector_terms
                .iter()
                .filter_map(Term::read)
                .collect(),
        )
    }

    /// Whether a node with this name and these labels matches.
    #[must_use]
    pub fn matches(&self, name: &str, labels: &Labels) -> bool {
        self.0.iter().any(|term| term.matches(name, labels))
    }
}

/// A pod's `nodeSelector` and node affinity.
#[derive(Clone, Debug, Default)]
pub struct NodeAffinity {
    /// Labels that the node has to have: `nodeSelector`.
    pub selector: Labels,
    /// The required terms, if any.
    pub required: Option<Terms>,
    /// The preferred terms, with their weights.
    pub preferred: Vec<(Term, i64)>,
}

impl NodeAffinity {
    /// Parses a pod's `nodeSelector` and node affinity.
    #[must_use]
    pub fn read(selector: Option<&Labels>, affinity: Option<&ApiNodeAffinity>) -> Self {
        let required = affinity.and_then(|affinity| {
            affinity
                .required_during_scheduling_ignored_during_execution
                .as_ref()
        });
        let preferred = affinity.and_then(|affinity| {
            affinity
                .preferred_during_scheduling_ignored_during_execution
                .as_ref()
        });
        let preferred = preferred
            .into_iter()
            .flatten()
            .filter(|term| term.weight != 0);
        Self {
            selector: selector.cloned().unwrap_or_default(),
            required: required.map(Terms::read),
            preferred: preferred
                .filter_map(|term| Some((Term::read(&term.preference)?, i64::from(term.weight))))
                .collect(),
        }
    }

    /// Whether every node matches.
    #[must_use]
    pub(crate) fn matches_all(&self) -> bool {
        self.selector.is_empty() && self.required.is_none()
    }

    /// Whether a node matches.
    #[must_use]
    pub fn matches(&self, node: &Node) -> bool {
        let mut selector = self.selector.iter();
        selector.all(|(key, value)| labels::get(&node.labels, key) == Some(value))
            && self.matches_terms(node)
    }

    /// Whether a node matches the required terms, whatever the `nodeSelector` says.
    #[must_use]
    pub(crate) fn matches_terms(&self, node: &Node) -> bool {
        let terms = self.required.as_ref();
        terms.is_none_or(|terms| terms.matches(&node.name, &node.labels))
    }

    /// The names of the only nodes that can match, if each term names nodes. Empty if the terms are contradictory.
    #[must_use]
    pub fn named(&self) -> Option<Vec<&str>> {
        let terms = &self.required.as_ref()?.0;
        if terms.is_empty() {
            return None;
        }
        let names: Option<Vec<Vec<&str>>> = terms.iter().map(Term::named).collect();
        Some(names?.concat())
    }
}
