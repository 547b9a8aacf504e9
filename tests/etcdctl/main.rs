//! Our etcdctl against the real etcdctl 3.7: the same command lines, in lockstep, on two fresh
//! servers.
//!
//! - [`script`]: `cases.txt`, `members.txt`, `users.txt` and `downgrade.txt`, one command line each, in all
//!   output formats where marked.
//! - [`side`]: one server and one client; ours runs in this process, the real one is a process of
//!   its own.
//! - [`mask`]: times, addresses and server-generated IDs are replaced before comparing.
//! - [`v2`]: the v2 API, `v2.txt`, against etcdctl 3.4 and on its servers.
//! - [`cluster`]: both clients, one after the other, at one cluster of three members.
//! - [`failover`], [`job`], [`settings`]: our client alone, as a [`process`], where it does more than the real one.
//!
//! `PINTLE_TEST_ETCD` replaces our server, and never the real one. A case that differs shows both outputs.

#![allow(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod cluster;
mod failover;
mod help;
mod job;
mod lock;
mod mask;
mod mirror;
mod process;
mod script;
mod settings;
mod side;
mod v2;
mod v2_cluster;
mod watch;

use std::fmt::Write;
use std::time::Duration;

use harness::eventually;

use crate::script::Case;
use crate::side::{Outcome, Side};

/// How long a server's applied index may lag behind its responses.
const APPLY_LIMIT: Duration = Duration::from_secs(10);

#[test]
fn every_command_line_matches_etcdctl() {
    compare(include_str!("cases.txt"), 150);
}

#[test]
fn the_membership_is_changed_as_etcdctl_does() {
    compare(include_str!("members.txt"), 90);
}

#[test]
fn the_cluster_is_downgraded_as_etcdctl_does() {
    compare(include_str!("downgrade.txt"), 30);
}

/// Runs a script with both clients. Fewer lines than `lines_min` would mean that it was not read.
fn compare(script: &str, lines_min: usize) {
    compare_at(Side::ours(), false, script, lines_min);
}

/// Runs a script on this side and on the real one, and compares them.
fn compare_at(mut ours: Side, at_ours: bool, script: &str, lines_min: usize) {
    let mut real = Side::real();
    let cases = script::read(script);
    // Raft indexes differ between the two servers.
    let is_own = |case: &&Case| at_ours && is_status_command(case);
    assert!(cases.len() >= lines_min, "only {} cases", cases.len());
    let mut report = String::new();
    for case in cases.iter().filter(|case| !is_own(case)) {
        let (left, right) = run_until_settled(&mut ours, &mut real, case);
        if left != right {
            describe(&mut report, case, &left, &right);
        }
    }
    assert!(report.is_empty(), "{report}");
}

fn is_status_command(case: &Case) -> bool {
    case.shown.contains("endpoint status")
}

/// Runs a command line on both sides. etcd responds to a proposal, such as a login, before it advances its applied
/// index, so a status may catch either server in between. Both are then retried, which keeps their logs equally long.
fn run_until_settled(ours: &mut Side, real: &mut Side, case: &Case) -> (Outcome, Outcome) {
    let mut outcomes = None;
    // The caller reports any remaining difference.
    let _ = eventually(APPLY_LIMIT, || {
        let (left, right) = outcomes.insert(std::thread::scope(|scope| {
            let left = scope.spawn(|| ours.run(case));
            let right = real.run(case);
            (left.join().unwrap(), right)
        }));
        let both_succeeded = left.code == 0 && right.code == 0;
        !(is_status_command(case) && both_succeeded && left.stdout != right.stdout)
    });
    outcomes.expect("it is tried at least once")
}

/// Appends the differences between two outcomes to the report.
fn describe(report: &mut String, case: &Case, ours: &Outcome, real: &Outcome) {
    writeln!(report, "\n=== line {}: {}", case.line, case.shown).unwrap();
    for (name, outcome) in [("ours", ours), ("etcdctl", real)] {
        writeln!(report, "--- {name}: exit {}", outcome.code).unwrap();
        if ours.stdout != real.stdout {
            let text = outcome.stdout.escape_ascii().to_string();
            writeln!(report, "{}", text.replace("\\n", "\n")).unwrap();
        }
        if ours.stderr != real.stderr {
            writeln!(report, "[stderr] {}", outcome.stderr).unwrap();
        }
    }
}

mod long {
    use super::*;

    #[test]
    fn users_and_roles_are_managed_as_etcdctl_does() {
        compare(include_str!("users.txt"), 200);
    }

    #[test]
    fn etcdctl_manages_users_and_roles_of_our_server_too() {
        compare_at(Side::real_at_ours(), true, include_str!("users.txt"), 200);
    }

    #[test]
    fn etcdctl_downgrades_a_cluster_of_our_server_too() {
        compare_at(
            Side::real_at_ours(),
            true,
            include_str!("downgrade.txt"),
            30,
        );
    }

    #[test]
    fn etcdctl_works_with_our_server_too() {
        compare_at(Side::real_at_ours(), true, include_str!("cases.txt"), 150);
    }
}
