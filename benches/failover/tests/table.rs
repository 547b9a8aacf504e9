//! A sample of the failure table, with Go's client, `etcd-client` and our etcdctl.
//!
//! It judges outcomes only. Every fault outlasts the TTL, which in turn is several times what a failover takes.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::time::Duration;

use failover::Network;
use failover::table::{self, Fault, Measurement, Outcome, Row, Server, Settings, Target};
use harness::netns;

const SEED: u64 = 1;
const TTL: u32 = 12;
const HOLD: Duration = Duration::from_secs(13);
/// Bounds every wait for something that must happen in the end.
const TIMEOUT: Duration = Duration::from_secs(60);

const SAMPLE: [(Fault, Target); 3] = [
    (Fault::Killed, Target::Leader),
    (Fault::StalledDisk, Target::Leader),
    (Fault::Distance(100), Target::Cluster),
];

/// What must not happen to any client.
const FORBIDDEN: [Measurement; 6] = [
    Measurement::Lost,
    Measurement::Unexpired,
    Measurement::Overlap,
    Measurement::Gap,
    Measurement::Ended,
    Measurement::Exited,
];

/// The loads that must have done some work for a verdict to mean anything.
const LOADS: [&str; 8] = [
    "Go put",
    "Go watch",
    "Go mutex",
    "Go election",
    "Go short leases",
    "etcd-client watch",
    "etcd-client lock",
    "etcdctl lock",
];

fn violations(outcome: &Outcome) -> Vec<String> {
    let Outcome {
        row, measurements, ..
    } = outcome;
    if let Some(error) = &outcome.error {
        return vec![format!("{row}: {error}")];
    }
    let mut found = Vec::new();
    for measurement in FORBIDDEN {
        // A member whose disk hangs keeps its connections, so etcd too fails the clients that stay there.
        let excused = |name: &str| {
            row.starts_with("stalled-disk")
                && measurement != Measurement::Gap
                && (name.ends_with(table::AT_FAULTY) || name.ends_with("on one stream"))
        };
        for (name, count) in measurements.of(measurement) {
            if count > 0 && !excused(name) {
                found.push(format!("{row}: {measurement:?}: {name}: {count}"));
            }
        }
    }
    let idle = LOADS
        .iter()
        .filter(|load| measurements.get(Measurement::Done, load) == 0);
    found.extend(idle.map(|load| format!("{row}: {load} did nothing")));
    found
}

fn run_in_private_namespaces(test: &str) {
    let mut command = netns::reexec_with_host_pids().unwrap();
    command.args([test, "--exact", "--nocapture"]);
    let output = harness::output(&mut command, 10 * TIMEOUT).unwrap();
    let [stdout, stderr] =
        [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    assert!(
        output.status.success() && stdout.contains(" 1 passed"),
        "{stdout}{stderr}"
    );
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn leases_locks_and_watches_survive_faults() {
        let go_client = table::build_go_client().unwrap();
        if !netns::is_isolated() {
            return run_in_private_namespaces("long::leases_locks_and_watches_survive_faults");
        }
        let server = Server {
            etcd: harness::binary("etcd").unwrap(),
            etcdctl: harness::binary("etcdctl").unwrap(),
        };
        let settings = Settings {
            go_client,
            leases: 2_000,
            pace: Duration::from_millis(250),
            ttl: TTL,
            recovery: TIMEOUT,
            settle: TIMEOUT,
            logs: harness::target_dir()
                .unwrap()
                .join("replication/table-logs"),
        };
        let mut rows = table::schedule(SEED);
        rows.retain(|row| SAMPLE.contains(&(row.fault, row.target)));
        let secure = |row| Row {
            secure: true,
            hold: HOLD,
            ..row
        };
        let rows: Vec<Row> = rows.into_iter().map(secure).collect();

        let network = Network::new(table::HOSTS).unwrap();
        let outcomes = table::run(&network, &server, &settings, &rows).await;

        assert_eq!(outcomes.len(), SAMPLE.len());
        let violations: Vec<String> = outcomes.iter().flat_map(violations).collect();
        let (text, logs) = (violations.join("\n"), settings.logs.display());
        assert!(violations.is_empty(), "{text}\nlogs are in {logs}");
    }
}
