//! Masks the parts of a response that may differ between two correct servers, or between two runs of one.
//!
//! | What | Becomes |
//! |---|---|
//! | order of more than 12 sorted pairs that tie | by key: etcd's sort is not stable above that |
//! | order of leases, of a lease's keys, of alarms, of members | sorted |
//! | sizes and indexes of Status, the value of Hash | 1 if possible |
//! | remaining TTL of a lease | B's, if it is within one second |
//! | a server's version, the storage's version | 3.7, 3 |
//! | the size of a message that is too large | B's, if it is within some bytes: ids have lengths |
//! | leases with `keys_only`, unless sorted by value | 0: etcd 3.7 loses them (its bug 22209) |
//! | ports in URLs | dropped |
//! | spaces in an alarm's text | single |

use std::cmp::Ordering;

use proto::etcdserverpb as pb;
use proto::etcdserverpb::range_request::SortTarget;
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::response_op::Response;
use proto::mvccpb::KeyValue;

use crate::ids::THIS_MEMBER;
use crate::reply::{Outcome, Reply};
use crate::step::Step;

/// Go's sort keeps the order of ties up to this many elements.
const STABLE: usize = 12;

/// Tolerance for a request's size, in bytes, since the IDs in it vary in length.
const IDS: u64 = 64;

/// Canonicalizes one side's outcome.
pub(crate) fn outcome(step: &Step, outcome: &mut Outcome) {
    let Outcome::Reply(reply) = outcome else {
        return;
    };
    match (step, &mut **reply) {
        (Step::Range(request), Reply::Range(reply)) => range(request, reply),
        (Step::RangeStream(request), Reply::RangeStream { whole, .. }) => {
            drop_lost_leases(request, whole)
        }
        (Step::Txn(request), Reply::Txn(reply)) => txn(request, reply),
        (_, Reply::TimeToLive(reply)) => reply.keys.sort(),
        (_, Reply::Leases(reply)) => reply.leases.sort_by_key(|lease| lease.id),
        (_, Reply::Alarm(reply)) => reply
            .alarms
            .sort_by_key(|alarm| (alarm.member_id, alarm.alarm)),
        (_, Reply::Status(reply)) => status(reply),
        (_, Reply::Snapshot(shape)) => short(&mut shape.version),
        (_, Reply::Hash(reply)) => reply.hash = u32::from(reply.hash != 0),
        (
            Step::HashKv {
                comparable: false, ..
            },
            Reply::HashKv(reply),
        ) => reply.hash = u32::from(reply.hash != 0),
        (_, Reply::MemberList(reply)) => members(reply),
        _ => {}
    }
}

/// The size reported by a "message larger than max" error.
fn size(message: &str) -> Option<u64> {
    let rest = message.strip_prefix("grpc: received message larger than max (")?;
    rest.split(' ').next()?.parse().ok()
}

/// Makes A's outcome equal to B's where it is within tolerance.
///
/// `any_ttl` ignores the remaining TTL, for a lease that etcd's lock service or a restart may have renewed.
pub(crate) fn reconcile(a: &mut Outcome, b: &Outcome, any_ttl: bool) {
    if let (Outcome::Error { message: a, .. }, Outcome::Error { message: b, .. }) = (&mut *a, b)
        && let (Some(size_a), Some(size_b)) = (size(a), size(b))
        && size_a.abs_diff(size_b) <= IDS
    {
        a.clone_from(b);
    }
    let (Outcome::Reply(a), Outcome::Reply(b)) = (a, b) else {
        return;
    };
    if let (Reply::TimeToLive(a), Reply::TimeToLive(b)) = (&mut **a, &**b) {
        let both_alive = a.ttl >= 0 && b.ttl >= 0;
        let near = a.ttl.abs_diff(b.ttl) <= 1;
        if both_alive && a.granted_ttl == b.granted_ttl && (near || any_ttl) {
            a.ttl = b.ttl;
        }
    }
}

/// Truncates a storage version, which etcd updates some seconds after its start.
fn short(version: &mut String) {
    if version.starts_with("3.") {
        version.truncate(1);
    }
}

fn status(reply: &mut pb::StatusResponse) {
    short(&mut reply.storage_version);
    reply.version = reply
        .version
        .splitn(3, '.')
        .take(2)
        .collect::<Vec<_>>()
        .join(".");
    let positive = |size: &mut i64| *size = i64::from(*size > 0);
    let in_use = (1..=reply.db_size).contains(&reply.db_size_in_use);
    reply.db_size_in_use = i64::from(in_use);
    positive(&mut reply.db_size);
    let applied = reply.raft_applied_index > 0 && reply.raft_applied_index <= reply.raft_index;
    reply.raft_applied_index = u64::from(applied);
    reply.raft_index = u64::from(reply.raft_index > 0);
    let term = reply.header.as_ref().map(|_| reply.raft_term);
    reply.raft_term = u64::from(term.is_some_and(|term| term > 0));
    for error in &mut reply.errors {
        // "memberID:<number> alarm:NOSPACE": the number is this member's or one from a request. Go's protobuf text
        // format deliberately varies between one space and two.
        *error = error.split_whitespace().collect::<Vec<_>>().join(" ");
        if let Some((head, tail)) = error.split_once(' ')
            && let Some(id) = head.strip_prefix("memberID:")
            && id.len() > 12
        {
            *error = format!("memberID:{THIS_MEMBER} {tail}");
        }
    }
    reply.errors.sort();
}

fn members(reply: &mut pb::MemberListResponse) {
    reply.members.sort_by_key(|member| member.id);
    for member in &mut reply.members {
        let urls = member.peer_ur_ls.iter_mut().chain(&mut member.client_ur_ls);
        for url in urls {
            if let Some((host, _port)) = url.rsplit_once(':') {
                *url = host.to_owned();
            }
        }
    }
}

fn txn(request: &pb::TxnRequest, reply: &mut pb::TxnResponse) {
    let ops = if reply.succeeded {
        &request.success
    } else {
        &request.failure
    };
    for (op, response) in ops.iter().zip(&mut reply.responses) {
        match (&op.request, &mut response.response) {
            (Some(Request::RequestRange(op)), Some(Response::ResponseRange(reply))) => {
                range(op, reply);
            }
            (Some(Request::RequestTxn(op)), Some(Response::ResponseTxn(reply))) => txn(op, reply),
            _ => {}
        }
    }
}

fn range(request: &pb::RangeRequest, reply: &mut pb::RangeResponse) {
    let target = SortTarget::try_from(request.sort_target).unwrap_or(SortTarget::Key);
    drop_lost_leases(request, reply);
    if target == SortTarget::Key || usize::try_from(reply.count).is_ok_and(|n| n <= STABLE) {
        return;
    }
    let kvs = &mut reply.kvs;
    let mut from = 0;
    while from < kvs.len() {
        let same = |kv: &KeyValue| by(target, &kvs[from], kv) == Ordering::Equal;
        let ties = kvs[from..].iter().take_while(|kv| same(kv)).count();
        let cut = reply.more && from + ties == kvs.len();
        let group = &mut kvs[from..from + ties];
        if cut {
            // Which ties the limit cuts off is unspecified.
            group.fill(KeyValue::default());
        }
        group.sort_by(|x, y| x.key.cmp(&y.key));
        from += ties;
    }
}

fn drop_lost_leases(request: &pb::RangeRequest, reply: &mut pb::RangeResponse) {
    if request.keys_only && request.sort_target() != SortTarget::Value {
        reply.kvs.iter_mut().for_each(|kv| kv.lease = 0);
    }
}

/// Compares by the sort target. `keys_only` responses have no values, so all tie by value.
fn by(target: SortTarget, x: &KeyValue, y: &KeyValue) -> Ordering {
    match target {
        SortTarget::Key => x.key.cmp(&y.key),
        SortTarget::Version => x.version.cmp(&y.version),
        SortTarget::Create => x.create_revision.cmp(&y.create_revision),
        SortTarget::Mod => x.mod_revision.cmp(&y.mod_revision),
        SortTarget::Value => x.value.cmp(&y.value),
    }
}
