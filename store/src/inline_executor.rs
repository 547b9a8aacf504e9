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

use std::collections::{HashMap, VecDeque};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use parking_lot::Mutex;

/// The maximum number of subtask polls before yielding to the runtime.
const POLLS_MAX: usize = 64;

type Subtask = Pin<Box<dyn Future<Output = ()> + Send>>;

/// An executor whose futures are all polled by the future that [`InlineExecutor::run`] returns. Clones share it.
#[derive(Clone)]
pub struct InlineExecutor(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    is_busy: Box<dyn Fn() -> bool + Send + Sync>,
}

#[derive(Default)]
struct State {
    /// Subtasks that have not been polled yet.
    new: Vec<Subtask>,
    /// Woken subtasks, in order and without duplicates.
    ready: VecDeque<u64>,
    /// The subtask that is being polled.
    polled: Option<u64>,
    /// Whether a turn is in progress, which rechecks `new` and `ready` before it ends.
    is_turn: bool,
    /// Wakes the task that runs the executor.
    task: Option<Waker>,
    /// Whether the executor has shut down.
    is_over: bool,
}

impl Default for InlineExecutor {
    /// An executor that never considers the member busy.
    fn default() -> Self {
        Self::new(|| false)
    }
}

impl InlineExecutor {
    /// Creates an empty executor. `is_busy` reports whether many requests are in flight.
    pub fn new(is_busy: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        Self(Arc::new(Shared {
            state: Mutex::default(),
            is_busy: Box::new(is_busy),
        }))
    }

    /// Runs `first` and all spawned subtasks to completion.
    pub fn run(&self, first: impl Future<Output = ()> + Send + 'static) -> Run {
        self.spawn_subtask(Box::pin(first));
        Run {
            shared: self.0.clone(),
            subtasks: HashMap::new(),
            last: 0,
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
    subtask: u64,
    shared: Arc<Shared>,
}

impl Wake for SubtaskWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let mut state = self.shared.state.lock();
        if !state.ready.contains(&self.subtask) {
            state.ready.push_back(self.subtask);
            self.shared.wake_task(state);
        }
    }
}

/// The subtasks that were woken while they were being polled in this turn.
#[derive(Default)]
struct SelfWoken {
    once: Vec<u64>,
    yielded: Vec<u64>,
}

/// The one task; see [`InlineExecutor::run`].
pub struct Run {
    shared: Arc<Shared>,
    subtasks: HashMap<u64, (Subtask, Waker)>,
    /// The ID of the newest subtask.
    last: u64,
}

impl Future for Run {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        self.shared.state.lock().is_turn = true;
        let mut self_woken = SelfWoken::default();
        for _ in 0..POLLS_MAX {
            let Some(id) = self.next(&mut self_woken) else {
                break;
            };
            let Some((subtask, subtask_waker)) = self.subtasks.get_mut(&id) else {
                continue;
            };
            if subtask
                .as_mut()
                .poll(&mut Context::from_waker(subtask_waker))
                .is_ready()
            {
                self.subtasks.remove(&id);
            }
        }
        self.end_turn(self_woken, context)
    }
}

impl Run {
    /// Returns the next subtask to poll; `None` ends the turn.
    fn next(&mut self, self_woken: &mut SelfWoken) -> Option<u64> {
        let mut state = self.shared.state.lock();
        if let Some(polled) = state.polled.take()
            && let Some(at) = state.ready.iter().position(|subtask| *subtask == polled)
        {
            if self_woken.once.contains(&polled) || (self.shared.is_busy)() {
                state.ready.remove(at);
                self_woken.yielded.push(polled);
            } else {
                self_woken.once.push(polled);
            }
        }
        for subtask in std::mem::take(&mut state.new) {
            self.last += 1;
            let subtask_waker = Arc::new(SubtaskWaker {
                subtask: self.last,
                shared: self.shared.clone(),
            });
            self.subtasks
                .insert(self.last, (subtask, subtask_waker.into()));
            state.ready.push_back(self.last);
        }
        state.polled = state.ready.pop_front();
        state.polled
    }

    /// Ends a turn.
    fn end_turn(&self, self_woken: SelfWoken, context: &Context<'_>) -> Poll<()> {
        let mut state = self.shared.state.lock();
        state.is_turn = false;
        state.polled = None;
        state.ready.extend(self_woken.yielded);
        let is_idle = state.ready.is_empty() && state.new.is_empty();
        if is_idle && self.subtasks.is_empty() {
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
