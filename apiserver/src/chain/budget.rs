//! The memory budget shared by all request bodies, so that many large, slow uploads cannot exhaust memory. List
//! responses have a second budget of the same size, so that slow readers do not block writes.

#[cfg(test)]
mod tests;

use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::fault::{Result, Status};

/// The maximum size of a request body (Kubernetes' `MaxRequestBodyBytes`).
pub(super) const MAX_BODY_BYTES: usize = 3 * 1024 * 1024;
/// The budget for large bodies in flight: 32 of the maximum size. Decoded, they take several times as much.
const TOTAL_BYTES: usize = 32 * MAX_BODY_BYTES;
/// Bodies up to this many bytes are not counted, so that clients with large bodies cannot block other writes.
const EXEMPT_BYTES: usize = 64 * 1024;
/// The `Retry-After` of a rejection, in seconds.
const RETRY: u32 = 1;

/// A shared memory budget in bytes. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct Budget(Arc<Totals>);

#[derive(Debug, Default)]
struct Totals {
    all: AtomicUsize,
    /// By a hash of the user's name, so that their number is fixed.
    by_user: [AtomicUsize; 32],
    hasher: RandomState,
}

/// One body's share of the budget, released on drop.
#[derive(Debug)]
pub struct Held {
    totals: Arc<Totals>,
    /// The index in `by_user`.
    user: Option<usize>,
    own: usize,
}

impl Budget {
    /// Returns an empty reservation for a new body.
    #[must_use]
    pub(crate) fn held(&self) -> Held {
        Held {
            totals: self.0.clone(),
            user: None,
            own: 0,
        }
    }

    /// The same for a user, who gets at most half of the budget and so cannot stall the others' uploads.
    pub(crate) fn held_by(&self, user: &str) -> Held {
        let mut held = self.held();
        held.user = Some(self.0.hasher.hash_one(user) as usize % self.0.by_user.len());
        held
    }
}

impl Held {
    /// Grows the reservation to this many bytes.
    ///
    /// # Errors
    /// The budget is exhausted (429).
    pub(crate) fn grow(&mut self, bytes: usize) -> Result<()> {
        self.grow_if(bytes, |others| others.saturating_add(bytes) <= TOTAL_BYTES)
    }

    /// Reserves memory for data that is kept only to save work, which may use half of the budget. Returns whether it
    /// fit.
    pub(crate) fn grow_optional(&mut self, bytes: usize) -> bool {
        let fits = |others: usize| others.saturating_add(bytes) <= TOTAL_BYTES / 2;
        self.grow_if(bytes, fits).is_ok()
    }

    /// Reserves memory for work that must eventually succeed even if it is larger than the whole budget. It may exceed
    /// the budget while all others together hold at most half, so only one does at a time.
    pub(crate) fn grow_required(&mut self, bytes: usize) -> Result<()> {
        self.grow_if(bytes, |others| {
            others <= TOTAL_BYTES / 2 || others.saturating_add(bytes) <= TOTAL_BYTES
        })
    }

    /// `fits` is called with the bytes reserved by all other requests.
    fn grow_if(&mut self, bytes: usize, fits: impl Fn(usize) -> bool) -> Result<()> {
        if bytes <= EXEMPT_BYTES || bytes <= self.own {
            return Ok(());
        }
        let of_user = self.user.map(|it| &self.totals.by_user[it]);
        let added = bytes - self.own;
        let is_fair =
            of_user.is_none_or(|it| it.load(Ordering::Relaxed) + added <= TOTAL_BYTES / 2);
        let taken = self
            .totals
            .all
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |all| {
                let others = all - self.own;
                others
                    .checked_add(bytes)
                    .filter(|_| is_fair && fits(others))
            });
        if taken.is_err() {
            let why = "Too many requests, please try again later.";
            return Err(Status::too_many_requests(why, RETRY));
        }
        if let Some(of_user) = of_user {
            of_user.fetch_add(added, Ordering::Relaxed);
        }
        self.own = bytes;
        Ok(())
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.totals.all.fetch_sub(self.own, Ordering::Relaxed);
        if let Some(user) = self.user {
            self.totals.by_user[user].fetch_sub(self.own, Ordering::Relaxed);
        }
    }
}
