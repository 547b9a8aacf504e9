//! Inline executor that runs all tasks of one HTTP/2 connection inside a single tokio task.
//!
//! An HTTP/2 library spawns several tasks per connection: one for the socket, one per request body and one per handler.
//! A message passes through all of them, each waking the next, and after a few consecutive wakeups a multi-threaded
//! runtime wakes another worker thread. A peer connection carries one stream, so its tasks gain nothing from
//! parallelism: here they take turns as subtasks of one.
//!
//! ```text
//! a wakes b        b is polled in the same turn
//! a wakes a        a is polled once more in the same turn: h2 wakes a task that reserves send capacity
//! a wakes a again  a yields: the whole task goes behind others that are ready to run
//! else wakes a     the task is woken, and polls a alone
//! ```
//!
//! Under load a subtask yields on its first self-wake, so that other tasks can queue more data for the same write.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The maximum number of subtask polls before yielding to the runtime.
const POLLS_MAX: usize = 256;
/// A turn also ends after about this long. The clock is read once in [`POLLS_PER_CHECK`] polls, so not in a short turn.
const TURN_MAX: Duration = Duration::from_millis(1);
const POLLS_PER_CHECK: usize = 8;

type Subtask = Pin<Box<dyn Future<Output = ()> + Send>>;

/// An executor whose futures are all polled by the future that [`InlineExecutor::run`] returns. Clones share it.
#[derive(Clone)]
pub(crate) struct InlineExecutor(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    is_busy: Box<dyn Fn() -> bool + Send + Sync>,
}

#[derive(Default)]
struct State {
    /// Subtasks that have not been polled yet.
    new: Vec<Subtask>,
    /// Woken subtasks, in order and without duplicates.
    ready: VecDeque<usize>,
    /// For each slot, whether it is in `ready`.
    is_ready: Vec<bool>,
    /// The subtask that is being polled.
    polled: Option<usize>,
    /// Whether a turn is in progress, which rechecks `new` and `ready` before it ends.
    is_turn: bool,
    /// Wakes the task that runs the executor.
    task: Option<Waker>,
    /// Whether the executor has shut down.
    is_over: bool,
}

impl State {
    /// Queues a subtask; false if it is queued already.
    fn enqueue(&mut self, slot: usize) -> bool {
        let is_new = !std::mem::replace(&mut self.is_ready[slot], true);
        if is_new {
            self.ready.push_back(slot);
        }
        is_new
    }
}

impl Default for InlineExecutor {
    /// An executor that never considers the member busy.
    fn default() -> Self {
        Self::new(|| false)
    }
}

impl InlineExecutor {
    /// Creates an empty executor. `is_busy` reports whether many requests are in flight.
    pub(crate) fn new(is_busy: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        Self(Arc::new(Shared {
            state: Mutex::default(),
            is_busy: Box::new(is_busy),
        }))
    }

    /// Runs `first` and all spawned subtasks to completion.
    pub(crate) fn run(&self, first: impl Future<Output = ()> + Send + 'static) -> Run {
        self.spawn_subtask(Box::pin(first));
        Run {
            shared: self.0.clone(),
            slots: Vec::new(),
            free: Vec::new(),
            yielded: Vec::new(),
            turn: 0,
        }
    }

    fn spawn_subtask(&self, subtask: Subtask) {
        let mut state = self.0.state.lock();
        if state.is_over {
            // Dropping a subtask may wake others, which takes the lock.
            drop(state);
            drop(subtask);
            return;
        }
        state.new.push(subtask);
        self.0.wake_task(state);
    }
}

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for InlineExecutor {
    fn execute(&self, future: F) {
        self.spawn_subtask(Box::pin(future));
    }
}

impl Shared {
    fn wake_task(&self, mut state: parking_lot::MutexGuard<'_, State>) {
        let task = match state.is_turn {
            true => None,
            false => state.task.take(),
        };
        drop(state);
        if let Some(task) = task {
            task.wake();
        }
    }
}

/// Waker of one subtask.
struct SubtaskWaker {
    slot: usize,
    shared: Arc<Shared>,
}

impl Wake for SubtaskWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let mut state = self.shared.state.lock();
        if state.enqueue(self.slot) {
            self.shared.wake_task(state);
        }
    }
}

/// The place of a subtask. The next one inherits the waker, so a late wakeup costs it a poll.
struct Slot {
    subtask: Option<Subtask>,
    waker: Waker,
    /// The last turn in which it was woken while it was being polled.
    self_woken_in: u64,
}

/// The one task; see [`InlineExecutor::run`].
pub(crate) struct Run {
    shared: Arc<Shared>,
    slots: Vec<Slot>,
    /// The slots without a subtask.
    free: Vec<usize>,
    /// The subtasks that wait for the next turn.
    yielded: Vec<usize>,
    /// The number of the current turn, from 1.
    turn: u64,
}

impl Future for Run {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        self.shared.state.lock().is_turn = true;
        self.turn += 1;
        let mut timed_from = None;
        for polls in 1..=POLLS_MAX {
            let Some(at) = self.next() else {
                break;
            };
            let slot = &mut self.slots[at];
            if let Some(subtask) = &mut slot.subtask
                && subtask
                    .as_mut()
                    .poll(&mut Context::from_waker(&slot.waker))
                    .is_ready()
            {
                slot.subtask = None;
                self.free.push(at);
            }
            if polls % POLLS_PER_CHECK == 0
                && timed_from.get_or_insert_with(Instant::now).elapsed() > TURN_MAX
            {
                break;
            }
        }
        self.end_turn(context)
    }
}

impl Run {
    /// Returns the next subtask to poll; `None` ends the turn.
    fn next(&mut self) -> Option<usize> {
        let mut state = self.shared.state.lock();
        if let Some(polled) = state.polled.take()
            && state.is_ready[polled]
        {
            let before = std::mem::replace(&mut self.slots[polled].self_woken_in, self.turn);
            if (before == self.turn || (self.shared.is_busy)())
                && let Some(at) = state.ready.iter().rposition(|slot| *slot == polled)
            {
                state.ready.remove(at);
                state.is_ready[polled] = false;
                self.yielded.push(polled);
            }
        }
        for subtask in std::mem::take(&mut state.new) {
            let slot = self.free.pop().unwrap_or(self.slots.len());
            if slot == self.slots.len() {
                let shared = self.shared.clone();
                let waker = Arc::new(SubtaskWaker { slot, shared }).into();
                self.slots.push(Slot {
                    subtask: None,
                    waker,
                    self_woken_in: 0,
                });
                state.is_ready.push(false);
            }
            self.slots[slot].subtask = Some(subtask);
            self.slots[slot].self_woken_in = 0;
            state.enqueue(slot);
        }
        let next = state.ready.pop_front()?;
        state.is_ready[next] = false;
        state.polled = Some(next);
        Some(next)
    }

    /// Ends a turn.
    fn end_turn(&mut self, context: &Context<'_>) -> Poll<()> {
        let mut state = self.shared.state.lock();
        state.is_turn = false;
        state.polled = None;
        for slot in self.yielded.drain(..) {
            state.enqueue(slot);
        }
        let is_idle = state.ready.is_empty() && state.new.is_empty();
        if is_idle && self.free.len() == self.slots.len() {
            return Poll::Ready(());
        }
        if is_idle {
            state.task = Some(context.waker().clone());
        } else {
            drop(state);
            context.waker().wake_by_ref();
        }
        Poll::Pending
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        let mut state = self.shared.state.lock();
        state.is_over = true;
        let new = std::mem::take(&mut state.new);
        drop(state);
        drop(new);
    }
}

#[cfg(test)]
mod tests;
