//! Each kind of request at a hundred times its usual size or number, where Pintle takes other paths than for small ones.

use proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use proto::etcdserverpb::{Compare, HashKvRequest};

use super::build::{
    bytes, cancel, compact, delete, event_texts, events, get, get_at, grant, inner, keys, progress,
    put, put_with, range, range_with, revoke, streamed, time_to_live, txn, txn_of, version, watch,
};
use super::locks::{campaign, leader, lock, observe, unlock};
use super::{Case, holds};
use crate::reply::Reply;
use crate::step::Step;

/// More keys than Pintle reads in one step, or lists as the events of one revision.
const KEYS: usize = 10_500;
const LEASE: i64 = 7;

#[rustfmt::skip]
pub(super) fn cases() -> Vec<Case> {
    vec![
        holds("reads of many keys", many_keys, |reply, _| inner(reply, 1).kvs.len() == KEYS + 1),
        holds("a watched deletion of many keys", watched_deletion, |reply, _| event_texts(reply, 2, 0).len() == KEYS + 2),
        holds("the revocation of many keys", revocation, |reply, _| event_texts(reply, 0, 0).len() == KEYS),
        holds("large keys and values", large_values, |reply, _| event_texts(reply, 0, 0).len() == 10),
        holds("deep nesting", |_| vec![(0..30).fold(put("a", "1"), |step, _| txn_of(vec![step])), get("a")], |reply, _| keys(reply) == ["a"]),
        holds("many leases and renewals", many_leases, |reply, _| matches!(reply, Reply::Leases(reply) if reply.leases.len() == 200)),
        holds("many watches on a stream", many_watches, |reply, _| event_texts(reply, 0, 299) == ["PUT a=2"]),
        holds("long names of locks and elections", long_names, |reply, _| keys(reply).len() == 1),
    ]
}

fn key(number: usize) -> String {
    format!("k{number:05}")
}

/// Writes all keys in one revision, with distinct values and one lease, and then runs `rest`.
fn filled(rest: Vec<Step>) -> Vec<Step> {
    let value = |number: usize| (number * 7_919 % KEYS).to_string();
    let puts = (0..KEYS).map(|number| put_with(key(number), value(number), |r| r.lease = LEASE));
    [vec![grant(LEASE, 1_000), txn_of(puts.collect())], rest].concat()
}

fn hash() -> Step {
    Step::HashKv {
        request: HashKvRequest::default(),
        comparable: true,
    }
}

fn many_keys(revision: i64) -> Vec<Step> {
    let all = || range("k", "l");
    let count = |at| {
        range_with("k", "l", |r| {
            r.count_only = true;
            r.revision = at;
        })
    };
    let top = |target: SortTarget| {
        range_with("k", "l", |r| {
            r.sort_order = SortOrder::Descend.into();
            r.sort_target = target.into();
            r.limit = 3;
        })
    };
    let all_new = || Compare {
        range_end: bytes("l"),
        ..version("k", 1)
    };
    let nested = || txn([all_new()], [top(SortTarget::Key)], [get(key(1))]);
    filled(vec![
        all(),
        streamed(all()),
        txn(
            [all_new()],
            [top(SortTarget::Value), count(0), get("none")],
            [],
        ),
        txn_of(vec![get(key(0)), nested(), txn_of(Vec::new())]),
        txn_of((0..3_000).map(|number| get(key(number))).collect()),
        // Only the last key fails the compare from here on.
        put(key(KEYS - 1), "again"),
        nested(),
        txn(
            [all_new()],
            [put("a", "1")],
            [put("a", "2"), count(revision + 1)],
        ),
        txn_of(vec![all(), get_at("a", revision + 100)]),
        compact(revision + 2),
        txn_of(vec![all(), count(revision + 1)]),
        hash(),
        txn_of(vec![put("kk", "1"), all()]),
    ])
}

fn watched_deletion(revision: i64) -> Vec<Step> {
    filled(vec![
        watch(0, "k", "l", |r| r.prev_kv = true),
        watch(1, key(KEYS - 1), "", |r| r.prev_kv = true),
        watch(1, "z", "", |_| {}),
        watch(1, "quiet", "", |_| {}),
        txn_of(vec![
            put("a", "1"),
            delete("k", "l"),
            put_with("z", "1", |r| r.lease = LEASE),
        ]),
        time_to_live(LEASE),
        hash(),
        watch(2, "a", "\0", |r| r.start_revision = revision + 2),
        progress(2, true),
        events(),
    ])
}

fn revocation(_: i64) -> Vec<Step> {
    filled(vec![
        time_to_live(LEASE),
        watch(0, "k", "l", |_| {}),
        revoke(LEASE),
        hash(),
        progress(0, true),
        events(),
    ])
}

fn large_values(_: i64) -> Vec<Step> {
    let mut steps = vec![watch(0, "k", "l", |r| {
        r.prev_kv = true;
        r.fragment = true;
    })];
    steps.extend((0..5).map(|number| put(key(number).repeat(2_000), vec![b'v'; 500_000])));
    steps.extend([
        range_with("k", "l", |r| r.limit = 50),
        streamed(range("k", "l")),
        txn_of(vec![range("k", "l"), get(key(0).repeat(2_000))]),
        delete("k", "l"),
        progress(0, true),
        events(),
    ]);
    steps
}

fn many_leases(_: i64) -> Vec<Step> {
    let grants = (1..=200).map(|id| grant(id, 1_000 * id));
    let renewals = Step::KeepAlive((1..=201).cycle().take(1_000).collect());
    grants.chain([renewals, Step::Leases]).collect()
}

fn many_watches(_: i64) -> Vec<Step> {
    let mut steps = vec![watch(0, "a", "b", |_| {}); 300];
    steps.extend([put("a", "1"), progress(0, true), events()]);
    steps.extend((0..100).map(|id| cancel(0, id, true)));
    steps.extend([put("a", "2"), progress(0, true), events()]);
    steps
}

fn long_names(_: i64) -> Vec<Step> {
    let name = "n".repeat(10_000);
    vec![
        grant(LEASE, 1_000),
        lock(&name, LEASE, false),
        unlock(&format!("{name}/{LEASE}")),
        campaign(&name, LEASE, &"v".repeat(100_000), false),
        leader(&name),
        observe(&name),
        range("n", "o"),
    ]
}
