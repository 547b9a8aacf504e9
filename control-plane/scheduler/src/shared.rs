//! The scheduler state behind a mutex, shared by the informers and the scheduling loop.

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use crate::state::State;

/// The shared scheduler state. The lock is held for one decision or one update, never across a request.
#[derive(Debug)]
pub(crate) struct Shared {
    state: Mutex<State>,
    /// Notified when an update may have produced work.
    pub(crate) changed: Notify,
    /// Notified when a PV, PVC or StorageClass changes.
    pub(crate) storage: watch::Sender<()>,
    /// Notified when an object of `resource.k8s.io` changes.
    pub(crate) devices: watch::Sender<()>,
    /// Held while a pod is added to an allocated ResourceClaim, so that the writes of replicas do not conflict.
    pub(crate) shared_claims: tokio::sync::Mutex<()>,
    /// Rate-limits the warnings about failed requests.
    pub(crate) failures: reconcile::FailureLog,
}

impl Shared {
    pub(crate) fn new(state: State) -> Self {
        Self {
            state: Mutex::new(state),
            changed: Notify::new(),
            storage: watch::Sender::new(()),
            devices: watch::Sender::new(()),
            shared_claims: tokio::sync::Mutex::new(()),
            failures: reconcile::FailureLog::default(),
        }
    }

    /// Updates the state and wakes the scheduling loop.
    pub(crate) fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let outcome = change(&mut self.state.lock());
        self.changed.notify_one();
        outcome
    }

    /// Accesses the state without waking the scheduling loop.
    pub(crate) fn access<T>(&self, access: impl FnOnce(&mut State) -> T) -> T {
        access(&mut self.state.lock())
    }
}
