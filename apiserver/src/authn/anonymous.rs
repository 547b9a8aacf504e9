//! Anonymous authentication of requests without credentials (`--anonymous-auth`).

use super::{ANONYMOUS, UNAUTHENTICATED, User};

/// Admits requests without credentials (`--anonymous-auth`).
#[derive(Clone, Debug, Default)]
pub struct Anonymous {
    /// The paths that allow anonymous requests; empty means all.
    pub paths: Vec<String>,
}

impl Anonymous {
    /// Returns the anonymous user, if the path allows it.
    #[must_use]
    pub fn user(&self, path: &str) -> Option<User> {
        let is_open = self.paths.is_empty() || self.paths.iter().any(|open| open == path);
        is_open.then(|| User {
            name: ANONYMOUS.into(),
            groups: vec![UNAUTHENTICATED.into()],
            ..User::default()
        })
    }
}
