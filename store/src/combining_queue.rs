//! Where work for the log and for the state machine is left, and who does it: a thread of its own, or whoever has left it.
//!
//! Waking a thread takes longer than carrying out one command. So the thread that has made a few entries durable carries
//! them out as well, if nobody else is at it; see [`crate::raft`], whose rounds are shared in the same way. Whatever takes
//! longer is left to the desk's own thread, since others must not wait for it.

use std::sync::atomic::{AtomicUsize, Ordering, fence};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::thread::Thread;
use std::time::Duration;

use parking_lot::Mutex;

/// Turns that whoever leaves work takes at most, since others may leave more meanwhile.
const TURNS_MAX: usize = 4;
/// So many commands are carried out by whoever leaves them; with more, waking the thread costs nothing beside them.
const INLINE_WEIGHT_MAX: usize = 16;
/// The [weight](Work::weight) of what only the thread does.
pub const HEAVY: usize = INLINE_WEIGHT_MAX + 1;

/// What is left at a desk.
pub trait Work {
    /// About as many commands as it takes time; [`HEAVY`] is always left to the thread.
    fn weight(&self) -> usize;
}

/// Who does the work.
pub trait Consumer: Send {
    /// Does what has been left. False if that was the last.
    fn work(&mut self) -> bool;

    /// Does what nobody leaves here, which only the thread has time for. Returns how long it may rest then.
    fn look_after(&mut self) -> Duration;
}

/// See the module.
pub struct CombiningQueue<T> {
    tasks: Sender<T>,
    /// How much no turn has taken up, in commands.
    pending: AtomicUsize,
    /// Nothing before the start, and after the end.
    consumer: Mutex<Option<Box<dyn Consumer>>>,
    thread: OnceLock<Thread>,
}

/// The other end of a [`CombiningQueue`].
pub struct Inbox<T> {
    tasks: Receiver<T>,
    queue: Arc<CombiningQueue<T>>,
}

impl<T: Work> Iterator for Inbox<T> {
    type Item = T;

    /// The next task that has been left, if there is one.
    fn next(&mut self) -> Option<T> {
        let task = self.tasks.try_recv().ok()?;
        self.queue
            .pending
            .fetch_sub(task.weight(), Ordering::SeqCst);
        Some(task)
    }
}

impl<T: Work> Inbox<T> {
    /// Whether all that has been left was taken.
    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }
}

impl<T: Work> CombiningQueue<T> {
    /// A desk where nobody works yet.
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

    /// Leaves a task; [`Self::wake`] or [`Self::run_inline`] has to follow. False if nobody will work here any more,
    /// which whoever waits for an answer is told by that.
    pub fn push(&self, task: T) -> bool {
        let weight = task.weight();
        self.pending.fetch_add(weight, Ordering::SeqCst);
        let is_queued = self.tasks.send(task).is_ok();
        if !is_queued {
            self.pending.fetch_sub(weight, Ordering::SeqCst);
        }
        is_queued
    }

    /// Leaves a task to the thread.
    pub fn push_and_wake(&self, task: T) {
        self.push(task);
        self.wake();
    }

    /// Has the thread look at what has been left, if anything has.
    pub fn wake(&self) {
        if !self.is_empty() {
            self.unpark();
        }
    }

    /// Has the thread look after things, whether anything has been left or not.
    pub(crate) fn unpark(&self) {
        if let Some(thread) = self.thread.get() {
            thread.unpark();
        }
    }

    /// Does what has been left if it is little, unless somebody is at it, who looks again when done.
    pub fn run_inline(&self) {
        for _ in 0..TURNS_MAX {
            match self.pending() {
                0 => return,
                1..=INLINE_WEIGHT_MAX => {}
                _ => break,
            }
            let Some(mut consumer) = self.consumer.try_lock() else {
                return;
            };
            if !consumer.as_mut().is_some_and(|consumer| consumer.work()) {
                // Over, or not begun yet. The thread has to know.
                *consumer = None;
                break;
            }
        }
        self.unpark();
    }

    /// Whether all that has been left was taken.
    pub fn is_empty(&self) -> bool {
        self.pending() == 0
    }

    /// How much has been left that whoever was at work last has not seen: those who left it found somebody at work, and
    /// rely on it.
    fn pending(&self) -> usize {
        fence(Ordering::SeqCst);
        self.pending.load(Ordering::SeqCst)
    }

    /// Works here until the last turn; what the thread does.
    pub(crate) fn work(&self, consumer: Box<dyn Consumer>) {
        // What is left before this waits for the first turn.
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
