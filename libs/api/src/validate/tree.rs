//! Accessors for the fields of unstructured objects under validation.

pub use crate::unstructured::{at, at_mut, int, is_set, is_true, items, map, text};
