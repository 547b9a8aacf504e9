//! Reads the WAL at startup within a bound on memory: only the newest entries keep their data, and the older ones are
//! read a second time while they are applied.

use std::collections::VecDeque;
use std::path::Path;

use bytes::Bytes;

use super::Error;
use crate::apply::{Effects, State, machine};
use crate::raft::Committed;
use crate::wal::{self, Cursor, Entry, Position, Step};

/// The bytes of entries that a member hands to Raft at its start.
pub(super) const LOADED_BYTES_MAX: usize = 32 << 20;

/// The entries that may need to be replayed.
pub(super) struct Tail {
    entries: VecDeque<(Entry, Position)>,
    /// How many entries at the front lack their data.
    unloaded: usize,
    loaded_bytes: usize,
    loaded_bytes_max: usize,
}

impl Tail {
    pub(super) fn new(loaded_bytes_max: usize) -> Self {
        Self {
            entries: VecDeque::new(),
            unloaded: 0,
            loaded_bytes: 0,
            loaded_bytes_max,
        }
    }

    pub(super) fn visit(&mut self, step: Step<'_>) {
        match step {
            Step::Entry(entry, position) => self.push(entry.to_entry(), position),
            Step::Truncate { from } => {
                let kept = self
                    .entries
                    .partition_point(|(entry, _)| entry.index < from);
                let dropped = self.entries.drain(kept..);
                self.loaded_bytes -= dropped.map(|(entry, _)| entry.data.len()).sum::<usize>();
                self.unloaded = self.unloaded.min(kept);
            }
            // A complete WAL may have to replace a lost checkpoint.
            Step::Covered(_) if self.is_complete() => {}
            Step::Covered(index) => self.skip_to(index),
        }
    }

    /// Whether the entries begin with the cluster's first.
    pub(super) fn is_complete(&self) -> bool {
        self.entries
            .front()
            .is_some_and(|(entry, _)| entry.index == 1)
    }

    /// Drops the entries up to `index`.
    pub(super) fn skip_to(&mut self, index: u64) {
        let skipped = self
            .entries
            .partition_point(|(entry, _)| entry.index <= index);
        let dropped = self.entries.drain(..skipped);
        self.loaded_bytes -= dropped.map(|(entry, _)| entry.data.len()).sum::<usize>();
        self.unloaded = self.unloaded.saturating_sub(skipped);
    }

    /// Applies the entries up to `commit` that lack their data. `path` is the checkpoint of `state`.
    pub(super) fn apply_unloaded(
        &self,
        state: &mut State,
        commit: u64,
        log: &wal::Reader,
        path: &Path,
    ) -> Result<(), Error> {
        let mut cursor = log.cursor();
        let mut effects = Effects::new();
        state.store.abridges = self.unloaded > 0;
        let wanted = state.applied.0 + 1..=commit;
        for (entry, position) in self.entries.range(..self.unloaded) {
            if !wanted.contains(&entry.index) {
                continue;
            }
            let committed = Committed {
                position: Some(*position),
                ..Committed::read(&load(entry, *position, &mut cursor)?)
            };
            machine::try_execute(state, &committed, &mut effects).map_err(|halted| {
                Error::Mvcc {
                    path: path.to_owned(),
                    source: halted.cause,
                }
            })?;
            // Leases and compactions are taken from the state, and there is no watcher yet.
            effects.clear();
        }
        Ok(())
    }

    /// Returns the entries after `index`, with their data.
    pub(super) fn after(
        mut self,
        index: u64,
        log: &wal::Reader,
    ) -> Result<Vec<(Entry, Position)>, Error> {
        self.skip_to(index);
        let mut cursor = log.cursor();
        for (entry, position) in self.entries.range_mut(..self.unloaded) {
            *entry = load(entry, *position, &mut cursor)?;
        }
        Ok(self.entries.into())
    }

    fn push(&mut self, entry: Entry, position: Position) {
        self.loaded_bytes += entry.data.len();
        self.entries.push_back((entry, position));
        while self.loaded_bytes > self.loaded_bytes_max {
            let (oldest, _) = &mut self.entries[self.unloaded];
            self.loaded_bytes -= std::mem::take(&mut oldest.data).len();
            self.unloaded += 1;
        }
    }
}

fn load(entry: &Entry, position: Position, cursor: &mut Cursor) -> Result<Entry, wal::Error> {
    let data = if position.len == 0 {
        Bytes::new()
    } else {
        cursor.read(position)?
    };
    Ok(Entry { data, ..*entry })
}
