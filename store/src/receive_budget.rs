//! Memory budgets for what clients have sent: partially received large requests, the keys of watches, and the v2 events
//! that wait for a watcher.
//!
//! A write is admitted only once it is complete ([`crate::propose`]), but thousands of large ones may be arriving at
//! once. Bytes are charged as they arrive, not as announced, so a client has to send as much as it occupies. A message
//! whose next bytes exceed the budget is rejected, which frees memory for the others.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

/// This many bytes of each message are exempt, so reads, renewals and ordinary writes are always admitted.
pub(crate) const FREE_BYTES: usize = 32 << 10;

/// The bytes that are left. Clones share them.
#[derive(Debug, Clone)]
pub(crate) struct ReceiveBudget(Arc<AtomicUsize>);

/// One request's share of the budget, released when dropped.
#[derive(Debug)]
pub(crate) struct Share {
    left: Arc<AtomicUsize>,
    held: usize,
}

/// The share of an HTTP request or a WebSocket, whose receiver does not know where a message ends. Clones share it.
///
/// It holds the size of the largest message so far, since the parser's buffer does not shrink.
#[derive(Debug, Clone)]
pub(crate) struct Arriving(Arc<Mutex<(Share, usize)>>);

impl Arriving {
    pub(crate) fn new(budget: &ReceiveBudget) -> Self {
        Self(Arc::new(Mutex::new((budget.share(), 0))))
    }

    /// Counts more bytes of the current message; false if the budget is exhausted.
    pub(crate) fn add(&self, bytes: usize) -> bool {
        let (share, current) = &mut *self.0.lock();
        *current += bytes;
        *current <= share.held + FREE_BYTES || share.hold(*current)
    }

    /// Called by the parser.
    pub(crate) fn end_message(&self) {
        self.0.lock().1 = 0;
    }
}

impl ReceiveBudget {
    pub(crate) fn new(bytes: usize) -> Self {
        Self(Arc::new(AtomicUsize::new(bytes)))
    }

    /// Returns an empty share for a new request.
    pub(crate) fn share(&self) -> Share {
        Share {
            left: self.0.clone(),
            held: 0,
        }
    }
}

impl Share {
    /// Resizes the share to the bytes received of an incomplete message; false if the budget is exhausted.
    pub(crate) fn hold(&mut self, bytes: usize) -> bool {
        let wanted = bytes.saturating_sub(FREE_BYTES);
        let exchange = |left: usize| (left + self.held).checked_sub(wanted);
        let fits = wanted == self.held
            || self
                .left
                .fetch_update(Ordering::Relaxed, Ordering::Relaxed, exchange)
                .is_ok();
        if fits {
            self.held = wanted;
        }
        fits
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.hold(0);
    }
}
