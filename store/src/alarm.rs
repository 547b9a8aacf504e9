//! Storage quota and the NOSPACE alarm: admits writes against the quota, raises the alarm when the store is nearly
//! full, and clears it once space is free again (docs/adr/0005).
//!
//! ```text
//! 0 ───────────────── live ──────────────────┬──────────┬─ quota
//!       admitted; in-flight writes count too │ 10 % free│ 1 % free: a rejection raises the alarm
//!                                            └──────────┴ at 10 % the alarm is cleared
//! ```

use std::sync::atomic::{AtomicU64, Ordering};

use proto::etcdserverpb::alarm_request::AlarmAction;
use proto::etcdserverpb::{AlarmRequest, AlarmType};
use tokio::sync::Notify;

use crate::cluster::Members;
use crate::command::{Alarm, Command};
use crate::propose::Proposer;
use crate::state::{Alarms, Shared};

/// The store is full when at most the quota divided by this is free.
const FULL_DIVISOR: u64 = 100;
/// It is also full with at most this many bytes free, about the size of an empty etcd database, so a tiny quota is full
/// at its first rejection.
const FULL_BYTES: u64 = 16 * 1024;
/// The alarm is cleared when at least the quota divided by this is free.
const FREE_DIVISOR: u64 = 10;
/// How often the alarms are checked.
const INTERVAL: std::time::Duration = std::time::Duration::from_secs(1);

/// A member's quota accounting. Every write checks it, so it takes no lock.
pub struct Space {
    /// `u64::MAX` if the quota is disabled.
    quota: u64,
    /// The data size, as last reported by the apply loop.
    live: AtomicU64,
    /// Bytes that in-flight commands may add. A command counts here until its outcome is known, so it is briefly
    /// counted twice, but never missed.
    in_flight: AtomicU64,
    /// Notified when a full store rejects a write.
    full: Notify,
}

/// A command's reservation, released when dropped.
#[derive(Debug)]
pub struct Reserved<'a> {
    space: &'a Space,
    bytes: u64,
}

/// The write would exceed the quota.
#[derive(Debug, PartialEq, Eq)]
pub struct NoSpace;

impl Space {
    /// `quota` is `--quota-backend-bytes`, with the default in place of 0; `None` disables it.
    pub fn new(quota: Option<u64>, live: u64) -> Self {
        Self {
            quota: quota.unwrap_or(u64::MAX),
            live: AtomicU64::new(live),
            in_flight: AtomicU64::new(0),
            full: Notify::new(),
        }
    }

    /// Sets the current data size. Called before any command's result is delivered.
    pub(crate) fn set_live(&self, bytes: u64) {
        self.live.store(bytes, Ordering::Release);
    }

    /// Reserves `bytes` if they fit beside the data and all writes in flight. Only a full store raises the alarm: a
    /// single oversized request fails alone.
    ///
    /// # Errors
    /// The write would exceed the quota.
    pub fn reserve(&self, bytes: u64) -> Result<Reserved<'_>, NoSpace> {
        // The order matters: bytes that have left `in_flight` are already in `live`.
        let others = self.in_flight.fetch_add(bytes, Ordering::AcqRel);
        let reserved = Reserved { space: self, bytes };
        let live = self.live.load(Ordering::Acquire);
        if bytes == 0 || live.saturating_add(others).saturating_add(bytes) < self.quota {
            return Ok(reserved);
        }
        if self.is_full() {
            self.full.notify_one();
        }
        Err(NoSpace)
    }

    fn free(&self) -> u64 {
        self.quota.saturating_sub(self.live.load(Ordering::Acquire))
    }

    fn is_full(&self) -> bool {
        self.free() <= (self.quota / FULL_DIVISOR).max(FULL_BYTES)
    }

    fn has_free_space(&self) -> bool {
        self.free() >= (self.quota / FREE_DIVISOR).max(2 * FULL_BYTES)
    }

    /// Returns the action that this member's alarm needs. An alarm raised by an operator is never changed.
    fn due(&self, alarms: &Alarms, member: u64) -> Option<AlarmAction> {
        match alarms.no_space(member) {
            Some(true) if self.has_free_space() => Some(AlarmAction::Deactivate),
            None if self.is_full() => Some(AlarmAction::Activate),
            _ => None,
        }
    }

    /// A former member whose quota alarm is to be cleared, since it cannot do that itself.
    fn abandoned(&self, alarms: &Alarms, members: &Members) -> Option<u64> {
        let mut raisers = alarms.iter().map(|(alarm, _)| alarm.member_id);
        let is_abandoned =
            |id: &u64| alarms.no_space(*id) == Some(true) && members.get(*id).is_none();
        raisers.find(is_abandoned).filter(|_| self.has_free_space())
    }

    /// Raises and clears this member's alarm, and clears those of former members. Never ends by itself.
    pub async fn run(&self, member: u64, state: Shared, proposer: Proposer) {
        loop {
            // An alarm also appears without a rejection here: by the WAL's replay, or with a Raft snapshot.
            let has_rejected = if state.read().alarms.no_space(member) == Some(true) {
                tokio::time::sleep(INTERVAL).await;
                false
            } else {
                let rejection = tokio::time::timeout(INTERVAL, self.full.notified());
                rejection.await.is_ok()
            };
            let due = {
                let state = state.read();
                // Space may have been freed since the notification.
                let own = self.due(&state.alarms, member);
                let own = own.filter(|it| has_rejected || *it == AlarmAction::Deactivate);
                let other = self.abandoned(&state.alarms, &state.members);
                let other = other.map(|id| (AlarmAction::Deactivate, id));
                own.map(|action| (action, member)).or(other)
            };
            let Some((action, member_id)) = due else {
                continue;
            };
            let request = AlarmRequest {
                action: action as i32,
                member_id,
                alarm: AlarmType::Nospace as i32,
            };
            let command = Command::Alarm(Alarm {
                request,
                automatic: true,
            });
            match proposer.propose(&command).await {
                Ok(_) => tracing::warn!(?action, "NOSPACE alarm updated by the quota check"),
                Err(error) => tracing::warn!(%error, ?action, "failed to update NOSPACE alarm"),
            }
        }
    }
}

impl std::fmt::Debug for Space {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Space")
            .field("quota", &self.quota)
            .field("live", &self.live)
            .field("in_flight", &self.in_flight)
            .finish_non_exhaustive()
    }
}

impl Drop for Reserved<'_> {
    fn drop(&mut self) {
        self.space.in_flight.fetch_sub(self.bytes, Ordering::AcqRel);
    }
}

#[cfg(test)]
mod tests;
