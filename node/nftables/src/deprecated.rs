//! Deprecated aliases of released names.

use std::time::Duration;

use crate::{Field, Rule};

pub(crate) mod in_root {
    /// The former name of [`InvalidPrefix`](crate::InvalidPrefix).
    #[deprecated(note = "renamed to `InvalidPrefix`")]
    pub use crate::InvalidPrefix as NoPrefix;
}

pub(crate) mod in_expression {
    /// The former name of [`LookupResult`](crate::expression::LookupResult).
    #[deprecated(note = "renamed to `LookupResult`")]
    pub use crate::expression::LookupResult as Found;
}

pub(crate) mod in_conntrack {
    /// The former name of [`delete`](crate::conntrack::delete).
    #[deprecated(note = "renamed to `delete`")]
    pub use crate::conntrack::delete as forget;
}

impl Rule {
    /// The former name of [`Self::update_set`].
    #[deprecated(note = "renamed to `update_set`")]
    #[must_use]
    pub fn remember(self, fields: &[Field], set: &str, timeout: Option<Duration>) -> Self {
        self.update_set(fields, set, timeout)
    }

    /// The former name of [`Self::return_`].
    #[deprecated(note = "renamed to `return_`")]
    #[must_use]
    pub fn leave(self) -> Self {
        self.return_()
    }
}
