//! Finds from the index alone how much memory a range read will need, before it takes any.

use std::ops::ControlFlow;

use bytes::Bytes;
use proto::etcdserverpb::range_request::SortTarget;
use proto::mvccpb::KeyValue;

use super::entry::Entry;
use super::range::{RangeQuery, bounds, passes_filters};
use super::revision::Version;
use super::state::Store;

/// The memory of a selected pair besides its key and value.
const PAIR_BYTES: usize = size_of::<KeyValue>() + size_of::<(Version, usize)>();
/// Index entries visited in one step.
const STEP_KEYS: usize = 10_000;
/// The index entries and bytes that several reads may take under one hold of the state lock.
const BRIEF_KEYS: usize = 2_000;
const BRIEF_BYTES: usize = 1 << 20;

/// Upper bounds for the memory of a read, measured in steps.
pub(crate) struct Footprint<'a> {
    query: &'a RangeQuery,
    /// The key at which the next step resumes.
    next: Bytes,
    visited: usize,
    /// The bytes of the selected pairs without values, and of all their values.
    index_bytes: usize,
    value_bytes: usize,
    pairs: usize,
    /// The bytes of the largest pair, as it is returned.
    largest: usize,
}

impl<'a> Footprint<'a> {
    pub(crate) fn new(query: &'a RangeQuery) -> Self {
        Self {
            query,
            next: query.key.clone(),
            visited: 0,
            index_bytes: 0,
            value_bytes: 0,
            pairs: 0,
            largest: 0,
        }
    }

    /// Measures more keys; true when that is done. It is left to the read to reject its revision.
    pub(crate) fn step(&mut self, store: &Store) -> bool {
        let query = self.query;
        let Ok(main) = store.readable(query.revision) else {
            return true;
        };
        if query.count_only {
            return true;
        }
        let from = std::mem::take(&mut self.next);
        let Some((from, end)) = bounds(&from, &query.range_end) else {
            if let Some(entry) = store.tree.get(&query.key) {
                self.add(entry, main);
            }
            return true;
        };
        let fetch = query.fetch_limit();
        let step_end = self.visited + STEP_KEYS;
        store.tree.visit(from, end, store.skip_at(main), |entry| {
            if fetch > 0 && self.pairs == fetch {
                return ControlFlow::Break(());
            }
            if self.visited == step_end {
                self.next = Bytes::copy_from_slice(entry.key);
                return ControlFlow::Break(());
            }
            self.add(entry, main);
            ControlFlow::Continue(())
        });
        self.next.is_empty()
    }

    fn add(&mut self, entry: Entry<'_>, main: i64) {
        self.visited += 1;
        if let Some(version) = entry.versions.at(main)
            && passes_filters(self.query, version)
        {
            let index_bytes = PAIR_BYTES + entry.key.len();
            self.pairs += 1;
            self.index_bytes += index_bytes;
            self.value_bytes += version.value_len();
            self.largest = self
                .largest
                .max(index_bytes + self.if_returned(version.value_len()));
        }
    }

    fn if_returned(&self, value_bytes: usize) -> usize {
        if self.query.keys_only { 0 } else { value_bytes }
    }

    /// The bytes of the result.
    pub(crate) fn result(&self) -> usize {
        let all = self.index_bytes + self.if_returned(self.value_bytes);
        match usize::try_from(self.query.limit) {
            Ok(limit) if limit > 0 => all.min(limit.saturating_mul(self.largest)),
            _ => all,
        }
    }

    /// The further bytes that sorting needs until the read ends.
    pub(crate) fn scratch(&self) -> usize {
        let all = self.index_bytes + self.value_bytes;
        if self.query.sort_target == SortTarget::Value {
            all - self.result()
        } else if self.query.candidates().is_some() {
            0
        } else {
            self.index_bytes.min(all - self.result())
        }
    }
}

impl Store {
    /// Whether all these reads together are small enough for one hold of the state lock, and need no memory budget.
    pub(crate) fn are_brief(&self, queries: &[RangeQuery]) -> bool {
        let mut keys = queries.len();
        let mut bytes = 0;
        queries.iter().all(|query| {
            let mut footprint = Footprint::new(query);
            if self.is_long(query) || !footprint.step(self) {
                return false;
            }
            keys += footprint.visited;
            bytes += footprint.result() + footprint.scratch();
            keys <= BRIEF_KEYS && bytes <= BRIEF_BYTES
        })
    }
}
