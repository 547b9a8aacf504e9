//! Memory budget for partially received large gRPC messages.
//!
//! A write is admitted only once it is complete ([`crate::propose`]), but thousands of large ones may be arriving at
//! once. Bytes are charged as they arrive, not as announced, so a client has to send as much as it occupies. A message
//! whose next bytes exceed the budget is rejected, which frees memory for the others.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// So many bytes of each message do not count: reads, renewals and ordinary writes always get in.
pub(super) const FREE_BYTES: usize = 32 << 10;

/// The bytes that are left. Clones share them.
#[derive(Debug, Clone)]
pub(super) struct ReceiveBudget(Arc<AtomicUsize>);

/// What the messages of one request hold; given back when dropped.
#[derive(Debug)]
pub(super) struct Share {
    left: Arc<AtomicUsize>,
    held: usize,
}

impl ReceiveBudget {
    pub(super) fn new(bytes: usize) -> Self {
        Self(Arc::new(AtomicUsize::new(bytes)))
    }

    /// For a request of which nothing has come yet.
    pub(super) fn share(&self) -> Share {
        Share {
            left: self.0.clone(),
            held: 0,
        }
    }
}

impl Share {
    /// So many bytes of a message that is not whole are there now; false if there is no room for them.
    pub(super) fn hold(&mut self, bytes: usize) -> bool {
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
