//! A member that was down until its peers truncated their logs catches up by a Raft snapshot, without disturbing
//! clients.
//!
//! `PINTLE_REJOIN_WRITES` sets how much is written meanwhile, with the server's own settings instead
//! of ones that cut the log early. Times and memory are printed; they mean something for a release
//! build on a quiet machine.

use std::time::{Duration, Instant};

use harness::{Cluster, ClusterOptions, DEADLINE};
use proto::etcdserverpb as pb;
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;

use crate::load::{self, LatencyProbe};
use crate::{SERIAL, client, from_env};

/// The size of each value.
const VALUE_BYTES: usize = 256;
/// The default number of writes, far more than the log retains with the test's flags.
const WRITES: u64 = 3_000;
/// Clients that write while the member is away.
const CLIENTS: u64 = 64;
/// The latency probe's number of clients, and the delay between their writes.
const PROBE: (usize, Duration) = (8, Duration::from_millis(10));

/// The revision that a member knows.
async fn revision(cluster: &Cluster, member: usize) -> i64 {
    let status = async || client::status(cluster, member).await.ok();
    let status = client::eventually("a status", status).await;
    status.header.unwrap().revision
}

/// Checks that all members have the same hash at the latest revision.
pub(crate) async fn same_everywhere(cluster: &Cluster, members: &[usize]) {
    let mut newest = 0;
    for member in members {
        newest = newest.max(revision(cluster, *member).await);
    }
    let mut hashes = Vec::new();
    for member in members {
        let channel = load::connection(&cluster.client_url(*member));
        let mut maintenance = MaintenanceClient::new(channel);
        // A lagging member rejects it as a future revision.
        let reply = client::eventually("a hash", async || {
            let request = pb::HashKvRequest { revision: newest };
            maintenance.hash_kv(request).await.ok()
        });
        let reply = reply.await.into_inner();
        hashes.push((reply.hash, reply.compact_revision, reply.hash_revision));
    }
    assert!(
        hashes.windows(2).all(|pair| pair[0] == pair[1]),
        "members differ at revision {newest}: {hashes:?}"
    );
}

/// Checks that the member lists three voters with published client URLs.
async fn three_members(cluster: &Cluster, member: usize) {
    let mut client = ClusterClient::new(load::connection(&cluster.client_url(member)));
    let request = pb::MemberListRequest { linearizable: true };
    let list = client.member_list(request).await.unwrap().into_inner();
    let mut names: Vec<&str> = list.members.iter().map(|m| m.name.as_str()).collect();
    names.sort_unstable();
    assert_eq!(names, ["m0", "m1", "m2"]);
    let complete = |m: &pb::Member| !m.is_learner && !m.client_ur_ls.is_empty();
    assert!(list.members.iter().all(complete), "{list:?}");
}

/// The number of Raft snapshots that a member has received since it started.
pub(crate) fn snapshots_received(cluster: &Cluster, member: usize) -> u64 {
    let (_, metrics) = harness::get(&cluster.endpoint(member), "/metrics").unwrap();
    let received = metrics
        .lines()
        .filter(|line| line.starts_with("etcd_network_snapshot_receive_success"))
        .filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok());
    received.sum()
}

/// A field of `/proc/<pid>/status`, in KiB.
fn memory(pid: u32, label: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix(label));
    let number = line.and_then(|line| line.split_ascii_whitespace().next());
    number.unwrap().parse().unwrap()
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_member_that_was_away_for_long_rejoins_by_a_snapshot() {
        let _serial = SERIAL.lock().await;
        let configured = from_env("PINTLE_REJOIN_WRITES");
        let flags: &[&str] = match configured {
            None => &["--snapshot-count=200", "--snapshot-catchup-entries=50"],
            Some(_) => &["--quota-backend-bytes=8589934592"],
        };
        let quiet = match configured {
            None => Duration::from_millis(500),
            Some(_) => Duration::from_secs(20),
        };
        let mut options = ClusterOptions::new(harness::binary("etcd").unwrap(), 3);
        options = options.flags(flags.iter().copied());
        // The proxies would distort the measurement.
        options.links = false;
        let mut cluster = Cluster::start(options).unwrap();
        let all = [0, 1, 2];
        client::healthy(&cluster, &all).await;
        let leader = client::leader(&cluster, &all).await;
        let lagging = (leader + 1) % all.len();
        let others: Vec<usize> = all
            .into_iter()
            .filter(|member| *member != lagging)
            .collect();

        cluster.kill(lagging);
        let channels = load::connections(&cluster, &others);
        let begin = Instant::now();
        let writes = configured.unwrap_or(WRITES);
        load::fill(&channels, "rejoin", writes, VALUE_BYTES, CLIENTS).await;
        println!(
            "{writes} writes while a member was away: {:.1?}",
            begin.elapsed()
        );

        let probe = LatencyProbe::start(&channels, PROBE.0, VALUE_BYTES, PROBE.1);
        tokio::time::sleep(quiet).await;
        let before = probe.end().await;
        let pid = cluster.pid(leader).unwrap();
        let rss_before = memory(pid, "VmRSS:");
        std::fs::write(format!("/proc/{pid}/clear_refs"), "5").unwrap();

        let target = revision(&cluster, leader).await;
        let probe = LatencyProbe::start(&channels, PROBE.0, VALUE_BYTES, PROBE.1);
        let begin = Instant::now();
        cluster.launch(&[lagging]).unwrap();
        client::eventually("the member to catch up", async || {
            let status = client::status(&cluster, lagging).await.ok()?;
            (status.header?.revision >= target).then_some(())
        })
        .await;
        let caught_up = begin.elapsed();
        let during = probe.end().await;
        let rss_peak = memory(pid, "VmHWM:");

        let has_snapshot = || snapshots_received(&cluster, lagging) > 0;
        assert!(
            harness::eventually(DEADLINE, has_snapshot),
            "there was no snapshot"
        );
        client::healthy(&cluster, &all).await;
        same_everywhere(&cluster, &all).await;
        three_members(&cluster, lagging).await;
        let (quiet, busy) = (load::p99(&before), load::p99(&during));
        println!("caught up after {caught_up:.1?}");
        println!(
            "put p99: {quiet:.2?} quiet ({} puts), {busy:.2?} during catch-up ({} puts), {:.2} times",
            before.len(),
            during.len(),
            busy.as_secs_f64() / quiet.as_secs_f64(),
        );
        println!(
            "memory of the leader: {} MiB before, {} MiB at most, {:.2} times",
            rss_before >> 10,
            rss_peak >> 10,
            rss_peak as f64 / rss_before as f64,
        );
    }
}
