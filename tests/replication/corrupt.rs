//! Corruption checks: a member whose data differs is detected by its peers and by itself.
//!
//! Checksums would catch damaged files earlier. So the same cluster is bootstrapped twice, with the same IDs but
//! different values, and one member of the second run joins those of the first. Raft cannot detect that: the logs have
//! the same length and term.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use harness::{Cluster, ClusterOptions, DEADLINE, eventually, output, peers, wait_until};

use crate::SERIAL;

/// The member from the other history.
const DIVERGED: usize = 2;
/// Bootstrap attempts until two successive histories have the same term, since an election may fail.
const BOOTSTRAP_ATTEMPTS: usize = 12;

#[test]
fn a_diverged_member_does_not_start() {
    let _serial = SERIAL.blocking_lock();
    let mut cluster = with_diverged_member(&["--feature-gates=InitialCorruptCheck=true"]);
    cluster.launch(&[0, 1]).unwrap();
    let text = format!(
        "{} found data inconsistency with peers",
        id(&cluster, DIVERGED)
    );
    cluster.spawn(DIVERGED).unwrap();
    let ended = eventually(DEADLINE, || !cluster.is_running(DIVERGED));
    assert!(ended, "the member with other data starts");
    let log = cluster.log(DIVERGED);
    assert!(log.contains(&text), "{text} is not in the log:\n{log}");
    succeed(&cluster, &["put", "a", "three"]);
}

/// Three members that are down, of which the last has another history.
fn with_diverged_member(flags: &[&str]) -> Cluster {
    let options = ClusterOptions::new(harness::binary("etcd").unwrap(), 3);
    let mut cluster = Cluster::start(options.flags(flags.iter().copied())).unwrap();
    let mut previous = history(&mut cluster, "one");
    let kept = |member: usize| cluster.data_dir(member).with_extension("kept");
    let kept: Vec<_> = (0..cluster.len()).map(kept).collect();
    let mut found = false;
    for attempt in 0..BOOTSTRAP_ATTEMPTS {
        for (member, kept) in kept.iter().enumerate() {
            fs::rename(cluster.data_dir(member), kept).unwrap();
        }
        cluster.launch(&[0, 1, 2]).unwrap();
        let latest = history(&mut cluster, &format!("{attempt:03}"));
        found = latest == previous;
        if found {
            break;
        }
        previous = latest;
        for kept in &kept {
            fs::remove_dir_all(kept).unwrap();
        }
    }
    assert!(found, "no two successive histories have the same term");
    for (member, kept) in kept.iter().enumerate() {
        if member != DIVERGED {
            fs::remove_dir_all(cluster.data_dir(member)).unwrap();
            fs::rename(kept, cluster.data_dir(member)).unwrap();
        }
    }
    cluster
}

/// Writes a few keys and stops all members and returns the term and the log's length.
fn history(cluster: &mut Cluster, value: &str) -> String {
    for key in ["a", "b", "c", "d", "e"] {
        succeed(cluster, &["put", key, value]);
    }
    let mut terms = String::new();
    let settled = eventually(DEADLINE, || {
        let Some((true, text)) = run(cluster, &["endpoint", "status", "-w", "json"]) else {
            return false;
        };
        let statuses: Vec<serde_json::Value> = serde_json::from_str(&text).unwrap_or_default();
        let positions: Vec<String> = statuses
            .iter()
            .map(|one| {
                let status = &one["Status"];
                format!("{} {}", status["raftTerm"], status["raftAppliedIndex"])
            })
            .collect();
        terms = positions.first().cloned().unwrap_or_default();
        positions.len() == cluster.len() && positions.iter().all(|position| *position == terms)
    });
    assert!(settled, "the members do not settle");
    for member in 0..cluster.len() {
        cluster.kill(member);
    }
    terms
}

/// Waits for an alarm for the diverged member only.
fn await_alarm(cluster: &Cluster) {
    let diverged = u64::from_str_radix(&id(cluster, DIVERGED), 16).unwrap();
    let expected = format!("memberID:{diverged} alarm:CORRUPT");
    let mut shown = String::new();
    let raised = eventually(DEADLINE, || {
        if let Some((true, text)) = run(cluster, &["alarm", "list"]) {
            shown = text.split_whitespace().collect::<Vec<_>>().join(" ");
        }
        !shown.is_empty()
    });
    assert!(raised, "no alarm");
    assert_eq!(shown, expected);
}

fn assert_writes_rejected(cluster: &Cluster) {
    let (succeeded, text) = run(cluster, &["put", "a", "three"]).unwrap();
    assert!(
        !succeeded && text.contains("etcdserver: corrupt cluster"),
        "{text}"
    );
}

/// A member's id in hexadecimal digits.
fn id(cluster: &Cluster, member: usize) -> String {
    let name = cluster.name(member).to_owned();
    let list = succeed(cluster, &["member", "list"]);
    let line = list
        .lines()
        .find(|line| line.split(", ").nth(2) == Some(&*name));
    line.unwrap().split(", ").next().unwrap().to_owned()
}

/// Runs a command until it succeeds.
fn succeed(cluster: &Cluster, arguments: &[&str]) -> String {
    let start = Instant::now();
    loop {
        match run(cluster, arguments) {
            Some((true, text)) => return text,
            other => assert!(start.elapsed() < DEADLINE, "{arguments:?}: {other:?}"),
        }
    }
}

/// Whether a command of the real etcdctl succeeded, and its output.
fn run(cluster: &Cluster, arguments: &[&str]) -> Option<(bool, String)> {
    let endpoints: Vec<String> = (0..cluster.len())
        .map(|member| cluster.endpoint(member))
        .collect();
    let mut command = Command::new(peers::etcdctl().unwrap());
    command
        .env_clear()
        .env("ETCDCTL_ENDPOINTS", endpoints.join(","))
        .args(arguments);
    let output = output(&mut command, Duration::from_secs(30)).ok()?;
    let mut text = String::from_utf8_lossy(&output.stdout).into_owned();
    if !output.status.success() {
        text += &String::from_utf8_lossy(&output.stderr);
    }
    Some((output.status.success(), text))
}

mod long {
    use super::*;

    #[test]
    fn the_leader_detects_a_diverged_member() {
        let _serial = SERIAL.blocking_lock();
        let mut cluster = with_diverged_member(&["--corrupt-check-time=1s"]);
        // As in etcd, the leader trusts its own data, so the diverged member must not lead.
        cluster.launch(&[0, 1]).unwrap();
        cluster.launch(&[DIVERGED]).unwrap();
        await_alarm(&cluster);
        assert_writes_rejected(&cluster);
    }

    #[test]
    fn the_compaction_hash_check_detects_a_diverged_member() {
        let _serial = SERIAL.blocking_lock();
        let mut cluster = with_diverged_member(&[
            "--feature-gates=CompactHashCheck=true",
            "--compact-hash-check-time=1s",
        ]);
        // Both sound members compact first. If the leader saw only the stranger's hash and its own, there would be no
        // majority, and the alarm would name the whole cluster.
        cluster.launch(&[0, 1]).unwrap();
        succeed(&cluster, &["compact", "4"]);
        let has_compacted = |member| {
            cluster
                .log(member)
                .contains("finished scheduled compaction")
        };
        wait_until(|| has_compacted(0) && has_compacted(1));
        cluster.launch(&[DIVERGED]).unwrap();
        await_alarm(&cluster);
        assert_writes_rejected(&cluster);
    }
}
