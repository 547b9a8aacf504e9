//! Label selectors and field selectors.

mod fields;
mod labels;
mod parser;
mod selectable;
mod syntax;

pub use fields::{FieldSelector, requirements};
pub use labels::{LabelSelector, Operator, Requirement};
pub use selectable::Selectable;
pub(crate) use syntax::label_key;
pub use syntax::label_value;

/// A selector that cannot be read, with Kubernetes' messages; the API responds with 400.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SelectorError(String);

#[cfg(test)]
mod tests;
