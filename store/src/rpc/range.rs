//! Executes Range requests concurrently with writes: short ones under one hold of the state lock, long ones in steps.
//! Values that are only in the WAL are read with the lock released.

use tonic::Status;

use super::memory_budget::{MemoryBudget, MemoryPermit};
use crate::apply::Shared;
use crate::auth::Caller;
use crate::mvcc::{LongRange, RangeQuery, RangeResult, Unread};

/// Values on at most this many WAL pages are first tried from the page cache; more are read in larger blocks.
const CACHED_READ_PAGES_MAX: usize = 64;

/// The result of a range read.
pub(super) struct RangeRead {
    pub(super) result: RangeResult,
    /// The store's revision that it was read at.
    pub(super) revision: i64,
    /// Its share of the memory budget, held until it is sent.
    pub(super) held: Option<MemoryPermit>,
}

/// Reads a range. Between the steps of a long read the lock is released and the thread serves other tasks. The read
/// fails if meanwhile a compaction passes its revision or the auth revision changes.
pub(super) async fn read(
    state: &Shared,
    caller: &Caller,
    query: &RangeQuery,
    budget: &MemoryBudget,
) -> Result<RangeRead, Status> {
    let mut long = match begin(state, caller, query)? {
        Begun::Whole(result, unread, revision) => {
            let (result, revision) = match completed(result, unread).await {
                Some(result) => (result, revision),
                None => again(state, caller, query)?,
            };
            let held = budget.take(size(&result)).await?;
            return Ok(RangeRead {
                result,
                revision,
                held,
            });
        }
        Begun::Long(long) => long,
    };
    while !select(state, &mut long)? {
        tokio::task::yield_now().await;
    }
    long.arrange();
    let held = budget.take(long.size()).await?;
    while !load(state, &mut long)? {
        tokio::task::yield_now().await;
    }
    state.read().auth.is_current(caller)?;
    let (result, revision) = long.finish();
    Ok(RangeRead {
        result,
        revision,
        held,
    })
}

enum Begun {
    Whole(RangeResult, Unread, i64),
    Long(Box<LongRange>),
}

fn begin(state: &Shared, caller: &Caller, query: &RangeQuery) -> Result<Begun, Status> {
    let held = state.read();
    held.auth.may_read(caller, &query.key, &query.range_end)?;
    if held.store.is_long(query) {
        return Ok(Begun::Long(Box::new(held.store.begin_long(query)?)));
    }
    let (result, unread) = held.store.range_most(query)?;
    Ok(Begun::Whole(result, unread, held.store.revision()))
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
mod tests;
