//! Wall-clock time since the Unix epoch.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Unix time; 0 before the epoch.
#[must_use]
pub(crate) fn unix() -> Duration {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.unwrap_or_default()
}

/// Unix time in nanoseconds, saturating in the year 2262.
#[must_use]
pub(crate) fn unix_nanos() -> i64 {
    i64::try_from(unix().as_nanos()).unwrap_or(i64::MAX)
}
