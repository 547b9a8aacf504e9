//! The scheduler state behind a mutex, shared by the informers and the scheduling loop.

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use crate::state::State;

/// See the module. The lock is held for a decision or a change, never across a request.
#[derive(Debug)]
pub(crate) struct Shared {
    state: Mutex<State>,
    /// Something has changed that may be work.
    pub(crate) changed: Notify,
    /// Something about volumes has changed.
    pub(crate) storage: watch::Sender<()>,
    /// Rate-limits the warnings about failed requests.
    pub(crate) failures: reconcile::FailureLog,
}

impl Shared {
    pub(crate) fn new(state: State) -> Self {
        Self {
            state: Mutex::new(state),
            changed: Notify::new(),
            storage: watch::Sender::new(()),
            failures: reconcile::FailureLog::default(),
        }
    }

    /// Changes the state and wakes those who look for work.
    pub(crate) fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let outcome = change(&mut self.state.lock());
        self.changed.notify_one();
        outcome
    }

    /// Looks at the state, or takes work from it.
    pub(crate) fn look<T>(&self, look: impl FnOnce(&mut State) -> T) -> T {
        look(&mut self.state.lock())
    }
}
