//! Request executor that runs a connection's first few concurrent requests inside the connection's task.
//!
//! Otherwise a request is scheduled three times: the connection's task reads it, its own task handles it, and the
//! connection's task sends the response. Most requests finish quickly or just wait for Raft, so they run where they
//! were read. A handler that may take longer must avoid blocking the others; see [`crate::rpc`].
//!
//! Watch streams all run there, however many: an event then wakes one task per connection, and leaves in one write.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use crate::inline_executor::InlineExecutor;

/// This many requests run inside the connection's task; further ones are spawned, and so can use more threads.
const INLINE_MAX: usize = 16;

/// An executor for the requests of one connection. Clones share it.
#[derive(Clone, Default)]
pub(super) struct RequestExecutor {
    pub(super) executor: InlineExecutor,
    inline_count: Arc<AtomicUsize>,
    is_watch: Arc<AtomicBool>,
}

impl RequestExecutor {
    /// Announces the next request: hyper calls the service, and then executes the future that it returns.
    pub(super) fn announce(&self, path: &str) {
        self.is_watch
            .store(path == "/etcdserverpb.Watch/Watch", Ordering::Relaxed);
    }
}

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for RequestExecutor {
    fn execute(&self, request: F) {
        if self.is_watch.load(Ordering::Relaxed) {
            return self.executor.execute(request);
        }
        if self.inline_count.load(Ordering::Relaxed) >= INLINE_MAX {
            tokio::spawn(request);
            return;
        }
        let inline_count = self.inline_count.clone();
        inline_count.fetch_add(1, Ordering::Relaxed);
        self.executor.execute(async move {
            request.await;
            inline_count.fetch_sub(1, Ordering::Relaxed);
        });
    }
}

#[cfg(test)]
mod tests;
