//! A member with damaged files serves no wrong value, and repairs itself or stops with the remedy.
//!
//! `PINTLE_DAMAGE_SEEDS` sets the number of random runs, and `PINTLE_DAMAGE_FIRST` their first seed.

mod files;
mod run;

use std::process::Command;

use harness::{DEADLINE, wait_until};
use proto::etcdserverpb as pb;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use rand::Rng as _;

use self::run::{KEYS, Run, VICTIM, key};
use crate::{SERIAL, from_env, load};

const SCRUBS: &str = "--corrupt-check-time=1s";
const FROM_PEER: &str = "repaired damaged data with a snapshot";
const SALVAGE: &str = "etcdutl snapshot salvage";

#[expect(clippy::print_stdout, reason = "a failure is replayed from this")]
async fn damage_at_random(seed: u64) {
    let mut run = Run::start(3, seed, &[SCRUBS]);
    let [misses_keys, leads, is_running]: [bool; 3] = run.random.random();
    run.fill(misses_keys).await;
    let earlier = run.files();
    run.put(0..KEYS / 3).await;
    run.lead_by(if leads { VICTIM } else { 1 }).await;
    if is_running {
        run.cluster.pause(VICTIM).unwrap();
    } else {
        run.cluster.kill(VICTIM);
    }
    let damage = run.files().damage(&earlier, &mut run.random);
    println!("seed {seed}: {damage}, running: {is_running}, leader: {leads}");
    if is_running {
        run.cluster.resume(VICTIM).unwrap();
    } else {
        run.cluster.spawn(VICTIM).unwrap();
    }
    run.put((0..KEYS).step_by(3)).await;
    let mut survives = run.settle().await;
    if survives {
        // Some damage shows only at a start.
        run.cluster.kill(VICTIM);
        run.cluster.spawn(VICTIM).unwrap();
        survives = run.settle().await;
    }
    if !survives {
        let has_remedy = run.has_logged("remove the member and add it again")
            || run.has_logged("etcdctl member remove");
        assert!(
            damage.ends_with(".wal") && has_remedy,
            "{}",
            run.cluster.log(VICTIM)
        );
    }
    for member in 1..3 {
        crate::client::eventually("all keys", async || run.serves(member).await.then_some(()))
            .await;
        assert!(!run.cluster.log(member).contains("CORRUPT"));
    }
    println!(
        "seed {seed}: runs: {survives}, repaired: {}",
        run.has_logged("repaired damaged data")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_scrub_has_an_idle_leader_repaired() {
    let _serial = SERIAL.lock().await;
    let mut run = Run::start(3, 1, &[SCRUBS]);
    run.fill(true).await;
    run.lead_by(VICTIM).await;
    run.flip("extents");
    wait_until(|| run.has_logged(FROM_PEER));
    assert!(run.settle().await);
    let (_, metrics) = run.get("/metrics");
    assert!(
        metrics.contains("pintle_store_repairs_total 1\n")
            && metrics.contains("pintle_store_damaged 0\n")
    );
    assert!(
        run.cluster
            .data_dir(VICTIM)
            .join("member/damaged/extents")
            .exists()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_healthy_peer_repairs_a_leader_that_cannot_apply_a_write() {
    let _serial = SERIAL.lock().await;
    let mut run = Run::start(3, 1, &[]);
    run.fill(true).await;
    run.lead_by(VICTIM).await;
    run.cluster.kill(1);
    run.flip("extents");
    run.put(0..KEYS).await;
    assert!(run.settle().await);
    assert!(run.has_logged("cannot apply log entry") && run.has_logged(FROM_PEER));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sole_member_replaces_a_damaged_wal_segment() {
    let mut run = Run::start(1, 1, &[SCRUBS]);
    run.fill(false).await;
    run.flip(".wal");
    wait_until(|| run.has_logged("repaired damaged data"));
    run.cluster.kill(VICTIM);
    run.cluster.launch(&[VICTIM]).unwrap();
    assert!(run.serves(VICTIM).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sole_member_serves_what_is_intact_and_names_the_remedy() {
    let mut run = Run::start(1, 1, &[]);
    run.fill(false).await;
    run.flip("extents");
    assert!(!run.serves(VICTIM).await);
    wait_until(|| run.get("/health").0 == 503 && run.has_logged(SALVAGE));
    assert_eq!(run.get("/livez").0, 200);
    run.put(KEYS - 1..KEYS).await;

    let request = pb::DeleteRangeRequest {
        key: key(0),
        prev_kv: true,
        ..Default::default()
    };
    run.kv(VICTIM).delete_range(request).await.unwrap_err();
    wait_until(|| !run.cluster.is_running(VICTIM));
    let log = run.cluster.log(VICTIM);
    assert!(
        log.lines()
            .any(|line| line.contains("fatal") && line.contains(SALVAGE)),
        "{log}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sole_member_is_healthy_again_without_its_unreadable_keys() {
    let mut run = Run::start(1, 1, &[]);
    run.fill(false).await;
    run.flip("extents");
    let mut kv = run.kv(VICTIM);
    let channel = load::connection(&run.cluster.client_url(VICTIM));
    let mut revisions = Vec::new();
    for number in 0..KEYS {
        let request = pb::RangeRequest {
            key: key(number),
            ..Default::default()
        };
        if kv.range(request).await.is_err() {
            let request = pb::DeleteRangeRequest {
                key: key(number),
                ..Default::default()
            };
            revisions.push(
                kv.delete_range(request)
                    .await
                    .unwrap()
                    .into_inner()
                    .header
                    .unwrap()
                    .revision,
            );
        }
    }
    assert_eq!(revisions.len(), 1);
    wait_until(|| run.get("/health").0 == 503);
    kv.compact(pb::CompactionRequest {
        revision: revisions[0],
        physical: true,
    })
    .await
    .unwrap();
    MaintenanceClient::new(channel)
        .defragment(pb::DefragmentRequest {})
        .await
        .unwrap();
    wait_until(|| run.get("/health").0 == 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_offline_defragmentation_ends_at_a_damaged_value() {
    let mut run = Run::start(1, 1, &[]);
    run.fill(false).await;
    let mut kv = run.kv(VICTIM);
    let neighbour = pb::DeleteRangeRequest {
        key: key(2),
        ..Default::default()
    };
    let deleted = kv.delete_range(neighbour).await.unwrap().into_inner();
    let compaction = pb::CompactionRequest {
        revision: deleted.header.unwrap().revision,
        physical: true,
    };
    kv.compact(compaction).await.unwrap();
    run.cluster.kill(VICTIM);
    run.flip("extents");
    let mut defrag = Command::new(harness::binary("etcdutl").unwrap());
    defrag.args(["defrag", "--data-dir"]);
    defrag.arg(run.cluster.data_dir(VICTIM));
    let output = harness::output(&mut defrag, DEADLINE).unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        !output.status.success() && said.contains("damaged"),
        "{said}"
    );
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn random_damage_loses_nothing() {
        let _serial = SERIAL.lock().await;
        let first = from_env("PINTLE_DAMAGE_FIRST").unwrap_or(1);
        for seed in first..first + from_env("PINTLE_DAMAGE_SEEDS").unwrap_or(3) {
            damage_at_random(seed).await;
        }
    }
}
