//! Injected panics, which test containment on any build.

use std::fmt::Display;
use std::sync::LazyLock;

use crate::containment::Unit;

/// A comma-separated list of `UNIT=TEXT`. Such a unit of work panics if its object's name contains the text.
const VARIABLE: &str = "PINTLE_INJECT_PANIC";

static FAILPOINTS: LazyLock<String> = LazyLock::new(|| std::env::var(VARIABLE).unwrap_or_default());

pub(crate) fn check(unit: Unit, object: &dyn Display) {
    if FAILPOINTS.is_empty() {
        return;
    }
    for (label, text) in FAILPOINTS.split(',').filter_map(|it| it.split_once('=')) {
        let is_hit = label == unit.label() && object.to_string().contains(text);
        assert!(!is_hit, "injected by {VARIABLE}");
    }
}
