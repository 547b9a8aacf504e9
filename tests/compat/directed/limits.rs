//! Limits that flags set: a quota of 1 MiB, 4 operations in a txn, requests of 2,000,000 bytes.
//!
//! The quota differs from etcd's (docs/adr/0005): it counts the data and not the file, an oversized request raises no
//! alarm, and the alarm clears once space is freed.

use proto::etcdserverpb::alarm_request::AlarmAction;
use proto::etcdserverpb::{AlarmMember, AlarmRequest, AlarmType};
use tonic::Code::{InvalidArgument, ResourceExhausted};

use super::Expect::{Either, Rejected, Satisfies};
use super::build::{compact, delete, get, grant, keys, put, range, revision, txn, txn_of};
use super::{Case, differs, holds, rejected};
use crate::ids::THIS_MEMBER;
use crate::reply::Reply;
use crate::step::Step;

fn alarm(action: AlarmAction) -> Step {
    Step::Alarm(AlarmRequest {
        action: action as i32,
        member_id: THIS_MEMBER,
        alarm: AlarmType::Nospace as i32,
    })
}

/// A put with a value of this size.
fn sized(bytes: usize) -> Step {
    put("big", vec![b'x'; bytes])
}

/// Fills the quota, waits for the alarm, and runs `last`. etcd's file grows some time after a put, so it may take
/// another put to raise the alarm.
fn full(last: Vec<Step>) -> Vec<Step> {
    let mut steps = vec![put("a", "1")];
    steps.extend((0..40).map(|_| sized(40_000)));
    steps.push(Step::AwaitAlarms {
        raised: true,
        seconds: 1,
    });
    steps.extend([sized(40_000), await_alarms(true)]);
    steps.extend(last);
    steps
}

/// Deletes and compacts the filler data. The puts that etcd accepted are all below a revision that Pintle has also
/// reached.
fn emptied(revision: i64, last: Vec<Step>) -> Vec<Step> {
    let mut steps = vec![delete("\0", "\0"), compact(revision + 20)];
    steps.extend(last);
    steps
}

fn await_alarms(raised: bool) -> Step {
    Step::AwaitAlarms { raised, seconds: 5 }
}

fn condition_met(reply: &Reply, _: i64) -> bool {
    matches!(reply, Reply::Waited(true))
}

fn timed_out(reply: &Reply, _: i64) -> bool {
    matches!(reply, Reply::Waited(false))
}

fn is_raised(reply: &Reply, _: i64) -> bool {
    let alarm = AlarmMember {
        member_id: THIS_MEMBER,
        alarm: AlarmType::Nospace as i32,
    };
    matches!(reply, Reply::Alarm(reply) if reply.alarms == [alarm])
}

fn is_off(reply: &Reply, _: i64) -> bool {
    matches!(reply, Reply::Alarm(reply) if reply.alarms.is_empty())
}

const NO_SPACE: &str = "etcdserver: mvcc: database space exceeded";
const FULL: super::Expect = Rejected(ResourceExhausted, NO_SPACE);
const THROUGH: super::Expect = Satisfies(|reply, r| revision(reply) > r);

pub(super) fn cases() -> Vec<Case> {
    let mut cases = sizes();
    cases.extend(oversized());
    cases.extend(filled());
    cases.extend(cleared());
    cases
}

#[rustfmt::skip]
fn sizes() -> Vec<Case> {
    vec![
        holds("as many operations as the flag allows", |_| vec![txn_of(vec![get("a"); 4])], |reply, _| matches!(reply, Reply::Txn(_))),
        rejected("one operation more", |_| vec![txn_of(vec![get("a"); 5])], InvalidArgument, "etcdserver: too many operations in txn request"),
        rejected("a message over the flag's limit and 512 KiB", |_| vec![sized(2_524_288)], ResourceExhausted, "grpc: received message larger than max (2524298 vs. 2524288)"),
        rejected("a request over the flag's limit", |_| vec![delete(vec![b'x'; 2_000_001], "")], InvalidArgument, "etcdserver: request is too large"),
        holds("a request below it", |_| vec![delete(vec![b'x'; 1_999_000], "")], |reply, r| revision(reply) == r),
        holds("status reports the quota", |_| vec![Step::Status], |reply, _| matches!(reply, Reply::Status(reply) if reply.db_size_quota == 1_048_576)),
    ]
}

/// One request that would not fit.
#[rustfmt::skip]
fn oversized() -> Vec<Case> {
    vec![
        differs("the quota is checked before the size", |_| vec![sized(2_000_001)], FULL, FULL),
        differs("a put that exceeds the quota", |_| vec![sized(1_600_000)], FULL, FULL),
        differs("the quota counts a txn by its larger branch", |_| vec![txn([], [], [sized(1_600_000)])], FULL, FULL),
        differs("it raises the alarm in etcd alone", |_| vec![sized(1_600_000), alarm(AlarmAction::Get)], Satisfies(is_off), Satisfies(is_raised)),
        differs("then etcd rejects a small put too", |_| vec![sized(1_600_000), put("a", "1")], Satisfies(|reply, r| revision(reply) == r + 1), FULL),
        differs("a small put succeeds once the alarm is disarmed", |_| vec![sized(1_600_000), alarm(AlarmAction::Deactivate), put("a", "1")],
            Satisfies(|reply, r| revision(reply) == r + 1), Satisfies(|reply, r| revision(reply) == r + 1)),
    ]
}

/// A store at its quota.
#[rustfmt::skip]
fn filled() -> Vec<Case> {
    vec![
        differs("a full store raises the alarm", |_| full(vec![alarm(AlarmAction::Get)]), Satisfies(is_raised), Satisfies(is_raised)),
        differs("then a small put is rejected", |_| full(vec![put("b", "1")]), FULL, FULL),
        differs("so is a txn with a put", |_| full(vec![txn_of(vec![get("a"), put("b", "1")])]), FULL, FULL),
        differs("so is a lease", |_| full(vec![grant(7, 1000)]), FULL, FULL),
        differs("a read is not", |_| full(vec![range("\0", "\0")]), Satisfies(|reply, _| keys(reply) == ["a", "big"]), Satisfies(|reply, _| keys(reply) == ["a", "big"])),
        differs("a delete is not", |_| full(vec![delete("a", "")]), THROUGH, THROUGH),
        differs("nor is a txn of deletes", |_| full(vec![txn_of(vec![delete("a", "")])]), THROUGH, THROUGH),
        differs("nor is a compaction", |r| full(vec![compact(r + 5)]), THROUGH, THROUGH),
        // etcd's file grows in steps at its periodic commits, so whether a small put still fits there depends on timing.
        differs("what still fits does so once the alarm is disarmed by hand", |_| full(vec![alarm(AlarmAction::Deactivate), put("b", "1")]), THROUGH, Either(&FULL, &THROUGH)),
        differs("what does not fit raises it again", |_| full(vec![alarm(AlarmAction::Deactivate), sized(40_000), await_alarms(true)]), Satisfies(condition_met), Satisfies(condition_met)),
    ]
}

/// A store in which space has been freed.
#[rustfmt::skip]
fn cleared() -> Vec<Case> {
    vec![
        differs("freeing space clears the alarm in Pintle", |r| full(emptied(r, vec![await_alarms(false)])), Satisfies(condition_met), Satisfies(timed_out)),
        differs("then a put succeeds", |r| full(emptied(r, vec![await_alarms(false), put("b", "1")])), Satisfies(|reply, r| revision(reply) > r), FULL),
        differs("and the alarm stays off", |r| full(emptied(r, vec![await_alarms(false), await_alarms(true)])), Satisfies(timed_out), Satisfies(condition_met)),
        differs("a delete without a compaction frees no space", |_| full(vec![delete("\0", "\0"), Step::AwaitAlarms { raised: false, seconds: 2 }]), Satisfies(timed_out), Satisfies(timed_out)),
        differs("an operator's alarm stays on despite free space", |_| vec![alarm(AlarmAction::Activate), Step::AwaitAlarms { raised: false, seconds: 3 }], Satisfies(timed_out), Satisfies(timed_out)),
        differs("also where the quota raised it first", |r| full(emptied(r, vec![])).into_iter().flat_map(|step| match step {
                Step::DeleteRange(_) => vec![alarm(AlarmAction::Activate), step],
                other => vec![other],
            }).chain([Step::AwaitAlarms { raised: false, seconds: 3 }]).collect(), Satisfies(timed_out), Satisfies(timed_out)),
    ]
}
