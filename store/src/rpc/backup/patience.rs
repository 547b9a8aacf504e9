//! Limits how long a backup waits for its client. The member's own work never counts against the client.

#[cfg(test)]
mod tests;

use std::time::Duration;

/// The longest single wait.
const STALL_MAX: Duration = Duration::from_secs(600);
/// The sum of the waits while the view holds space.
const HOLDING_MAX: Duration = Duration::from_secs(6 * 3600);
/// The sum of the waits while the member needs that space.
const DISK_FULL_MAX: Duration = Duration::from_secs(30);

/// What waiting costs the member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pressure {
    /// The view reads only what the member keeps anyway.
    None,
    /// A checkpoint may have freed some of it.
    HoldsSpace,
    /// Besides, the member refuses writes for lack of space.
    DiskFull,
}

/// Why a client is no longer waited for.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum TooSlow {
    #[error("the client has stopped reading the snapshot for {STALL_MAX:?}")]
    Stalled,
    #[error(
        "the snapshot has held disk space for a slow client for {HOLDING_MAX:?}; save it closer to the member"
    )]
    HeldSpace,
    #[error(
        "the member's disk is full, and the snapshot held space for a slow client; take it again"
    )]
    DiskFull,
}

/// The time that one backup has waited.
#[derive(Debug, Default)]
pub(super) struct Patience {
    stalled: Duration,
    holding: Duration,
    disk_full: Duration,
}

impl Patience {
    /// Counts a wait, and fails if it exceeds a limit.
    pub(super) fn waited(&mut self, time: Duration, pressure: Pressure) -> Result<(), TooSlow> {
        self.stalled += time;
        if pressure != Pressure::None {
            self.holding += time;
        }
        if pressure == Pressure::DiskFull {
            self.disk_full += time;
        }
        if self.disk_full > DISK_FULL_MAX {
            Err(TooSlow::DiskFull)
        } else if self.holding > HOLDING_MAX {
            Err(TooSlow::HeldSpace)
        } else if self.stalled > STALL_MAX {
            Err(TooSlow::Stalled)
        } else {
            Ok(())
        }
    }

    /// Records that the client has read a batch.
    pub(super) fn progressed(&mut self) {
        self.stalled = Duration::ZERO;
    }
}
