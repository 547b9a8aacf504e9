//! Defaults of device requests.

use super::{Fields, Rule, set, text};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("api.resource.v1.DeviceSubRequest", count),
    ("api.resource.v1.ExactDeviceRequest", count),
];

fn count(fields: &mut Fields) {
    if matches!(text(fields, "allocationMode"), "" | "ExactCount") {
        set(fields, "count", || 1.into());
    }
}
