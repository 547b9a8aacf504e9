//! Poll gate: skips polling a future until its own waker has fired.
//!
//! A task that waits on several futures polls them all whenever one wakes it. A watch stream also waits for the
//! client's next request, a timer, leader loss and shutdown. Polling each takes a lock and, with many streams, misses
//! the CPU cache.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

/// Guards a future that is rarely ready against needless polls.
#[derive(Default)]
pub(crate) struct PollGate {
    /// `None` before the first poll.
    waiting: Option<Waiting>,
}

struct Waiting {
    flag: Arc<WakeFlag>,
    /// Sets the flag when woken.
    waker: Waker,
}

struct WakeFlag {
    is_woken: AtomicBool,
    task: Waker,
}

impl Wake for WakeFlag {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_woken.store(true, Ordering::Release);
        self.task.wake_by_ref();
    }
}

impl PollGate {
    /// Calls `poll`, unless that was pending the last time, for the same task, and has not woken it since.
    pub(crate) fn poll<T>(
        &mut self,
        context: &Context<'_>,
        poll: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        let task = context.waker();
        let waiting = match &mut self.waiting {
            Some(waiting) if waiting.flag.task.will_wake(task) => waiting,
            other => other.insert(Waiting::new(task)),
        };
        let is_woken = &waiting.flag.is_woken;
        if !is_woken.load(Ordering::Relaxed) || !is_woken.swap(false, Ordering::Acquire) {
            return Poll::Pending;
        }
        let outcome = poll(&mut Context::from_waker(&waiting.waker));
        if outcome.is_ready() {
            self.force_next_poll();
        }
        outcome
    }

    /// Forces the next poll, without waking the task.
    pub(crate) fn force_next_poll(&mut self) {
        if let Some(waiting) = &self.waiting {
            waiting.flag.is_woken.store(true, Ordering::Release);
        }
    }
}

impl Waiting {
    fn new(task: &Waker) -> Self {
        let flag = Arc::new(WakeFlag {
            is_woken: AtomicBool::new(true),
            task: task.clone(),
        });
        let waker = flag.clone().into();
        Self { flag, waker }
    }
}

#[cfg(test)]
mod tests;
