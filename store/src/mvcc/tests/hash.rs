//! Tests of HashKV against values recorded from etcd 3.7.1.
//!
//! `hash.ops` has the operations that etcdctl sent to a real etcd, and the results of `endpoint hashkv` in between, one
//! per line:
//!
//! ```text
//! new N                          a fresh store
//! put KEY VALUE LEASE            del KEY END ("-": only KEY)
//! begin ... commit               several of these in one transaction
//! compact REV                    physical, so that etcd has finished it
//! hash REV HASH COMPACTED AT     requested with --rev REV
//! stored REV HASH COMPACTED AT   requested at the revision just compacted
//! revision REV
//! ```

use std::sync::Arc;

use bytes::Bytes;

use crate::backend::MemoryBackend;
use crate::mvcc::{Begun, HashKv, HashPlan, Options, Planned, PutOptions, Store, WriteTxn};

const OPS: &str = include_str!("hash.ops");

fn fresh() -> (Arc<MemoryBackend>, Store) {
    let backend = Arc::new(MemoryBackend::new());
    let store = Store::open(backend.clone(), options()).unwrap();
    (backend, store)
}

fn options() -> Options {
    Options {
        chunk_bytes: 500,
        ..Options::default()
    }
}

fn write(txn: &mut WriteTxn<'_>, words: &[&'static str]) {
    match words {
        ["put", key, value, lease] => {
            let (key, value) = (Bytes::from(*key), Bytes::from(*value));
            txn.put(key, value, lease.parse().unwrap(), PutOptions::default())
                .unwrap();
        }
        ["del", "\\0", _] => {
            txn.delete_range(b"\0", b"\0", false).unwrap();
        }
        ["del", key, end] => {
            let end = if *end == "-" { "" } else { end };
            txn.delete_range(key.as_bytes(), end.as_bytes(), false)
                .unwrap();
        }
        other => panic!("{other:?}"),
    }
}

/// Prepares the hash slice by slice, and computes it.
fn hashed(store: &mut Store, mut plan: HashPlan) -> HashKv {
    while !plan.step(store) {}
    match plan.begin(store) {
        Begun::Job(job) => job.run().unwrap(),
        Begun::Busy(_) => panic!("no checkpoint is running"),
        Begun::Stale => panic!("nothing was removed"),
    }
}

/// Replays all operations. `compacting` sets how soon physical compaction follows, and `checkpoint_every` how often the
/// store is checkpointed and reopened.
fn replay(compacting: bool, checkpoint_every: usize) {
    let (mut backend, mut store) = fresh();
    let mut compared = 0;
    let (mut compacted, mut stored) = (-1, None);
    let mut lines = OPS.lines().enumerate();
    while let Some((number, line)) = lines.next() {
        let words: Vec<&'static str> = line.split(' ').collect();
        match words[..] {
            ["new", _] => {
                (backend, store) = fresh();
                compacted = -1;
            }
            ["begin"] => {
                let mut txn = store.begin();
                for (_, line) in lines.by_ref().take_while(|(_, line)| *line != "commit") {
                    write(&mut txn, &line.split(' ').collect::<Vec<_>>());
                }
                txn.commit();
            }
            ["put" | "del", ..] => {
                let mut txn = store.begin();
                write(&mut txn, &words);
                txn.commit();
            }
            ["compact", revision] => {
                let previous = compacted;
                compacted = revision.parse().unwrap();
                store.compact(compacted).unwrap();
                let plan = store.plan_compaction_hash(previous, compacted);
                stored = Some(hashed(&mut store, plan));
                while compacting && !store.compact_step(3) {}
            }
            [kind @ ("hash" | "stored"), revision, hash, compacted, at] => {
                let found = match kind {
                    "hash" => {
                        let revision = revision.parse().unwrap();
                        let aside = match store.plan_hash(revision).unwrap() {
                            Planned::Known(hash) => hash,
                            Planned::New(plan) => hashed(&mut store, plan),
                        };
                        let found = store.hash_kv(revision).unwrap();
                        assert_eq!(aside, found, "line {}: {line}", number + 1);
                        found
                    }
                    _ => stored.unwrap(),
                };
                let found = (found.hash, found.compact_revision, found.hash_revision);
                let expected = (
                    hash.parse().unwrap(),
                    compacted.parse().unwrap(),
                    at.parse().unwrap(),
                );
                assert_eq!(found, expected, "line {}: {line}", number + 1);
                compared += 1;
            }
            ["revision", revision] => {
                assert_eq!(store.revision(), revision.parse::<i64>().unwrap())
            }
            _ => panic!("line {}: {line}", number + 1),
        }
        if number % checkpoint_every == checkpoint_every - 1 {
            let job = store.begin_checkpoint(Vec::new());
            store.finish_checkpoint(job.run().unwrap());
            store = Store::open(backend.clone(), options()).unwrap();
        }
    }
    assert!(compared > 50, "only {compared} hashes were compared");
}

#[test]
fn equals_etcds_when_all_is_in_memory() {
    replay(true, usize::MAX);
}

#[test]
fn equals_etcds_while_removal_is_pending() {
    replay(false, usize::MAX);
}

#[test]
fn equals_etcds_across_checkpoints() {
    for every in [1, 7, 50] {
        replay(true, every);
        replay(false, every);
    }
}

#[test]
fn a_compaction_at_revision_0_does_not_mean_the_newest() {
    let mut store = Store::open(Arc::new(MemoryBackend::new()), options()).unwrap();
    store.compact(0).unwrap();
    let plan = store.plan_compaction_hash(-1, 0);
    let hash = hashed(&mut store, plan);
    store.remember_hash(hash);
    assert_eq!(store.hash_kv(0).unwrap().hash_revision, 1);
}

#[test]
fn a_plan_is_stale_once_its_versions_are_removed() {
    let filled = || {
        let (_, mut store) = fresh();
        for value in ["1", "2"] {
            let mut txn = store.begin();
            write(&mut txn, &["put", "a", value, "0"]);
            txn.commit();
        }
        store
    };
    let plan = |store: &Store| match store.plan_hash(3).unwrap() {
        Planned::New(mut plan) => {
            while !plan.step(store) {}
            plan
        }
        Planned::Known(hash) => panic!("{hash:?} was never computed"),
    };
    let mut store = filled();
    let before = plan(&store);
    store.compact(3).unwrap();
    while !store.compact_step(1) {}
    assert!(matches!(before.begin(&mut store), Begun::Stale));
    let foreign = plan(&filled());
    assert!(matches!(foreign.begin(&mut filled()), Begun::Stale));
}
