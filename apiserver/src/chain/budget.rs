//! The memory budget shared by all request bodies, so that many large, slow uploads cannot exhaust memory. List
//! responses have a second budget of the same size, so that slow readers do not block writes.

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::fault::{Result, Status};

/// The budget for large bodies in flight: 32 of the maximum size. Decoded, they take several times as much.
const TOTAL_BYTES: usize = 32 * super::body::BYTES_MAX;
/// Bodies up to this many bytes are not counted, so that clients with large bodies cannot block other writes.
const EXEMPT_BYTES: usize = 64 * 1024;
/// The `Retry-After` of a rejection, in seconds.
const RETRY: u32 = 1;

/// A shared memory budget in bytes. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Budget(Arc<AtomicUsize>);

/// One body's share of the budget, released on drop.
#[derive(Debug)]
pub struct Held {
    all: Arc<AtomicUsize>,
    own: usize,
}

impl Budget {
    /// Returns an empty reservation for a new body.
    #[must_use]
    pub fn held(&self) -> Held {
        Held {
            all: self.0.clone(),
            own: 0,
        }
    }
}

impl Held {
    /// Grows the reservation to this many bytes.
    ///
    /// # Errors
    /// The budget is exhausted (429).
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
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
        let taken = self
            .all
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |all| {
                let others = all - self.own;
                others.checked_add(bytes).filter(|_| fits(others))
            });
        if taken.is_err() {
            let why = "Too many requests, please try again later.";
            return Err(Status::too_many_requests(why, RETRY));
        }
        self.own = bytes;
        Ok(())
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.all.fetch_sub(self.own, Ordering::Relaxed);
    }
}
