//! Polling only what has asked for it.
//!
//! A task that waits for several things polls them all whenever one wakes it. A stream that tells events also waits for its
//! client's next request, for a timer, for the leader's loss and for the member's stop: looking at each takes a lock, and with
//! many streams misses the cache.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

/// Stands before something that is seldom ready.
#[derive(Default)]
pub(crate) struct Seldom {
    /// Nothing before the first poll.
    waiting: Option<Waiting>,
}

struct Waiting {
    bell: Arc<Bell>,
    /// Rings it.
    waker: Waker,
}

struct Bell {
    has_rung: AtomicBool,
    task: Waker,
}

impl Wake for Bell {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.has_rung.store(true, Ordering::Release);
        self.task.wake_by_ref();
    }
}

impl Seldom {
    /// Calls `poll`, unless that was pending the last time, for the same task, and has not woken it since.
    pub(crate) fn poll<T>(
        &mut self,
        context: &Context<'_>,
        poll: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        let task = context.waker();
        let waiting = match &mut self.waiting {
            Some(waiting) if waiting.bell.task.will_wake(task) => waiting,
            other => other.insert(Waiting::new(task)),
        };
        let has_rung = &waiting.bell.has_rung;
        if !has_rung.load(Ordering::Relaxed) || !has_rung.swap(false, Ordering::Acquire) {
            return Poll::Pending;
        }
        let outcome = poll(&mut Context::from_waker(&waiting.waker));
        if outcome.is_ready() {
            self.rouse();
        }
        outcome
    }

    /// Has the next poll go through, without waking the task.
    pub(crate) fn rouse(&mut self) {
        if let Some(waiting) = &self.waiting {
            waiting.bell.has_rung.store(true, Ordering::Release);
        }
    }
}

impl Waiting {
    fn new(task: &Waker) -> Self {
        let bell = Arc::new(Bell {
            has_rung: AtomicBool::new(true),
            task: task.clone(),
        });
        let waker = bell.clone().into();
        Self { bell, waker }
    }
}

#[cfg(test)]
mod tests;
