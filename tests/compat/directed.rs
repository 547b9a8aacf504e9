//! Directed test cases for known etcd behaviour. The steps run on both sides, which must agree, and the last outcome
//! must match the case's expectation, which also catches a wrong expectation. For a deliberate difference, the case has
//! one expectation per side.
//!
//! Every case starts on a store without keys, leases, alarms and watches; its steps get the
//! revision the store has then. Only compactions outlast a case.
//!
//! `PINTLE_COMPAT_SHOW=1` prints every outcome.

mod build;
mod compaction;
mod expiry;
mod leases;
mod limits;
mod locks;
mod maintenance;
mod oversized;
mod range;
mod txn;
mod txn_checks;
mod watch;
mod watch_history;
mod wire;
mod write;

use std::fmt::Write as _;
use std::io::Write as _;

use anyhow::{anyhow, bail};
use proto::etcdserverpb::alarm_request::AlarmAction;
use proto::etcdserverpb::{AlarmRequest, LeaseRevokeRequest};
use tonic::Code;

use crate::difference::cut;
use crate::pair::{Pair, Servers};
use crate::reply::{Outcome, Reply};
use crate::step::{Step, WatchStep};

/// Named steps and their expected outcome.
struct Case {
    name: &'static str,
    steps: fn(i64) -> Vec<Step>,
    expect: Expect,
    /// Pintle's behaviour, if it differs deliberately.
    ours: Option<Ours>,
}

/// How the server under test differs.
enum Ours {
    /// The last step has this outcome; earlier steps may differ as well.
    Returns(Expect),
    /// The case runs only on Pintle, since its last step crashes etcd.
    Only,
}

/// The expected outcome of the last step.
#[derive(Clone, Copy)]
enum Expect {
    /// This error status.
    Rejected(Code, &'static str),
    /// A response that satisfies the predicate, which also gets the revision at the start of the case.
    Satisfies(fn(&Reply, i64) -> bool),
    /// One of the two, depending on timing.
    Either(&'static Expect, &'static Expect),
    /// No response before the timeout.
    Blocks,
    /// The connection is lost, because the server crashes.
    Crashes,
}

/// Cases that share a pair of servers with these flags.
pub(crate) struct Group {
    flags: &'static [&'static str],
    cases: Vec<Case>,
}

fn case(name: &'static str, steps: fn(i64) -> Vec<Step>, expect: Expect) -> Case {
    Case {
        name,
        steps,
        expect,
        ours: None,
    }
}

/// A case in which the servers differ deliberately.
fn differs(name: &'static str, steps: fn(i64) -> Vec<Step>, ours: Expect, etcd: Expect) -> Case {
    Case {
        ours: Some(Ours::Returns(ours)),
        ..case(name, steps, etcd)
    }
}

/// A case that runs only on Pintle, because it crashes etcd.
fn pintle_only(name: &'static str, steps: fn(i64) -> Vec<Step>, ours: Expect) -> Case {
    Case {
        ours: Some(Ours::Only),
        ..case(name, steps, ours)
    }
}

fn rejected(
    name: &'static str,
    steps: fn(i64) -> Vec<Step>,
    code: Code,
    message: &'static str,
) -> Case {
    let expect = Expect::Rejected(code, message);
    case(name, steps, expect)
}

fn holds(name: &'static str, steps: fn(i64) -> Vec<Step>, check: fn(&Reply, i64) -> bool) -> Case {
    let expect = Expect::Satisfies(check);
    case(name, steps, expect)
}

fn blocks(name: &'static str, steps: fn(i64) -> Vec<Step>) -> Case {
    let expect = Expect::Blocks;
    case(name, steps, expect)
}

pub(crate) fn kv() -> Group {
    group(&[], [range::cases(), write::cases()])
}

pub(crate) fn txn() -> Group {
    group(&[], [txn::cases(), txn_checks::cases()])
}

/// Compact, and what it does to reads and watches.
pub(crate) fn compaction() -> Group {
    group(&[], [compaction::cases(), watch_history::cases()])
}

pub(crate) fn leases() -> Group {
    group(&[], [leases::cases(), expiry::cases()])
}

pub(crate) fn watch() -> Group {
    let flags = &["--watch-progress-notify-interval=300ms"];
    group(flags, [watch::cases()])
}

/// Maintenance, Cluster, AuthStatus and health.
pub(crate) fn maintenance() -> Group {
    group(&[], [maintenance::cases()])
}

/// Limits that flags set.
pub(crate) fn limits() -> Group {
    let flags = &[
        "--quota-backend-bytes=1048576",
        "--max-txn-ops=4",
        "--max-request-bytes=2000000",
    ];
    group(flags, [limits::cases()])
}

/// Requests of a hundred times their usual size or number.
pub(crate) fn oversized() -> Group {
    group(&["--max-txn-ops=12800"], [oversized::cases()])
}

/// Lock and Election.
pub(crate) fn locks() -> Group {
    group(&[], [locks::cases()])
}

/// The gRPC transport.
pub(crate) fn wire() -> Group {
    group(&[], [wire::cases()])
}

fn group<const N: usize>(flags: &'static [&'static str], cases: [Vec<Case>; N]) -> Group {
    Group {
        flags,
        cases: cases.into_iter().flatten().collect(),
    }
}

/// Runs a group and reports all failed cases.
pub(crate) async fn check(group: Group) -> anyhow::Result<()> {
    let servers = Servers::find()?.flags(group.flags);
    let mut pair = Pair::start(&servers).await?;
    let mut report = String::new();
    let mut failed = 0;
    let total = group.cases.len();
    for case in group.cases {
        let result = match &case.ours {
            None => check_same(&mut pair, &case).await,
            Some(Ours::Returns(_)) if servers.a == servers.b => check_same(&mut pair, &case).await,
            Some(Ours::Only) if servers.a == servers.b => continue,
            Some(Ours::Returns(ours)) => check_each(&mut pair, &case, ours).await,
            Some(Ours::Only) => check_pintle_only(&mut pair, &case).await,
        };
        if let Err(text) = &result {
            failed += 1;
            let _ = writeln!(report, "=== {}\n{text}", case.name);
        }
        if result.is_err() || matches!(case.ours, Some(Ours::Returns(_))) {
            pair = Pair::start(&servers).await?;
        }
    }
    anyhow::ensure!(failed == 0, "{failed} of {total} cases\n{report}");
    Ok(())
}

/// Checks that both sides have the same, expected outcome.
async fn check_same(pair: &mut Pair, case: &Case) -> anyhow::Result<()> {
    let revision = clean(pair).await?;
    let mut last = Outcome::Blocked;
    for step in (case.steps)(revision) {
        last = pair
            .run(&step)
            .await
            .map_err(|difference| anyhow!("{}\n{}", difference.kind, difference.report()))?;
    }
    show(case, &last);
    check_outcome(&case.expect, &last, revision).map_err(|shown| anyhow!("on both sides: {shown}"))
}

/// Checks each side against its own expectation.
async fn check_each(pair: &mut Pair, case: &Case, ours: &Expect) -> anyhow::Result<()> {
    let revision = clean(pair).await?;
    let mut last = (Outcome::Blocked, Outcome::Blocked);
    for step in (case.steps)(revision) {
        last = pair.run_without_comparing(&step).await;
    }
    show(case, &last.0);
    check_outcome(ours, &last.0, revision).map_err(|shown| anyhow!("on our side: {shown}"))?;
    show(case, &last.1);
    check_outcome(&case.expect, &last.1, revision)
        .map_err(|shown| anyhow!("on etcd's side: {shown}"))
}

/// Checks only Pintle, whose state must not change.
async fn check_pintle_only(pair: &mut Pair, case: &Case) -> anyhow::Result<()> {
    let revision = clean(pair).await?;
    let mut last = Outcome::Blocked;
    for step in (case.steps)(revision) {
        last = pair.run_ours(&step).await;
    }
    show(case, &last);
    check_outcome(&case.expect, &last, revision).map_err(|shown| anyhow!("on our side: {shown}"))
}

fn show(case: &Case, last: &Outcome) {
    if std::env::var_os("PINTLE_COMPAT_SHOW").is_some() {
        let shown = cut(&format!("{last:?}"), 1500);
        let _ = writeln!(std::io::stderr(), "{}: {shown}", case.name);
    }
}

fn check_outcome(expect: &Expect, last: &Outcome, revision: i64) -> anyhow::Result<()> {
    let good = match (expect, last) {
        (Expect::Rejected(code, text), Outcome::Error { code: c, message }) => {
            code == c && text == message
        }
        (Expect::Satisfies(check), Outcome::Reply(reply)) => check(reply, revision),
        (Expect::Either(one, other), _) => {
            check_outcome(one, last, revision).is_ok()
                || check_outcome(other, last, revision).is_ok()
        }
        (Expect::Blocks, Outcome::Blocked) => true,
        // As in `Side::is_gone`.
        (Expect::Crashes, Outcome::Error { message, .. }) => message.contains("error"),
        _ => false,
    };
    if good {
        return Ok(());
    }
    let shown = cut(&format!("{last:#?}"), 4000);
    bail!("not as expected: {shown}")
}

/// Removes all keys, leases, alarms and watches, and returns the revision.
async fn clean(pair: &mut Pair) -> anyhow::Result<i64> {
    for stream in 0..4 {
        run(pair, Step::Watch(WatchStep::Close { stream })).await?;
    }
    let alarms = AlarmRequest {
        action: AlarmAction::Get as i32,
        ..AlarmRequest::default()
    };
    if let Reply::Alarm(reply) = run(pair, Step::Alarm(alarms)).await? {
        for alarm in reply.alarms {
            let disarm = AlarmRequest {
                action: AlarmAction::Deactivate as i32,
                member_id: alarm.member_id,
                alarm: alarm.alarm,
            };
            run(pair, Step::Alarm(disarm)).await?;
        }
    }
    if let Reply::Leases(reply) = run(pair, Step::Leases).await? {
        for lease in reply.leases {
            run(pair, Step::Revoke(LeaseRevokeRequest { id: lease.id })).await?;
        }
    }
    let reply = run(pair, build::delete("\0", "\0")).await?;
    Ok(build::revision(&reply))
}

async fn run(pair: &mut Pair, step: Step) -> anyhow::Result<Reply> {
    match pair.run(&step).await {
        Ok(Outcome::Reply(reply)) => Ok(*reply),
        Ok(other) => bail!("cannot clean up: {step:?}: {other:?}"),
        Err(difference) => bail!("while cleaning up: {}", difference.report()),
    }
}
