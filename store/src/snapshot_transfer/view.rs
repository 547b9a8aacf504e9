//! Source of a snapshot transfer: a consistent view of the state machine.

use bytes::Bytes;
use parking_lot::RwLock;
use prost::Message;

use crate::apply::{Meta, State};
use crate::mvcc::ExportJob;

/// The state of a member at one index.
pub struct View {
    /// The last entry it contains.
    pub index: u64,
    /// Term of the last applied entry.
    pub term: u64,
    /// [`Meta`], encoded.
    pub meta: Bytes,
    /// Export of the MVCC records.
    pub records: ExportJob,
}

impl View {
    /// Takes a view of the current state; returns `None` while a checkpoint is in progress. Call it with the state lock
    /// held, which it needs only briefly.
    pub fn of(state: &mut State) -> Option<Self> {
        let records = state.store.begin_export()?;
        Some(Self::with(state, records))
    }

    fn with(state: &State, records: ExportJob) -> Self {
        let (index, term) = state.applied;
        Self {
            index,
            term,
            meta: Meta::of(state).encode_to_vec().into(),
            records,
        }
    }
}

/// Provides views of a changing state.
pub trait ViewSource: Send + Sync {
    /// Takes a view of the current state. Unless `is_urgent`, returns `None` while a checkpoint is running or due.
    fn view(&self, due_bytes: u64, is_urgent: bool) -> Option<View>;

    /// The index of the last entry that has been applied.
    fn applied(&self) -> u64;
}

impl ViewSource for RwLock<State> {
    fn view(&self, due_bytes: u64, is_urgent: bool) -> Option<View> {
        let mut state = self.write();
        if is_urgent {
            // Under heavy writes one checkpoint may follow another without a pause.
            let records = state.store.begin_export();
            let records = records.unwrap_or_else(|| state.store.begin_pinned_export());
            return Some(View::with(&state, records));
        }
        if state.store.bytes_since_checkpoint() >= due_bytes {
            return None;
        }
        View::of(&mut state)
    }

    fn applied(&self) -> u64 {
        self.read().applied.0
    }
}
