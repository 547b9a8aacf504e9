//! Repeats a revision that does not fit into a transaction with one operation per event.
//!
//! It came from one request within the source's limits, so a small request with the same effect exists: a revocation,
//! range deletions, puts that keep their value, or nested transactions. The target, which is at the revision before,
//! shows which.

use std::collections::BTreeSet;

use bytes::Bytes;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::request_op::Request;
use proto::mvccpb::KeyValue;

use super::changes::{Change, Revision, transaction};
use super::cluster::{Cluster, ZERO, successor};
use super::error::Result;
use super::leases;
use crate::client::method;

/// The default of `--max-txn-ops`.
pub(super) const OPS_MAX: usize = 128;
/// Safely below the default of `--max-request-bytes`.
const BYTES_MAX: usize = 1 << 20;
/// Keys per read of the target.
const PAGE_KEYS: usize = 10_000;

/// A request that makes one revision.
pub(super) enum Condensed {
    Revoke(i64),
    Txn(Vec<Request>),
}

pub(super) fn is_needed(revision: &Revision) -> bool {
    revision.changes.len() > OPS_MAX || revision.bytes() > BYTES_MAX || repeats_a_key(revision)
}

pub(super) async fn condense(target: &mut Cluster, revision: &Revision) -> Result<Condensed> {
    let puts = revision.changes.iter().filter(|change| change.is_put);
    let puts: BTreeSet<&Bytes> = puts.map(|change| &change.pair.key).collect();
    if puts.is_empty()
        && let Some(lease) = revoked_lease(target, &revision.changes).await?
    {
        return Ok(Condensed::Revoke(lease));
    }
    let repeats_a_key = repeats_a_key(revision);
    let mut later_puts = puts.clone();
    let mut requests = Vec::new();
    let ascend = |a: &Change, b: &Change| !a.is_put && !b.is_put && a.pair.key < b.pair.key;
    for run in revision.changes.chunk_by(ascend) {
        if run[0].is_put {
            later_puts.remove(&run[0].pair.key);
            requests.push(run[0].request());
            continue;
        }
        // A transaction may put a key that it has deleted only if the range was open-ended.
        let open = run
            .iter()
            .position(|change| later_puts.contains(&change.pair.key));
        let bounded = &run[..open.unwrap_or(run.len())];
        // A bounded range must not cover a key that is put.
        let has_no_put = |a: &Change, b: &Change| {
            puts.range::<&Bytes, _>(&a.pair.key..=&b.pair.key)
                .next()
                .is_none()
        };
        for mut rest in bounded.chunk_by(has_no_put) {
            while let Some(first) = rest.first() {
                let count = adjacent(target, rest).await?;
                requests.push(delete(first, successor(&rest[count - 1].pair.key)));
                rest = &rest[count..];
            }
        }
        requests.extend(open.map(|at| delete(&run[at], ZERO)));
    }
    if revision.bytes() > BYTES_MAX && !repeats_a_key {
        requests = target.each(requests, omit_unchanged_value).await?;
    }
    Ok(Condensed::Txn(nest(requests, repeats_a_key)))
}

fn repeats_a_key(revision: &Revision) -> bool {
    let mut keys = BTreeSet::new();
    !revision
        .changes
        .iter()
        .all(|change| keys.insert(&change.pair.key))
}

/// The lease whose revocation deletes exactly these keys, in this order.
async fn revoked_lease(target: &mut Cluster, deletions: &[Change]) -> Result<Option<i64>> {
    let first = get(target, &deletions[0].pair.key).await?;
    let Some(first) = first.filter(|pair| pair.lease != 0) else {
        return Ok(None);
    };
    let mut keys = leases::look_up(target, first.lease, true)
        .await?
        .unwrap_or_default()
        .keys;
    keys.sort();
    let deleted = deletions.iter().map(|change| &change.pair.key);
    Ok(deleted.eq(&keys).then_some(first.lease))
}

/// How many of these ascending keys, from the first on, have no other key between them.
async fn adjacent(target: &mut Cluster, deletions: &[Change]) -> Result<usize> {
    let mut count = 1;
    for page in deletions[1..].chunks(PAGE_KEYS) {
        let request = pb::RangeRequest {
            key: successor(&deletions[count - 1].pair.key),
            range_end: successor(&page[page.len() - 1].pair.key),
            limit: page.len() as i64,
            keys_only: true,
            ..Default::default()
        };
        let present = target.call(&method::RANGE, request).await?.kvs;
        let equal = present
            .iter()
            .zip(page)
            .take_while(|(pair, change)| pair.key == change.pair.key)
            .count();
        count += equal;
        if equal < page.len() {
            break;
        }
    }
    Ok(count)
}

async fn omit_unchanged_value(mut target: Cluster, mut request: Request) -> Result<Request> {
    if let Request::RequestPut(put) = &mut request
        && get(&mut target, &put.key)
            .await?
            .is_some_and(|pair| pair.value == put.value)
    {
        put.value.clear();
        put.ignore_value = true;
    }
    Ok(request)
}

/// Groups requests into nested transactions, since the limit applies to the sum of one transaction per level. A key may
/// be put and then deleted only in separate ones.
fn nest(mut requests: Vec<Request>, repeats_a_key: bool) -> Vec<Request> {
    let group =
        |requests: &[Request]| Request::RequestTxn(transaction(Vec::new(), requests.to_vec()));
    let mut left = OPS_MAX;
    if repeats_a_key {
        requests = requests.chunks(1).map(group).collect();
        left -= 1;
    }
    let width = OPS_MAX / 8;
    while requests.len() > left {
        requests = requests.chunks(width).map(group).collect();
        left -= width;
    }
    requests
}

fn delete(first: &Change, range_end: Bytes) -> Request {
    Request::RequestDeleteRange(pb::DeleteRangeRequest {
        key: first.pair.key.clone(),
        range_end,
        prev_kv: false,
    })
}

async fn get(target: &mut Cluster, key: &Bytes) -> Result<Option<KeyValue>> {
    let request = pb::RangeRequest {
        key: key.clone(),
        ..Default::default()
    };
    Ok(target.call(&method::RANGE, request).await?.kvs.pop())
}
