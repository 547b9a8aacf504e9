//! Executes Range requests concurrently with writes: short ones under one hold of the state lock, long ones in steps.
//! Values that are only in the WAL are read with the lock released.

use tokio::task::yield_now;
use tonic::{Code, Status};

use super::memory_budget::{MemoryBudget, MemoryPermit};
use crate::apply::Shared;
use crate::auth::Caller;
use crate::mvcc::{Footprint, LongRange, RangeQuery, RangeResult, Store, Unread};

/// Values on at most this many WAL pages are first tried from the page cache; more are read in larger blocks.
const CACHED_READ_PAGES_MAX: usize = 64;
/// The most bytes of values that are loaded under one hold of the state lock, and before the budget is asked.
const WHOLE_BYTES_MAX: usize = 2 << 20;
/// More pairs are sorted on the blocking pool.
const INLINE_SORT_PAIRS_MAX: usize = 10_000;
/// How often a read of the newest revision begins, if compactions keep passing it.
const ATTEMPTS_MAX: usize = 5;

/// The result of a range read.
pub(super) struct RangeRead {
    pub(super) result: RangeResult,
    /// The store's revision that it was read at.
    pub(super) revision: i64,
    /// Its share of the memory budget, held until it is sent.
    pub(super) held: Option<MemoryPermit>,
}

/// Reads a range. Between the steps of a long read the lock is released and the thread serves other tasks. The read
/// fails if meanwhile a compaction passes the revision that it names, or the auth revision changes.
pub(super) async fn read(
    state: &Shared,
    caller: &Caller,
    query: &RangeQuery,
    budget: &MemoryBudget,
) -> Result<RangeRead, Status> {
    let (whole, revision) = {
        let held = state.read();
        held.auth.may_read(caller, &query.key, &query.range_end)?;
        (read_whole(&held.store, query)?, held.store.revision())
    };
    let Some((result, unread)) = whole else {
        let attempt = |revision| read_long(state, caller, query, revision, budget);
        // Boxed, to keep the future of short reads small.
        return Box::pin(at_one_revision(state, caller, attempt)).await;
    };
    let (result, revision) = match completed(result, unread).await {
        Some(result) => (result, revision),
        None => again(state, caller, query)?,
    };
    let held = budget.take(size(&result)).await?;
    Ok(RangeRead {
        result,
        revision,
        held,
    })
}

/// Runs a read with the store's revision, and again with a newer one if a compaction passes that.
pub(super) async fn at_one_revision<T, F: Future<Output = Result<T, Status>>>(
    state: &Shared,
    caller: &Caller,
    attempt: impl Fn(i64) -> F,
) -> Result<T, Status> {
    let mut attempts = 0;
    loop {
        let revision = state.read().store.revision();
        let outcome = attempt(revision).await;
        attempts += 1;
        let held = state.read();
        held.auth.is_current(caller)?;
        let is_overtaken = revision < held.store.compact_revision()
            && outcome
                .as_ref()
                .is_err_and(|error| error.code() == Code::OutOfRange);
        if !is_overtaken || attempts == ATTEMPTS_MAX {
            return outcome;
        }
    }
}

async fn read_long(
    state: &Shared,
    caller: &Caller,
    query: &RangeQuery,
    revision: i64,
    budget: &MemoryBudget,
) -> Result<RangeRead, Status> {
    {
        let held = state.read();
        held.auth.may_read(caller, &query.key, &query.range_end)?;
        held.store.check_revision(query.revision.max(0), revision)?;
    }
    let queries = [pinned(query.clone(), revision)];
    let held = reserve(state, &queries, 0, budget).await?;
    let result = read_in_steps(state, &queries[0]).await?;
    Ok(RangeRead {
        result,
        revision,
        held,
    })
}

/// Makes a query of the newest revision read this one.
pub(super) fn pinned(mut query: RangeQuery, revision: i64) -> RangeQuery {
    if query.revision <= 0 {
        query.revision = revision;
    }
    query
}

/// Takes the budget for reads that run one after the other, and whose results are all kept. It is taken at once, so that
/// no request holds a part while it waits for the rest. `unstored` bytes are returned too.
pub(super) async fn reserve(
    state: &Shared,
    queries: &[RangeQuery],
    unstored: usize,
    budget: &MemoryBudget,
) -> Result<Option<MemoryPermit>, Status> {
    let mut results = unstored;
    let mut scratch = 0;
    for (at, query) in queries.iter().enumerate() {
        if at > 0 {
            yield_now().await;
        }
        let mut footprint = Footprint::new(query);
        while !footprint.step(&state.read().store) {
            yield_now().await;
        }
        results += footprint.result();
        scratch = footprint.scratch().max(scratch);
    }
    budget.take(results + scratch).await
}

/// Reads a [`pinned`] query, whose memory is [reserved](reserve).
pub(super) async fn read_in_steps(
    state: &Shared,
    query: &RangeQuery,
) -> Result<RangeResult, Status> {
    if query.range_end.is_empty() {
        return Ok(state.read().store.range(query)?);
    }
    let mut long = state.read().store.begin_long(query)?;
    while !select(state, &mut long)? {
        yield_now().await;
    }
    let mut long = sorting(long, |mut long| {
        long.arrange();
        long
    })
    .await?;
    while !load(state, &mut long)? {
        yield_now().await;
    }
    sorting(long, |long| long.finish().0).await
}

/// Runs a step that sorts, on the blocking pool if it would hold up other requests.
async fn sorting<T: Send + 'static>(
    long: LongRange,
    step: fn(LongRange) -> T,
) -> Result<T, Status> {
    if long.pairs() <= INLINE_SORT_PAIRS_MAX {
        return Ok(step(long));
    }
    let sorted = tokio::task::spawn_blocking(move || step(long)).await;
    sorted.map_err(|error| Status::internal(error.to_string()))
}

/// Reads a range at once; `None` if it has too many keys or bytes for that.
fn read_whole(store: &Store, query: &RangeQuery) -> Result<Option<(RangeResult, Unread)>, Status> {
    if store.is_long(query) {
        return Ok(None);
    }
    Ok(store.range_within(query, WHOLE_BYTES_MAX)?)
}

/// Fills in the values from the WAL; `None` if a segment has been removed.
async fn completed(mut result: RangeResult, mut unread: Unread) -> Option<RangeResult> {
    if unread.pages() <= CACHED_READ_PAGES_MAX {
        unread.read_ready(&mut result.kvs);
    }
    if unread.pages() == 0 {
        return Some(result);
    }
    // Reads on the blocking pool, so that other requests do not wait for the disk.
    let read = move || {
        let read = unread.read_into(&mut result.kvs);
        read.is_ok().then_some(result)
    };
    tokio::task::spawn_blocking(read).await.ok().flatten()
}

/// Repeats the read under the state lock: the checkpoint has the values that left the WAL.
fn again(
    state: &Shared,
    caller: &Caller,
    query: &RangeQuery,
) -> Result<(RangeResult, i64), Status> {
    let held = state.read();
    held.auth.may_read(caller, &query.key, &query.range_end)?;
    Ok((held.store.range(query)?, held.store.revision()))
}

/// Bytes of keys and values.
fn size(result: &RangeResult) -> usize {
    let sizes = result.kvs.iter().map(|kv| kv.key.len() + kv.value.len());
    sizes.sum()
}

fn select(state: &Shared, long: &mut LongRange) -> Result<bool, Status> {
    Ok(long.select(&state.read().store)?)
}

fn load(state: &Shared, long: &mut LongRange) -> Result<bool, Status> {
    let is_done = long.load(&state.read().store)?;
    if long.read_log().is_err() {
        long.load_again(&state.read().store)?;
    }
    Ok(is_done)
}

#[cfg(test)]
pub(super) mod tests;
