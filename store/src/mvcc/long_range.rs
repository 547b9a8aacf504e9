//! Incremental range read over many keys. The caller can release the store's lock between steps, so that writers are
//! not blocked.
//!
//! ```text
//! select, select, ...   keys and versions at the pinned revision, in key order
//! arrange               filters, order and limit; needs no store
//! load, load, ...       values, in revision order, so that each chunk is opened about once; those that
//!                       are only in the WAL are read between the steps
//! finish
//! ```
//!
//! The result equals that of [`Store::range`] at the revision at which the read began. Records visible there remain
//! until a compaction passes that revision; the read then fails as compacted.

use std::ops::ControlFlow;

use bytes::{Bytes, BytesMut};
use proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use proto::mvccpb::KeyValue;

use super::error::Error;
use super::load::indexed;
use super::range::{
    Hit, RangeQuery, RangeResult, bounds, passes_filters, sort_by_target, sort_values,
};
use super::revision::Version;
use super::state::Store;
use super::values::Unread;

/// The maximum number of keys in a range that is read in one step.
const LONG_KEYS: usize = 2_000;
/// Keys scanned in one step.
const SELECT_KEYS: usize = 10_000;
/// Records read in one step.
const LOAD_RECORDS: usize = 1_000;
/// Bytes of values read in one step, unless a single one is larger.
const LOAD_BYTES: usize = 1024 * 1024;

/// An incremental range read in progress.
pub(crate) struct LongRange {
    query: RangeQuery,
    /// The revision read at.
    main: i64,
    /// The store's revision when the read began.
    revision: i64,
    /// The key at which selection resumes.
    next: Bytes,
    /// The number of keys in the range.
    count: i64,
    /// Whether `count` was known at the beginning.
    is_counted: bool,
    /// The response's pairs, initially without values.
    kvs: Vec<KeyValue>,
    /// Their versions and indexes in `kvs`; after sorting, those to load, in revision order.
    wanted: Vec<(Version, usize)>,
    loaded: usize,
    /// How many of them the last step loaded, and its deferred WAL reads.
    step: usize,
    unread: Unread,
    more: bool,
}

impl Store {
    /// Returns whether a read may scan enough keys that it should run in steps. Cheap.
    pub(crate) fn is_long(&self, query: &RangeQuery) -> bool {
        let Some((from, end)) = bounds(&query.key, &query.range_end) else {
            return false;
        };
        if query.revision > 0 && query.revision != self.current {
            // The tree has no live counts for past revisions.
            return self.tree.sums().keys > LONG_KEYS;
        }
        let fetch = query.fetch_limit();
        let is_short = query.count_only || (fetch > 0 && fetch <= LONG_KEYS);
        !is_short && self.tree.count_live(from, end) > LONG_KEYS
    }

    /// Begins to read in steps. To be called for ranges only, not for a single key.
    pub(crate) fn begin_long(&self, query: &RangeQuery) -> Result<LongRange, Error> {
        let main = self.readable(query.revision)?;
        let is_counted = main == self.current;
        let count = match bounds(&query.key, &query.range_end) {
            Some((from, end)) if is_counted => self.tree.count_live(from, end) as i64,
            _ => 0,
        };
        // Growing would copy them, and touch twice the pages.
        let capacity = match query.fetch_limit() {
            _ if query.count_only || query.candidates().is_some() => 0,
            0 => count as usize,
            fetch => fetch.min(count as usize),
        };
        Ok(LongRange {
            query: query.clone(),
            main,
            revision: self.current,
            next: query.key.clone(),
            count,
            is_counted,
            kvs: Vec::with_capacity(capacity),
            wanted: Vec::with_capacity(capacity),
            loaded: 0,
            step: 0,
            unread: Unread::default(),
            more: false,
        })
    }
}

impl LongRange {
    /// Selects more keys; true when that is done.
    pub(crate) fn select(&mut self, store: &Store) -> Result<bool, Error> {
        store.readable(self.main)?;
        let Some((from, end)) = bounds(&self.next, &self.query.range_end) else {
            return Ok(true);
        };
        let fetch = match self.query.count_only {
            true => 0,
            false => self.query.fetch_limit(),
        };
        let mut keys = BytesMut::new();
        let mut versions = Vec::new();
        let mut seen = 0;
        let mut next = None;
        let mut visited = 0;
        store
            .tree
            .visit(from, end, store.skip_at(self.main), |entry| {
                let is_full = fetch > 0 && self.kvs.len() + versions.len() >= fetch;
                if (is_full || self.query.count_only) && self.is_counted {
                    return ControlFlow::Break(());
                }
                if visited >= SELECT_KEYS {
                    next = Some(Bytes::copy_from_slice(entry.key));
                    return ControlFlow::Break(());
                }
                visited += 1;
                let Some(version) = entry.versions.at(self.main) else {
                    return ControlFlow::Continue(());
                };
                seen += 1;
                let is_wanted = !is_full && !self.query.count_only;
                if is_wanted && passes_filters(&self.query, version) {
                    keys.extend_from_slice(entry.key);
                    versions.push((entry.key.len(), *version));
                }
                ControlFlow::Continue(())
            });
        if !self.is_counted {
            self.count += seen as i64;
        }
        // The keys of a step share one allocation.
        let mut keys = keys.freeze();
        for (len, version) in versions {
            self.wanted.push((version, self.kvs.len()));
            self.kvs.push(indexed(keys.split_to(len), &version));
        }
        if let Some(count) = self.query.candidates() {
            self.keep_best(count);
        }
        let is_done = next.is_none();
        self.next = next.unwrap_or_default();
        Ok(is_done)
    }

    /// Drops all but the first `count` pairs of the response's order. They stay in key order, which decides ties.
    fn keep_best(&mut self, count: usize) {
        let mut wanted = std::mem::take(&mut self.wanted);
        let selected = std::mem::take(&mut self.kvs);
        let descending = self.query.sort_order == SortOrder::Descend;
        let target = self.query.sort_target;
        sort_by_target(&mut wanted, |(version, _)| version, target, descending);
        wanted.truncate(count);
        wanted.sort_unstable_by_key(|(_, at)| *at);
        for (version, at) in wanted {
            // A shared key would keep the buffer of its whole step alive.
            let key = Bytes::copy_from_slice(&selected[at].key);
            self.wanted.push((version, self.kvs.len()));
            self.kvs.push(indexed(key, &version));
        }
    }

    /// The number of pairs that are selected.
    pub(crate) fn pairs(&self) -> usize {
        self.kvs.len()
    }

    /// Sorts the selected keys into response order. Needs no lock.
    pub(crate) fn arrange(&mut self) {
        let Self {
            query, kvs, wanted, ..
        } = self;
        let by_value = query.sort_target == SortTarget::Value;
        let descending = query.sort_order == SortOrder::Descend;
        sort_by_target(
            wanted,
            |(version, _)| version,
            query.sort_target,
            descending,
        );
        let limit = usize::try_from(query.limit).unwrap_or(0);
        self.more = limit > 0 && wanted.len() > limit;
        if self.more && !by_value {
            wanted.truncate(limit);
        }
        if wanted.iter().map(|(_, at)| *at).ne(0..kvs.len()) {
            let mut selected = std::mem::replace(kvs, Vec::with_capacity(wanted.len()));
            for (_, at) in wanted.iter_mut() {
                kvs.push(std::mem::take(&mut selected[*at]));
                *at = kvs.len() - 1;
            }
        }
        if query.keys_only && !by_value {
            wanted.retain(|(version, _)| version.has_lease());
        }
        wanted.sort_unstable_by_key(|(version, _)| version.rev());
    }

    /// Otherwise records are read only for their leases.
    fn has_values(&self) -> bool {
        !self.query.keys_only || self.query.sort_target == SortTarget::Value
    }

    /// Reads more values; true when that is done. [`Self::read_log`] has to follow.
    pub(crate) fn load(&mut self, store: &Store) -> Result<bool, Error> {
        store.readable(self.main)?;
        let mut bytes = 0;
        let rest = self.wanted[self.loaded..].iter().take(LOAD_RECORDS);
        let step = rest
            .take_while(|(version, _)| {
                let fits = bytes < LOAD_BYTES;
                bytes += version.value_len();
                fits
            })
            .count();
        let step = &self.wanted[self.loaded..self.loaded + step];
        let hits: Vec<Hit<'_>> = step
            .iter()
            .map(|(version, at)| Hit {
                key: &self.kvs[*at].key,
                version,
            })
            .collect();
        let (loaded, mut unread) = match self.has_values() {
            true => store.load_most(&hits)?,
            false => (store.load_keys(&hits)?, Unread::default()),
        };
        unread.moved(|at| step[at].1);
        for ((_, at), kv) in step.iter().zip(loaded) {
            self.kvs[*at].value = kv.value;
            self.kvs[*at].lease = kv.lease;
        }
        self.unread = unread;
        self.step = step.len();
        self.loaded += self.step;
        Ok(self.loaded == self.wanted.len())
    }

    /// Performs the last step's deferred WAL reads, without the store's lock.
    ///
    /// # Errors
    /// The WAL segment may have been removed; call [`Self::load_again`].
    pub(crate) fn read_log(&mut self) -> Result<(), Error> {
        std::mem::take(&mut self.unread).read_into(&mut self.kvs)
    }

    /// Repeats the last step entirely under the store's lock.
    pub(crate) fn load_again(&mut self, store: &Store) -> Result<(), Error> {
        self.loaded -= self.step;
        self.load(store)?;
        self.read_log()
    }

    /// Returns the result, and the store's revision when the read began.
    pub(crate) fn finish(mut self) -> (RangeResult, i64) {
        let query = &self.query;
        if query.sort_target == SortTarget::Value && !query.count_only {
            sort_values(&mut self.kvs, query.sort_order == SortOrder::Descend);
            if let (true, Ok(limit)) = (self.more, usize::try_from(query.limit)) {
                self.kvs.truncate(limit);
                self.kvs.shrink_to_fit();
            }
            if query.keys_only {
                self.kvs.iter_mut().for_each(|kv| kv.value = Bytes::new());
            }
        }
        if self.more && query.fetch_limit() == 0 {
            // A few keys would keep the buffers of all others alive.
            self.kvs
                .iter_mut()
                .for_each(|kv| kv.key = Bytes::copy_from_slice(&kv.key));
        }
        let result = RangeResult {
            kvs: self.kvs,
            count: self.count,
            more: self.more,
        };
        (result, self.revision)
    }
}
