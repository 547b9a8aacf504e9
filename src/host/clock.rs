//! The wall clock of a machine that may have no battery for it: whether it has been set, and when it is set back.

use std::time::{Duration, Instant, SystemTime};

use jiff::Timestamp;

/// The start of 2025: a clock before that has not been set.
const EARLIEST: i64 = 1_735_689_600;
/// Certificates are backdated by this much, so a smaller step back leaves them valid.
const TOLERANCE: Duration = Duration::from_secs(5 * 60);
const POLL_INTERVAL: Duration = Duration::from_secs(3);

/// The clock reads a time before any release.
#[derive(Debug, thiserror::Error)]
#[error(
    "the clock reads {}, and Pintle waits until it is set: set the time, for example with `timedatectl set-ntp true`",
    .0.strftime("%F %T UTC")
)]
pub(crate) struct NotSet(Timestamp);

/// Checks that the clock has been set.
pub(crate) fn check() -> Result<(), NotSet> {
    let now = Timestamp::now();
    if now.as_second() < EARLIEST {
        return Err(NotSet(now));
    }
    Ok(())
}

/// Completes when the clock has been set back. The certificates and tokens that a process has issued or obtained are
/// then not valid yet, and their renewal is far away, so it has to restart.
pub(crate) async fn set_back() {
    loop {
        let wall = SystemTime::now();
        let monotonic = Instant::now();
        tokio::time::sleep(POLL_INTERVAL).await;
        let lost = (wall + monotonic.elapsed()).duration_since(SystemTime::now());
        if let Some(lost) = lost.ok().filter(|lost| *lost > TOLERANCE) {
            let seconds = lost.as_secs();
            return tracing::warn!(seconds, "the clock was set back, restarting");
        }
    }
}
