//! Every member exports and updates the series that the rules and dashboards of etcd's monitoring mixin use.

use harness::{Cluster, ClusterOptions, DEADLINE, eventually, wait_until};

use crate::SERIAL;
use crate::command::etcdctl;

/// Series that rules and panels select: names, and labels where they choose by them.
const SERIES: &[(&str, &[&str])] = &[
    ("etcd_disk_backend_commit_duration_seconds_bucket", &["le"]),
    ("etcd_disk_wal_fsync_duration_seconds_bucket", &["le"]),
    ("etcd_mvcc_db_total_size_in_bytes", &[]),
    ("etcd_mvcc_db_total_size_in_use_in_bytes", &[]),
    ("etcd_network_client_grpc_received_bytes_total", &[]),
    ("etcd_network_client_grpc_sent_bytes_total", &[]),
    ("etcd_network_peer_received_bytes_total", &["From"]),
    (
        "etcd_network_peer_round_trip_time_seconds_bucket",
        &["To", "le"],
    ),
    ("etcd_network_peer_sent_bytes_total", &["To"]),
    ("etcd_network_peer_sent_failures_total", &["To"]),
    ("etcd_server_has_leader", &[]),
    ("etcd_server_is_leader", &[]),
    ("etcd_server_leader_changes_seen_total", &[]),
    ("etcd_server_proposals_applied_total", &[]),
    ("etcd_server_proposals_committed_total", &[]),
    ("etcd_server_proposals_failed_total", &[]),
    ("etcd_server_proposals_pending", &[]),
    ("etcd_server_quota_backend_bytes", &[]),
    (
        "grpc_server_handled_total",
        &["grpc_code", "grpc_method", "grpc_service", "grpc_type"],
    ),
    (
        "grpc_server_handling_seconds_bucket",
        &["grpc_method", "grpc_service", "grpc_type", "le"],
    ),
    (
        "grpc_server_started_total",
        &["grpc_method", "grpc_service", "grpc_type"],
    ),
    ("process_max_fds", &[]),
    ("process_open_fds", &[]),
    ("process_resident_memory_bytes", &[]),
];

/// Outcomes that count as failures in the rules; a rate needs the series before the first of them.
const FAILURES: [&str; 7] = [
    "Unknown",
    "FailedPrecondition",
    "ResourceExhausted",
    "Internal",
    "Unavailable",
    "DataLoss",
    "DeadlineExceeded",
];

/// Series that must change after some traffic.
const MOVED: &[&str] = &[
    "etcd_network_client_grpc_received_bytes_total",
    "etcd_network_client_grpc_sent_bytes_total",
    "etcd_server_has_leader",
    "etcd_server_leader_changes_seen_total",
    "etcd_server_proposals_applied_total",
    "etcd_server_proposals_committed_total",
    "etcd_server_quota_backend_bytes",
    "etcd_mvcc_db_total_size_in_bytes",
    "etcd_mvcc_put_total",
    "etcd_disk_wal_fsync_duration_seconds_count",
    "etcd_disk_wal_write_duration_seconds_count",
    "process_open_fds",
    "process_resident_memory_bytes",
];

/// Name, labels and value of each line.
fn samples(text: &str) -> Vec<(&str, &str, f64)> {
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let parsed = lines.filter_map(|line| {
        let (series, value) = line.rsplit_once(' ')?;
        let (name, labels) = series.split_once('{').unwrap_or((series, ""));
        Some((name, labels, value.parse().ok()?))
    });
    parsed.collect()
}

mod long {
    use super::*;

    #[test]
    fn every_series_of_the_mixin_is_exported() {
        let _serial = SERIAL.blocking_lock();
        let etcd = harness::binary("etcd").unwrap();
        let options = ClusterOptions::new(&etcd, 3).flags(["--metrics=extensive"]);
        let cluster = Cluster::start(options).unwrap();
        for member in 0..3 {
            let at = ["--endpoints", &cluster.endpoint(member)];
            assert!(etcdctl(&[&at[..], &["put", "a", "1"]].concat()).0);
            assert!(etcdctl(&[&at[..], &["get", "a"]].concat()).0);
        }
        for member in 0..3 {
            let address = cluster.endpoint(member);
            let find_problems = || {
                let (_, text) = harness::get(&address, "/metrics").unwrap();
                let samples = samples(&text);
                let mut problems = Vec::new();
                for (name, labels) in SERIES {
                    let has_all =
                        |found: &str| labels.iter().all(|l| found.contains(&format!("{l}=")));
                    let mut named = samples.iter().filter(|(known, ..)| known == name);
                    if !named.any(|(_, found, _)| has_all(found)) {
                        problems.push(format!("{name} {labels:?} is missing"));
                    }
                }
                for code in FAILURES {
                    let label = format!("grpc_code=\"{code}\"");
                    if !samples.iter().any(|(_, labels, _)| labels.contains(&label)) {
                        problems.push(format!("{label} is missing"));
                    }
                }
                for name in MOVED {
                    let of_name = samples.iter().filter(|(known, ..)| known == name);
                    if of_name.map(|(.., value)| value).sum::<f64>() <= 0.0 {
                        problems.push(format!("{name} did not change"));
                    }
                }
                problems
            };
            let is_whole = eventually(DEADLINE, || find_problems().is_empty());
            assert!(is_whole, "member {member}: {:#?}", find_problems());
        }
    }

    #[test]
    fn a_lost_quorum_moves_the_series_of_its_alerts() {
        let _serial = SERIAL.blocking_lock();
        let mut cluster =
            Cluster::start(ClusterOptions::new(harness::binary("etcd").unwrap(), 2)).unwrap();
        let address = cluster.endpoint(0);
        let sum = |name: &str| -> f64 {
            let (_, text) = harness::get(&address, "/metrics").unwrap();
            samples(&text)
                .iter()
                .filter(|sample| sample.0 == name)
                .map(|sample| sample.2)
                .sum()
        };
        let failed = sum("etcd_server_proposals_failed_total");
        let dropped = sum("etcd_network_peer_sent_failures_total");
        cluster.kill(1);
        wait_until(|| {
            // The client gives up long before the server would.
            assert!(
                !etcdctl(&[
                    "--endpoints",
                    &address,
                    "--command-timeout=500ms",
                    "put",
                    "a",
                    "1"
                ])
                .0
            );
            sum("etcd_server_proposals_failed_total") > failed
        });
        wait_until(|| sum("etcd_server_has_leader") == 0.0);
        wait_until(|| sum("etcd_network_peer_sent_failures_total") > dropped);
    }
}
