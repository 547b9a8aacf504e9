//! Event conversion between the core group and `events.k8s.io`, which differ only in field names.

use serde_json::Value;

use super::rename;

/// Each renamed field, in the core group and in `events.k8s.io`.
const NAMES: [(&str, &str); 7] = [
    ("involvedObject", "regarding"),
    ("message", "note"),
    ("source", "deprecatedSource"),
    ("firstTimestamp", "deprecatedFirstTimestamp"),
    ("lastTimestamp", "deprecatedLastTimestamp"),
    ("count", "deprecatedCount"),
    ("reportingComponent", "reportingController"),
];

/// Converts an Event to the core group.
pub(super) fn to_core(event: &mut Value) {
    for (core, other) in NAMES {
        rename(event, other, core);
    }
}

/// Converts a core event to `events.k8s.io`.
pub(super) fn to_events(event: &mut Value) {
    for (core, other) in NAMES {
        rename(event, core, other);
    }
}
