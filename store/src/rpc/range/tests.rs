use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::RwLock;
use proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use tonic::Code;

use super::*;
use crate::apply::Meta;
use crate::backend::MemoryBackend;
use crate::mvcc::{LogRef, Options, PutOptions, Store, ValueCursor, ValueSource};

pub(in crate::rpc) fn put(store: &mut Store, key: String, value: String) {
    let mut txn = store.begin();
    txn.put(key.into(), value.into(), 0, PutOptions::default())
        .unwrap();
    txn.commit();
}

/// Keys in an order unlike that of their revisions; some are written again, some deleted, and
/// three quarters lie in a checkpoint.
pub(in crate::rpc) fn filled(keys: usize) -> Shared {
    let store = Store::open(Arc::new(MemoryBackend::new()), Options::default()).unwrap();
    let state = Meta::default().restore(store).unwrap();
    let shared = Arc::new(RwLock::new(state));
    for n in 0..keys {
        let store = &mut shared.write().store;
        let key = n * 7_919 % keys;
        put(store, format!("k{key:07}"), format!("{}", (n * 31) % 1_000));
        if n % 10 == 0 {
            put(store, format!("k{key:07}"), "again".to_owned());
        }
        if n % 15 == 0 {
            let mut txn = store.begin();
            txn.delete_range(format!("k{key:07}").as_bytes(), &[], false)
                .unwrap();
            txn.commit();
        }
        if n == keys * 3 / 4 {
            let job = store.begin_checkpoint(Vec::new());
            let done = job.run().unwrap();
            store.finish_checkpoint(done);
        }
    }
    shared
}

pub(in crate::rpc) fn new_budget() -> MemoryBudget {
    MemoryBudget::new(u64::MAX, Duration::ZERO)
}

fn all() -> RangeQuery {
    RangeQuery {
        key: Bytes::from_static(b"k"),
        range_end: Bytes::from_static(b"l"),
        ..Default::default()
    }
}

#[tokio::test]
async fn an_incremental_range_matches_a_single_read() {
    let shared = filled(12_000);
    let newest = shared.read().store.revision();
    let mut queries = vec![RangeQuery {
        keys_only: true,
        sort_target: SortTarget::Value,
        sort_order: SortOrder::Descend,
        limit: 2_100,
        ..all()
    }];
    for revision in [0, newest / 2, newest - 1] {
        for limit in [0, 10, 1_999, 2_500] {
            for (sort_order, sort_target) in [
                (SortOrder::None, SortTarget::Key),
                (SortOrder::Descend, SortTarget::Key),
                (SortOrder::Ascend, SortTarget::Mod),
                (SortOrder::None, SortTarget::Value),
            ] {
                for min_mod_revision in [0, newest / 3] {
                    queries.push(RangeQuery {
                        revision,
                        limit,
                        sort_order,
                        sort_target,
                        min_mod_revision,
                        keys_only: limit == 10,
                        count_only: limit == 1_999,
                        ..all()
                    });
                }
            }
        }
    }
    let mut long = 0;
    for query in queries {
        long += usize::from(shared.read().store.is_long(&query));
        let expected = shared.read().store.range(&query).unwrap();
        let response = read(&shared, &Caller::default(), &query, &new_budget()).await;
        let response = response.unwrap();
        assert!(response.result == expected, "{query:?}");
        assert_eq!(response.revision, newest);
    }
    assert!(long > 40, "{long} long ranges are no test");
}

#[tokio::test]
async fn a_small_range_is_read_in_one_step() {
    let shared = filled(5_000);
    let table = [
        (
            RangeQuery {
                range_end: Bytes::new(),
                ..all()
            },
            false,
        ),
        (
            RangeQuery {
                limit: 500,
                ..all()
            },
            false,
        ),
        (
            RangeQuery {
                count_only: true,
                ..all()
            },
            false,
        ),
        (
            RangeQuery {
                range_end: "k0001000".into(),
                ..all()
            },
            false,
        ),
        (
            RangeQuery {
                limit: 4_000,
                ..all()
            },
            true,
        ),
        (all(), true),
    ];
    for (query, expected) in table {
        assert_eq!(shared.read().store.is_long(&query), expected, "{query:?}");
    }
}

#[tokio::test]
async fn a_compaction_that_overtakes_a_long_range_ends_it() {
    for is_selected in [false, true] {
        let shared = filled(25_000);
        let mut long = shared.read().store.begin_long(&all()).unwrap();
        assert!(!select(&shared, &mut long).unwrap());
        if is_selected {
            while !select(&shared, &mut long).unwrap() {}
            long.arrange();
            assert!(!load(&shared, &mut long).unwrap());
        }
        {
            let store = &mut shared.write().store;
            put(store, "k".to_owned(), String::new());
            let newest = store.revision();
            store.compact(newest).unwrap();
            while !store.compact_step(1_000) {}
        }
        let step = match is_selected {
            false => select(&shared, &mut long),
            true => load(&shared, &mut long),
        };
        assert_eq!(step.unwrap_err().code(), Code::OutOfRange);
    }
}

/// The response is consistent despite concurrent writes.
#[test]
fn writers_run_between_the_steps() {
    let shared = filled(40_000);
    let expected = shared.read().store.range(&all()).unwrap();
    let is_done = AtomicBool::new(false);
    let writes = AtomicU64::new(0);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                let n = writes.fetch_add(1, Ordering::Relaxed);
                put(&mut shared.write().store, format!("k{n}"), String::new());
            }
        });
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build()
            .unwrap();
        let before = writes.load(Ordering::Relaxed);
        let response = runtime.block_on(read(&shared, &Caller::default(), &all(), &new_budget()));
        let RangeRead {
            result, revision, ..
        } = response.unwrap();
        let meanwhile = writes.load(Ordering::Relaxed) - before;
        is_done.store(true, Ordering::Relaxed);
        // A read that held the lock throughout would admit two writes: one before and one after.
        assert!(meanwhile > 10, "{meanwhile} writes meanwhile");
        let at_begin = RangeQuery { revision, ..all() };
        assert!(result == shared.read().store.range(&at_begin).unwrap());
        assert!(result.count >= expected.count);
    });
}

/// A fake WAL whose values derive from their positions. Its first reads fail as if the segment were removed.
#[derive(Clone, Default)]
struct Log(Arc<RangeCase>);

#[derive(Default)]
struct RangeCase {
    failures: AtomicU64,
    /// Reads without the state lock, and with it.
    reads: [AtomicU64; 2],
    state: OnceLock<Shared>,
}

impl ValueCursor for Log {
    fn read(&mut self, location: LogRef) -> std::io::Result<Bytes> {
        let RangeCase {
            failures,
            reads,
            state,
        } = &*self.0;
        let is_held = state.get().is_some_and(|state| state.is_locked());
        reads[usize::from(is_held)].fetch_add(1, Ordering::Relaxed);
        let is_gone = failures.load(Ordering::Relaxed) > 0;
        if is_gone {
            failures.fetch_sub(1, Ordering::Relaxed);
            return Err(std::io::ErrorKind::NotFound.into());
        }
        Ok(value_at(location))
    }

    /// Every other value is in the page cache.
    fn read_ready(&mut self, location: LogRef, _: LogRef) -> std::io::Result<Option<Bytes>> {
        let is_held = self.0.state.get().is_some_and(|state| state.is_locked());
        assert!(!is_held, "the WAL is read under the state lock");
        Ok((location.offset % 2 == 1).then(|| value_at(location)))
    }
}

fn value_at(location: LogRef) -> Bytes {
    vec![location.offset as u8; location.len as usize].into()
}

impl ValueSource for Log {
    fn cursor(&self) -> Box<dyn ValueCursor> {
        Box::new(self.clone())
    }
}

#[tokio::test]
async fn the_wal_is_read_without_the_state_lock() {
    for keys in [1, 30, 100, 5_000] {
        let log = Log::default();
        let options = Options {
            inline_bytes_max: 0,
            values: Some(Arc::new(log.clone())),
            ..Options::default()
        };
        let mut store = Store::open(Arc::new(MemoryBackend::new()), options).unwrap();
        // The last ones stay in memory.
        for number in 0..keys + 10 {
            let location = LogRef {
                segment: 1,
                offset: number,
                len: 100,
            };
            let options = PutOptions {
                log: Some(location),
                ..PutOptions::default()
            };
            let value = vec![number as u8; 100];
            let mut txn = store.begin();
            txn.put(format!("k{number:04}").into(), value.into(), 0, options)
                .unwrap();
            txn.commit();
        }
        let query = RangeQuery {
            key: "k0000".into(),
            range_end: match keys {
                1 => Bytes::new(),
                _ => "l".into(),
            },
            ..RangeQuery::default()
        };
        let expected = store.range(&query).unwrap();
        let shared = Arc::new(RwLock::new(Meta::default().restore(store).unwrap()));
        log.0.state.set(shared.clone()).ok().unwrap();
        for failures in [0, 1] {
            log.0.failures.store(failures, Ordering::Relaxed);
            log.0.reads[0].store(0, Ordering::Relaxed);
            let response = read(&shared, &Caller::default(), &query, &new_budget()).await;
            assert!(response.unwrap().result == expected, "{keys} keys");
            let [free, held] = [0, 1].map(|held| log.0.reads[held].load(Ordering::Relaxed));
            assert!(free > 0, "the log was not read");
            // Values that left the WAL are read again under the state lock.
            assert_eq!(held > 0, failures > 0, "{keys} keys: {held} reads");
        }
    }
}

#[tokio::test]
async fn the_first_of_many_sorted_keys_needs_no_budget() {
    let shared = filled(12_000);
    let budget = MemoryBudget::new(1 << 20, Duration::ZERO);
    let _whole = budget.take(2 << 20).await.unwrap();
    for sort_order in [SortOrder::Ascend, SortOrder::Descend] {
        let query = RangeQuery {
            limit: 1,
            sort_order,
            // Most keys have the same version.
            sort_target: SortTarget::Version,
            ..all()
        };
        let expected = shared.read().store.range(&query).unwrap();
        let response = read(&shared, &Caller::default(), &query, &budget).await;
        assert_eq!(response.unwrap().result, expected);
    }
}
