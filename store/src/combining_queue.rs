//! Flat-combining work queue for the WAL writer and the apply loop.
//!
//! Waking a thread takes longer than applying one command. So a producer may drain the queue inline when it holds at
//! most 16 commands and the consumer lock is free: the thread that has made a few entries durable also applies them.
//! Larger work is left to the queue's dedicated thread, so that the producer is not held up. [`crate::raft`] shares its
//! rounds in the same way.

use std::sync::atomic::{AtomicUsize, Ordering, fence};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::thread::Thread;
use std::time::Duration;

use parking_lot::Mutex;

/// Maximum number of turns that a producer runs inline, since others may keep adding work.
const TURNS_MAX: usize = 4;
/// Maximum pending weight that a producer processes inline; above it, the cost of waking the thread is negligible.
const INLINE_WEIGHT_MAX: usize = 16;
/// The [weight](Work::weight) of a task that must run on the dedicated thread.
pub(crate) const HEAVY: usize = INLINE_WEIGHT_MAX + 1;

/// A task in a [`CombiningQueue`].
pub trait Work {
    /// Approximate cost, in commands; a [`HEAVY`] task is always left to the thread.
    fn weight(&self) -> usize;
}

/// Processes the tasks of a queue, on whichever thread holds the consumer lock.
pub(crate) trait Consumer: Send {
    /// Processes the pending tasks. Returns false when the consumer has stopped.
    fn work(&mut self) -> bool;

    /// As [`Self::work`], on a producer's thread. A consumer that leaves a dequeued task to its own thread must wake it.
    fn work_inline(&mut self) -> bool {
        self.work()
    }

    /// Does background work, on the dedicated thread only. Returns how long the thread may then park.
    fn look_after(&mut self) -> Duration;
}

/// A work queue that is drained by a dedicated thread, or inline by a producer.
pub struct CombiningQueue<T> {
    tasks: Sender<T>,
    /// Total weight of the tasks that have not been dequeued.
    pending: AtomicUsize,
    /// `None` before the thread starts and after it stops.
    consumer: Mutex<Option<Box<dyn Consumer>>>,
    thread: OnceLock<Thread>,
}

/// The receiving end of a [`CombiningQueue`].
pub struct Inbox<T> {
    tasks: Receiver<T>,
    queue: Arc<CombiningQueue<T>>,
}

impl<T: Work> Iterator for Inbox<T> {
    type Item = T;

    /// Dequeues the next task without blocking.
    fn next(&mut self) -> Option<T> {
        let task = self.tasks.try_recv().ok()?;
        self.queue
            .pending
            .fetch_sub(task.weight(), Ordering::SeqCst);
        Some(task)
    }
}

impl<T: Work> Inbox<T> {
    /// Returns whether all tasks have been dequeued.
    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }
}

impl<T: Work> CombiningQueue<T> {
    /// Creates a queue that has no consumer yet.
    #[must_use]
    pub fn new() -> (Arc<Self>, Inbox<T>) {
        let (sender, tasks) = channel();
        let queue = Arc::new(Self {
            tasks: sender,
            pending: AtomicUsize::new(0),
            consumer: Mutex::new(None),
            thread: OnceLock::new(),
        });
        let inbox = Inbox {
            tasks,
            queue: queue.clone(),
        };
        (queue, inbox)
    }

    /// Enqueues a task; [`Self::wake`] or [`Self::run_inline`] must follow. Returns false if the consumer has stopped,
    /// in which case the task is dropped, which notifies its waiters.
    pub fn push(&self, task: T) -> bool {
        let weight = task.weight();
        self.pending.fetch_add(weight, Ordering::SeqCst);
        let is_queued = self.tasks.send(task).is_ok();
        if !is_queued {
            self.pending.fetch_sub(weight, Ordering::SeqCst);
        }
        is_queued
    }

    /// Enqueues a task for the dedicated thread.
    pub(crate) fn push_and_wake(&self, task: T) {
        self.push(task);
        self.wake();
    }

    /// Wakes the thread if tasks are pending.
    pub(crate) fn wake(&self) {
        if !self.is_empty() {
            self.unpark();
        }
    }

    /// Wakes the thread, whether or not tasks are pending.
    pub(crate) fn unpark(&self) {
        if let Some(thread) = self.thread.get() {
            thread.unpark();
        }
    }

    /// Drains a short queue on this thread, unless another holds the consumer lock; that one checks again when done.
    pub(crate) fn run_inline(&self) {
        for _ in 0..TURNS_MAX {
            match self.pending() {
                0 => return,
                1..=INLINE_WEIGHT_MAX => {}
                _ => break,
            }
            let Some(mut consumer) = self.consumer.try_lock() else {
                return;
            };
            if !consumer
                .as_mut()
                .is_some_and(|consumer| consumer.work_inline())
            {
                // The consumer has stopped or not yet started; the thread must find out.
                *consumer = None;
                break;
            }
        }
        self.unpark();
    }

    /// Returns whether all tasks have been dequeued.
    pub fn is_empty(&self) -> bool {
        self.pending() == 0
    }

    /// Weight of the tasks that the last lock holder has not seen. Their producers found the lock taken,
    /// and rely on the holder to check this.
    fn pending(&self) -> usize {
        fence(Ordering::SeqCst);
        self.pending.load(Ordering::SeqCst)
    }

    /// Runs the consumer until it stops: the body of the dedicated thread.
    pub(crate) fn work(&self, consumer: Box<dyn Consumer>) {
        // Tasks pushed before this wait for the first turn.
        let _ = self.thread.set(std::thread::current());
        *self.consumer.lock() = Some(consumer);
        loop {
            let mut consumer = self.consumer.lock();
            let Some(working) = consumer
                .as_mut()
                .and_then(|consumer| consumer.work().then_some(consumer))
            else {
                *consumer = None;
                return;
            };
            let rest = working.look_after();
            drop(consumer);
            if self.is_empty() {
                std::thread::park_timeout(rest);
            }
        }
    }
}

#[cfg(test)]
mod tests;
