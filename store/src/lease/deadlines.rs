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
pub struct Which {
    /// The lease ID.
    pub id: i64,
    /// See [`super::Lease::granted`].
    pub granted: u64,
}

impl Which {
    /// Builds the command with which the leader of `term` expires the lease.
    pub fn expire(self, term: u64) -> LeaseExpire {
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
pub enum Due {
    /// The lease has expired.
    Expire(Which),
    /// The remaining TTL, in seconds, must be checkpointed.
    Checkpoint(Which, i64),
}

/// Identifies a lease checkpoint, which a renewal must clear.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Noted {
    /// The lease.
    pub lease: Which,
    /// Number of checkpoints of the lease.
    pub number: u64,
}

#[derive(Clone, Copy, Debug)]
struct Deadline {
    granted: u64,
    ttl: i64,
    ends: u64,
    /// When it is next due, for a checkpoint or for expiry.
    look: u64,
    /// Whether a checkpoint has been proposed or committed.
    is_checkpointed: bool,
    /// Checkpoints since it was granted or taken over.
    checkpoints: u64,
    /// Whether its expiry has been proposed.
    is_ending: bool,
}

impl Deadline {
    fn which(&self, id: i64) -> Which {
        Which {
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
    TakeBack(Noted),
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
    looks: BinaryHeap<Reverse<(u64, i64)>>,
}

impl Deadlines {
    /// Tracks a lease that was granted, or taken over with `left` seconds remaining.
    pub fn insert(&mut self, lease: Which, ttl: i64, left: i64, now: u64) {
        let is_checkpointed = left < ttl;
        self.set(lease, ttl, left, is_checkpointed, now);
    }

    /// Restarts all deadlines from the remaining TTLs in the table.
    pub fn take_over(&mut self, table: &Table, now: u64) {
        for (id, lease) in table.iter() {
            let which = Which {
                id,
                granted: lease.granted,
            };
            self.insert(which, lease.ttl, lease.seconds_left(), now);
        }
    }

    /// Stops tracking a revoked lease.
    pub fn remove(&mut self, id: i64) {
        self.leases.remove(&id);
    }

    /// Whether the lease has expired, so that it cannot be renewed.
    pub fn is_ending(&self, lease: Which) -> bool {
        let found = self.leases.get(&lease.id);
        found.is_some_and(|d| d.granted == lease.granted && d.is_ending)
    }

    /// Resets a lease to its full TTL. `taken_back` is a checkpoint that has already been cleared through the log; a
    /// later one must be cleared too.
    pub fn renew(&mut self, id: i64, taken_back: Option<Noted>, now: u64) -> Renewal {
        let Some(deadline) = self.leases.get(&id) else {
            return Renewal::Unknown;
        };
        let (ttl, checkpoints) = (deadline.ttl, deadline.checkpoints);
        let lease = deadline.which(id);
        let last = Noted {
            lease,
            number: checkpoints,
        };
        if deadline.is_ending || deadline.ends <= now {
            return Renewal::Ending;
        }
        if deadline.is_checkpointed && taken_back != Some(last) {
            return Renewal::TakeBack(last);
        }
        self.set(lease, ttl, ttl, false, now);
        if let Some(deadline) = self.leases.get_mut(&id) {
            // A renewal that is clearing one checkpoint must not mistake a later one for it.
            deadline.checkpoints = checkpoints;
        }
        Renewal::Renewed(ttl)
    }

    /// Moves the deadline of a lease that has not run out to a full TTL from now, ahead of [`Deadlines::renew`]. This
    /// promises nothing, so its checkpoint stays.
    pub(super) fn extend(&mut self, id: i64, now: u64) {
        let alive = |deadline: &&mut Deadline| !deadline.is_ending && deadline.ends > now;
        if let Some(deadline) = self.leases.get_mut(&id).filter(alive) {
            deadline.ends = deadline.ends.max(after(now, deadline.ttl));
        }
    }

    /// Whole seconds a lease has left, rounded as etcd does (downwards), never below 0.
    pub fn seconds_left(&self, id: i64, now: u64) -> Option<i64> {
        let deadline = self.leases.get(&id)?;
        Some((deadline.ends.saturating_sub(now) / 1000) as i64)
    }

    /// Lease IDs in order of expiry.
    pub fn by_end(&self) -> Vec<i64> {
        let mut all: Vec<(u64, i64)> = self.leases.iter().map(|(id, d)| (d.ends, *id)).collect();
        all.sort_unstable();
        all.into_iter().map(|(_, id)| id).collect()
    }

    /// Returns up to `max` proposals that are due.
    pub fn due(&mut self, now: u64, max: usize) -> Vec<Due> {
        let mut due = Vec::new();
        while due.len() < max {
            match self.looks.peek() {
                Some(Reverse((at, _))) if *at <= now => {}
                _ => break,
            }
            let Some(Reverse((at, id))) = self.looks.pop() else {
                break;
            };
            let Some(deadline) = self.leases.get_mut(&id) else {
                continue;
            };
            if deadline.look != at || deadline.is_ending {
                continue;
            }
            if deadline.ends <= now {
                deadline.is_ending = true;
                due.push(Due::Expire(deadline.which(id)));
                continue;
            }
            let left = deadline.ends - now;
            deadline.is_checkpointed = true;
            deadline.checkpoints += 1;
            deadline.look = next_look(now, deadline.ends);
            self.looks.push(Reverse((deadline.look, id)));
            // Rounded up: a checkpoint must not make the lease shorter.
            due.push(Due::Checkpoint(
                deadline.which(id),
                left.div_ceil(1000) as i64,
            ));
        }
        due
    }

    /// Makes an expiry due again after its proposal failed.
    pub fn retry(&mut self, lease: Which, now: u64) {
        let found = self.leases.get_mut(&lease.id);
        if let Some(deadline) = found.filter(|d| d.granted == lease.granted && d.is_ending) {
            deadline.is_ending = false;
            deadline.look = now;
            self.looks.push(Reverse((now, lease.id)));
        }
    }

    #[cfg(test)]
    pub(super) fn looks_len(&self) -> usize {
        self.looks.len()
    }

    fn set(&mut self, lease: Which, ttl: i64, left: i64, is_checkpointed: bool, now: u64) {
        let ends = after(now, left);
        let look = next_look(now, ends);
        self.leases.insert(
            lease.id,
            Deadline {
                granted: lease.granted,
                ttl,
                ends,
                look,
                is_checkpointed,
                checkpoints: 0,
                is_ending: false,
            },
        );
        self.looks.push(Reverse((look, lease.id)));
        // Renewals leave stale heap entries, which would otherwise accumulate until their due times.
        if self.looks.len() > 64 + 4 * self.leases.len() {
            self.looks = self
                .leases
                .iter()
                .map(|(id, d)| Reverse((d.look, *id)))
                .collect();
        }
    }
}

fn after(now: u64, seconds: i64) -> u64 {
    now.saturating_add((seconds.max(0) as u64).saturating_mul(1000))
}

fn next_look(now: u64, ends: u64) -> u64 {
    let left = ends.saturating_sub(now);
    if left <= CHECKPOINT_MIN_MS {
        ends
    } else {
        now + left / 2
    }
}
