//! The paths of the health endpoints, and the bootstrap state that they report. The checks are in `server::health`.

use std::sync::atomic::AtomicBool;

#[allow(deprecated, reason = "alias of a released name")]
pub use crate::deprecated::in_health::*;

/// Which of the bootstrap objects have been created.
#[derive(Debug, Default)]
pub struct Made {
    /// Whether the system namespaces exist.
    pub namespaces: AtomicBool,
    /// The roles, where there are such.
    pub roles: AtomicBool,
}

/// Whether a path is one of health, and which.
#[must_use]
pub fn named(path: &str) -> Option<(&'static str, &str)> {
    ["healthz", "livez", "readyz"].into_iter().find_map(|name| {
        let rest = path.strip_prefix('/')?.strip_prefix(name)?;
        match rest.strip_prefix('/') {
            Some(check) => Some((name, check)),
            None => rest.is_empty().then_some((name, "")),
        }
    })
}
