//! Request executor that runs a connection's first few concurrent requests inside the connection's task.
//!
//! Otherwise a request is scheduled three times: the connection's task reads it, its own task handles it, and the
//! connection's task sends the response. Most requests finish quickly or just wait for Raft, so they run where they
//! were read. A handler that may take longer must avoid blocking the others; see [`crate::rpc`].
//!
//! Watch streams all run there, however many: an event then wakes one task per connection, and leaves in one write. So do
//! transactions, which thus seldom overtake each other. A migration's replay is slow otherwise.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use futures::FutureExt as _;

use crate::inline_executor::InlineExecutor;

/// This many requests run inside the connection's task; further ones are spawned, and so can use more threads.
const INLINE_MAX: usize = 16;

/// An executor for the requests of one connection. Clones share it.
#[derive(Clone, Default)]
pub(super) struct RequestExecutor {
    pub(super) executor: InlineExecutor,
    inline_count: Arc<AtomicUsize>,
    /// The number of open watch streams.
    pub(super) watches: Arc<AtomicUsize>,
    is_watch: Arc<AtomicBool>,
    is_txn: Arc<AtomicBool>,
}

impl RequestExecutor {
    /// Announces the next request: hyper calls the service, and then executes the future that it returns.
    pub(super) fn announce(&self, path: &str) {
        self.is_watch
            .store(path == "/etcdserverpb.Watch/Watch", Ordering::Relaxed);
        self.is_txn
            .store(path == "/etcdserverpb.KV/Txn", Ordering::Relaxed);
    }
}

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for RequestExecutor {
    fn execute(&self, request: F) {
        if self.is_txn.load(Ordering::Relaxed) {
            return self.executor.execute(request);
        }
        let count = if self.is_watch.load(Ordering::Relaxed) {
            self.watches.clone()
        } else if self.inline_count.load(Ordering::Relaxed) < INLINE_MAX {
            self.inline_count.clone()
        } else {
            tokio::spawn(request);
            return;
        };
        count.fetch_add(1, Ordering::Relaxed);
        // An async block would hold the future twice, for as long as a stream is open.
        self.executor.execute(request.map(move |()| {
            count.fetch_sub(1, Ordering::Relaxed);
        }));
    }
}

#[cfg(test)]
mod tests;
