//! Rolling restarts under load, as in an upgrade: no request may fail after the official client's own retries.
//!
//! `PINTLE_ROLLING_ROUNDS` sets how often all members are restarted. [`upgrade`] also changes the binary.

mod leases;
mod upgrade;

use std::time::{Duration, Instant};

use harness::{Cluster, ClusterOptions};

use crate::chaos::endpoints;
use crate::program::Traffic;
use crate::{SERIAL, client, from_env};

/// The time before, between and after the restarts, in which clients reconnect.
const RESTART_INTERVAL: Duration = Duration::from_millis(1_500);
/// The timeout for checking the history.
const CHECK_TIMEOUT: Duration = Duration::from_secs(120);

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn no_request_fails_while_all_members_are_restarted() {
        let _serial = SERIAL.lock().await;
        let rounds = from_env("PINTLE_ROLLING_ROUNDS").unwrap_or(1);
        let options = ClusterOptions::new(harness::binary("etcd").unwrap(), 3);
        let mut cluster = Cluster::start(options).unwrap();
        let all = [0, 1, 2];
        client::healthy(&cluster, &all).await;
        let kept = harness::target_dir().unwrap().join("replication");
        std::fs::create_dir_all(&kept).unwrap();
        let history = kept.join("history-rolling.json");
        let flags = [
            format!("--history={}", history.display()),
            "--strict".to_owned(),
            // A slow request does not count as failed.
            "--timeout=10s".to_owned(),
        ];
        let mut traffic = Traffic::start(&flags, &endpoints(&cluster));
        tokio::time::sleep(RESTART_INTERVAL).await;
        let start = Instant::now();
        for _ in 0..rounds {
            for member in all {
                let leads = client::leader(&cluster, &all).await == member;
                let role = if leads { "the leader" } else { "a follower" };
                traffic.mark(&format!("stop {role}, member {member}"));
                cluster.stop(member).unwrap();
                traffic.mark(&format!("start member {member}"));
                cluster.launch(&[member]).unwrap();
                traffic.mark(&format!("member {member} is ready"));
                tokio::time::sleep(RESTART_INTERVAL).await;
            }
        }
        let took = start.elapsed();
        let (report, kept) = traffic.end(CHECK_TIMEOUT);
        let history = history.display();
        assert!(kept, "{report}\nthe history is {history}");
        println!("{rounds} rounds in {took:.1?}\n{report}");
    }
}
