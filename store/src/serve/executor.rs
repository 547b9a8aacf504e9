//! Few requests of a connection are parts of its task.
//!
//! Each task stands in line for a thread by itself: the connection's that reads a request, the request's own, and the
//! connection's again to send the answer. Most requests are over in a moment, or wait for the log; so these are carried out
//! where they were read. What may take longer has to see to it that others can go on; see [`crate::rpc`].

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::inline_executor::InlineExecutor;

/// So many requests of a connection are parts of its task; more have tasks of their own, and so more than one thread.
const PARTS_MAX: usize = 16;

/// An executor for the requests of one connection. Clones share it.
#[derive(Clone, Default)]
pub(super) struct RequestExecutor {
    pub(super) executor: InlineExecutor,
    parts: Arc<AtomicUsize>,
}

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for RequestExecutor {
    fn execute(&self, request: F) {
        if self.parts.load(Ordering::Relaxed) >= PARTS_MAX {
            tokio::spawn(request);
            return;
        }
        let parts = self.parts.clone();
        parts.fetch_add(1, Ordering::Relaxed);
        self.executor.execute(async move {
            request.await;
            parts.fetch_sub(1, Ordering::Relaxed);
        });
    }
}

#[cfg(test)]
mod tests;
