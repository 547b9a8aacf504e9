//! Lease expiry deadlines, tracked by the leader.
//!
//! Time is in milliseconds since an arbitrary point in this process, passed in by the caller.
//!
//! Deadlines survive a restart or leader change without a write per renewal. A lease that is renewed in time is never
//! written, since it would get its full TTL anyway. When half of its TTL has passed without a renewal, its remaining
//! seconds are checkpointed; again when half of that has passed, and so on. After a restart it therefore lives at most
//! twice as long as it should. When such a lease is renewed, the checkpoint is cleared through the log before the
//! renewal is acknowledged: a lease must never expire early.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};

use super::Table;
use crate::command::{LeaseExpire, LeaseLeft};

/// A lease with no more time left than this gets no further checkpoint.
const CHECKPOINT_MIN_MS: u64 = 2_000;

/// Identifies one grant of a lease, since its ID may be reused later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LeaseRef {
    /// The lease ID.
    pub id: i64,
    /// See [`super::Lease::granted`].
    pub granted: u64,
}

impl LeaseRef {
    /// Builds the command with which the leader of `term` expires the lease.
    pub(crate) fn expire(self, term: u64) -> LeaseExpire {
        let Self { id, granted } = self;
        LeaseExpire { term, id, granted }
    }

    /// Builds a checkpoint of the remaining TTL; 0 resets it to the full TTL.
    pub fn left(self, seconds: i64) -> LeaseLeft {
        let Self { id, granted } = self;
        LeaseLeft {
            id,
            granted,
            seconds,
        }
    }
}

/// A proposal that is due for a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DueProposal {
    /// The lease has expired.
    Expire(LeaseRef),
    /// The remaining TTL, in seconds, must be checkpointed.
    Checkpoint(LeaseRef, i64),
}

/// Identifies a lease checkpoint, which a renewal must clear.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckpointRef {
    /// The lease.
    pub lease: LeaseRef,
    /// Number of checkpoints of the lease.
    pub number: u64,
}

#[derive(Clone, Copy, Debug)]
struct Deadline {
    granted: u64,
    ttl: i64,
    expires_at: u64,
    /// When it is next due, for a checkpoint or for expiry.
    due_at: u64,
    /// Whether a checkpoint has been proposed or committed.
    is_checkpointed: bool,
    /// Checkpoints since it was granted or taken over.
    checkpoints: u64,
    /// Whether its expiry has been proposed.
    is_expiring: bool,
}

impl Deadline {
    fn lease_ref(&self, id: i64) -> LeaseRef {
        LeaseRef {
            id,
            granted: self.granted,
        }
    }
}

/// The result of a renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Renewal {
    /// Renewed with this TTL in seconds.
    Renewed(i64),
    /// This checkpoint must first be cleared through the log.
    TakeBack(CheckpointRef),
    /// The lease has expired; the caller must wait for its revocation.
    Ending,
    /// There is no such lease.
    Unknown,
}

/// The leader's expiry and checkpoint deadlines of all leases.
#[derive(Debug, Default)]
pub struct Deadlines {
    leases: HashMap<i64, Deadline>,
    /// A heap of due times. Entries that no longer match `leases` are skipped.
    due_queue: BinaryHeap<Reverse<(u64, i64)>>,
}

impl Deadlines {
    /// Tracks a lease that was granted, or taken over with `left` seconds remaining.
    pub fn insert(&mut self, lease: LeaseRef, ttl: i64, left: i64, now: u64) {
        let is_checkpointed = left < ttl;
        self.set(lease, ttl, left, is_checkpointed, now);
    }

    /// Restarts all deadlines from the remaining TTLs in the table.
    pub fn take_over(&mut self, table: &Table, now: u64) {
        for (id, lease) in table.iter() {
            let lease_ref = LeaseRef {
                id,
                granted: lease.granted,
            };
            self.insert(lease_ref, lease.ttl, lease.seconds_left(), now);
        }
    }

    /// Stops tracking a revoked lease.
    pub fn remove(&mut self, id: i64) {
        self.leases.remove(&id);
    }

    /// Whether the lease has expired, so that it cannot be renewed.
    #[cfg(test)]
    pub(crate) fn is_expiring(&self, lease: LeaseRef) -> bool {
        let found = self.leases.get(&lease.id);
        found.is_some_and(|d| d.granted == lease.granted && d.is_expiring)
    }

    /// Resets a lease to its full TTL. `cleared` is a checkpoint that has already been cleared through the log; a
    /// later one must be cleared too.
    pub fn renew(&mut self, id: i64, cleared: Option<CheckpointRef>, now: u64) -> Renewal {
        let Some(deadline) = self.leases.get(&id) else {
            return Renewal::Unknown;
        };
        let (ttl, checkpoints) = (deadline.ttl, deadline.checkpoints);
        let lease = deadline.lease_ref(id);
        let last = CheckpointRef {
            lease,
            number: checkpoints,
        };
        if deadline.is_expiring || deadline.expires_at <= now {
            return Renewal::Ending;
        }
        if deadline.is_checkpointed && cleared != Some(last) {
            return Renewal::TakeBack(last);
        }
        self.set(lease, ttl, ttl, false, now);
        if let Some(deadline) = self.leases.get_mut(&id) {
            // A renewal that is clearing one checkpoint must not mistake a later one for it.
            deadline.checkpoints = checkpoints;
        }
        Renewal::Renewed(ttl)
    }

    /// Moves the deadline of a lease that has not expired to a full TTL from now, ahead of [`Deadlines::renew`]. This
    /// promises nothing, so its checkpoint stays.
    pub(super) fn extend(&mut self, id: i64, now: u64) {
        let alive = |deadline: &&mut Deadline| !deadline.is_expiring && deadline.expires_at > now;
        if let Some(deadline) = self.leases.get_mut(&id).filter(alive) {
            deadline.expires_at = deadline.expires_at.max(after(now, deadline.ttl));
        }
    }

    /// Whole seconds a lease has left, rounded as etcd does (downwards), never below 0.
    pub(crate) fn seconds_left(&self, id: i64, now: u64) -> Option<i64> {
        let deadline = self.leases.get(&id)?;
        Some((deadline.expires_at.saturating_sub(now) / 1000) as i64)
    }

    /// Lease IDs in order of expiry.
    pub(crate) fn by_expiry(&self) -> Vec<i64> {
        let mut all: Vec<(u64, i64)> = self
            .leases
            .iter()
            .map(|(id, d)| (d.expires_at, *id))
            .collect();
        all.sort_unstable();
        all.into_iter().map(|(_, id)| id).collect()
    }

    /// Returns up to `max` proposals that are due.
    pub fn due(&mut self, now: u64, max: usize) -> Vec<DueProposal> {
        let mut due = Vec::new();
        while due.len() < max {
            match self.due_queue.peek() {
                Some(Reverse((at, _))) if *at <= now => {}
                _ => break,
            }
            let Some(Reverse((at, id))) = self.due_queue.pop() else {
                break;
            };
            let Some(deadline) = self.leases.get_mut(&id) else {
                continue;
            };
            if deadline.due_at != at || deadline.is_expiring {
                continue;
            }
            if deadline.expires_at <= now {
                deadline.is_expiring = true;
                due.push(DueProposal::Expire(deadline.lease_ref(id)));
                continue;
            }
            let left = deadline.expires_at - now;
            deadline.is_checkpointed = true;
            deadline.checkpoints += 1;
            deadline.due_at = next_due(now, deadline.expires_at);
            self.due_queue.push(Reverse((deadline.due_at, id)));
            // Rounded up: a checkpoint must not make the lease shorter.
            due.push(DueProposal::Checkpoint(
                deadline.lease_ref(id),
                left.div_ceil(1000) as i64,
            ));
        }
        due
    }

    /// Makes an expiry due again after its proposal failed.
    pub fn retry(&mut self, lease: LeaseRef, now: u64) {
        let found = self.leases.get_mut(&lease.id);
        if let Some(deadline) = found.filter(|d| d.granted == lease.granted && d.is_expiring) {
            deadline.is_expiring = false;
            deadline.due_at = now;
            self.due_queue.push(Reverse((now, lease.id)));
        }
    }

    #[cfg(test)]
    pub(super) fn due_queue_len(&self) -> usize {
        self.due_queue.len()
    }

    fn set(&mut self, lease: LeaseRef, ttl: i64, left: i64, is_checkpointed: bool, now: u64) {
        let expires_at = after(now, left);
        let due_at = next_due(now, expires_at);
        self.leases.insert(
            lease.id,
            Deadline {
                granted: lease.granted,
                ttl,
                expires_at,
                due_at,
                is_checkpointed,
                checkpoints: 0,
                is_expiring: false,
            },
        );
        self.due_queue.push(Reverse((due_at, lease.id)));
        // Renewals leave stale heap entries, which would otherwise accumulate until their due times.
        if self.due_queue.len() > 64 + 4 * self.leases.len() {
            self.due_queue = self
                .leases
                .iter()
                .map(|(id, d)| Reverse((d.due_at, *id)))
                .collect();
        }
    }
}

fn after(now: u64, seconds: i64) -> u64 {
    now.saturating_add((seconds.max(0) as u64).saturating_mul(1000))
}

fn next_due(now: u64, expires_at: u64) -> u64 {
    let left = expires_at.saturating_sub(now);
    if left <= CHECKPOINT_MIN_MS {
        expires_at
    } else {
        now + left / 2
    }
}
