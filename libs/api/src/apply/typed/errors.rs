//! Schema errors of server-side apply with their field paths, formatted as in Kubernetes.

use std::fmt;

use crate::apply::element::PathElement;

/// Pairs of path and message. Paths are built while the recursion unwinds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::apply) struct Errors(Vec<(String, String)>);

impl Errors {
    /// Adds an error at the current path.
    pub(super) fn push(&mut self, text: impl Into<String>) {
        self.0.push((String::new(), text.into()));
    }

    /// Adds an error at a child of the current path.
    pub(super) fn push_at(&mut self, element: &PathElement, text: &str) {
        self.0.push((element.to_string(), text.into()));
    }

    pub(super) fn append(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// Runs `check` on a child, and prepends `element` to the paths of the errors that it adds.
    pub(super) fn within<T>(
        &mut self,
        element: &impl fmt::Display,
        check: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let from = self.0.len();
        let result = check(self);
        for (path, _) in &mut self.0[from..] {
            path.insert_str(0, &element.to_string());
        }
        result
    }

    /// The result, if there are no errors.
    pub(super) fn or<T>(self, result: T) -> Result<T, Self> {
        if self.0.is_empty() {
            Ok(result)
        } else {
            Err(self)
        }
    }
}

impl std::error::Error for Errors {}

impl fmt::Display for Errors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let show = |(path, text): &(String, String)| match path.as_str() {
            "" => text.clone(),
            path => format!("{path}: {text}"),
        };
        match self.0.as_slice() {
            [one] => f.write_str(&show(one)),
            many => {
                f.write_str("errors:")?;
                many.iter()
                    .try_for_each(|error| write!(f, "\n  {}", show(error)))
            }
        }
    }
}
