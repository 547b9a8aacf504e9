//! Schema errors of server-side apply with their field paths, formatted as in Kubernetes.

use std::fmt;

use crate::apply::element::PathElement;
use crate::status::tally::Tally;

const ERRORS_MAX: usize = 100;

/// Pairs of path and message. Paths are built while the recursion unwinds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::apply) struct Errors(Vec<(String, String)>);

impl Errors {
    /// Adds an error at the current path.
    pub(super) fn push(&mut self, text: impl Into<String>) {
        self.append(Self(vec![(String::new(), text.into())]));
    }

    /// Adds an error at a child of the current path.
    pub(super) fn push_at(&mut self, element: &PathElement, text: &str) {
        self.append(Self(vec![(element.to_string(), text.into())]));
    }

    pub(super) fn append(&mut self, other: Self) {
        let room = ERRORS_MAX - self.0.len();
        self.0.extend(other.0.into_iter().take(room));
    }

    /// Runs `check` on a child, and prepends `element` to the paths of the errors that it adds.
    pub(super) fn within<T>(
        &mut self,
        element: &impl fmt::Display,
        check: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let from = self.0.len();
        let result = check(self);
        if self.0.len() > from {
            // Each error repeats the element, which may be a long key.
            let (element, mut tally) = (element.to_string(), Tally::default());
            let errors = self.0[from..].iter();
            let kept = errors.take_while(|it| tally.admits_bytes(element.len() + it.0.len()));
            self.0.truncate(from + kept.count());
            for (path, _) in &mut self.0[from..] {
                path.insert_str(0, &element);
            }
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

#[test]
fn a_long_key_is_not_repeated_for_every_error() {
    let mut errors = Errors::default();
    errors.within(&"k".repeat(500_000), |errors| {
        (0..1000).for_each(|_| errors.push("wrong"))
    });
    assert_eq!(errors.0.len(), 3);
}
