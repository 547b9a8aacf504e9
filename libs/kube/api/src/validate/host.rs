//! What validation needs from the API server, for the few rules that depend on more than the object.

use crate::status::field::{Error, Path};

/// The API server, as validation sees it. Each default turns off the rule that needs it; `()` has only the defaults.
pub trait Host {
    /// Returns the current time in seconds since the Unix epoch.
    fn now(&self) -> Option<i64> {
        None
    }

    /// Compiles the CEL expression of a device selector, and returns the error if it is invalid or too costly.
    fn check_device_selector(&self, _expression: &str, _path: &Path<'_>) -> Option<Error> {
        None
    }
}

impl Host for () {}
