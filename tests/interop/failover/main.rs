//! The manual's example, `docs/examples/failover.rs`, against three members that hang, lose their quorum and are killed.
//!
//! The server is ours, or the one named by `PINTLE_TEST_ETCD`: these tests pass against etcd.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

#[path = "../embedded.rs"]
mod embedded;
mod example;
mod load;
#[path = "../../../docs/examples/failover.rs"]
#[expect(dead_code, reason = "the tests call `run` in place of `main`")]
mod program;
mod requests;

use std::time::Duration;

use harness::{Cluster, ClusterOptions};

use crate::example::Example;
use crate::load::Load;
use crate::requests::{connect, keep_alive, leader, put, retry};

/// The longest wait for anything that must happen.
const TIMEOUT: Duration = Duration::from_secs(60);
const PREFIX: &str = "/services/";
/// The key that the example registers.
const KEY: &str = "/services/example";

/// Starts three members and the example. Also returns the members in the order in which the example tries them, the
/// leader first: faults in that order hit the member that it is using.
async fn start() -> (Cluster, Example, [usize; 3]) {
    let mut options = ClusterOptions::new(harness::binary("etcd").unwrap(), 3);
    options.links = false;
    let cluster = Cluster::start(options).unwrap();
    let leader = leader(&cluster).await;
    let order = [leader, (leader + 1) % 3, (leader + 2) % 3];
    let example = Example::start(order.map(|member| cluster.endpoint(member)).into()).await;
    (cluster, example, order)
}

/// Waits until the example has printed a write made through `member`, and has renewed its lease.
async fn assert_progress(example: &Example, cluster: &Cluster, member: usize) {
    let renewals = example.lines("renewed ").len();
    let revision = put(&mut connect(cluster, member).await, "/services/probe").await;
    example.wait_for(&format!("PUT {revision} "), 0).await;
    example.wait_for("renewed ", renewals).await;
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn the_example_leaves_a_hung_member_and_one_without_a_leader() {
        let (mut cluster, example, [first, second, third]) = start().await;
        let load = Load::start(&cluster).await;

        cluster.pause(first).unwrap();
        assert_progress(&example, &cluster, second).await;
        cluster.resume(first).unwrap();

        // The second member still responds to pings, but has lost all peers.
        let failures = example.lines("failed to watch").len();
        cluster.pause(first).unwrap();
        cluster.pause(third).unwrap();
        for seen in failures.. {
            let failure = example.wait_for("failed to watch", seen).await;
            if failure.contains("etcdserver: no leader") {
                break;
            }
        }
        cluster.resume(first).unwrap();
        cluster.resume(third).unwrap();
        assert_progress(&example, &cluster, third).await;

        load.verify(&cluster, &example).await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn the_example_survives_the_kill_of_each_member() {
        let (mut cluster, example, order) = start().await;
        let load = Load::start(&cluster).await;
        for member in order {
            cluster.kill(member);
            assert_progress(&example, &cluster, (member + 1) % 3).await;
            cluster.launch(&[member]).unwrap();
        }
        load.verify(&cluster, &example).await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn the_example_lists_again_after_a_compaction_and_ends_with_its_lease() {
        let (mut cluster, example, all) = start().await;
        let mut client = connect(&cluster, 0).await;

        let lease = retry(async || client.get(KEY, None).await).await.kvs()[0].lease();
        let renewer = client.clone();

        let miss_a_compaction = async {
            // Breaks the watch, whichever member it is on.
            all.into_iter().for_each(|member| cluster.kill(member));
            cluster.launch(&all).unwrap();
            put(&mut client, "/services/a").await;
            let revision = put(&mut client, "/services/b").await;
            // A member rejects the compaction once it has applied it.
            for member in all {
                let mut client = connect(&cluster, member).await;
                let compacted = harness::eventually_async(TIMEOUT, async || {
                    let result = client.compact(revision, None).await;
                    result.is_err_and(|error| error.to_string().contains("has been compacted"))
                });
                assert!(compacted.await, "member {member} did not compact");
            }
        };
        // The suspension can outlast the TTL on a busy machine.
        let renewals = tokio::spawn(keep_alive(renewer, lease));
        example.suspended(miss_a_compaction).await;
        renewals.abort();
        let list = example.wait_for("list ", 1).await;
        let keys: Vec<&str> = list.split(' ').skip(2).collect();
        assert_eq!(keys, ["/services/a", "/services/b", KEY]);
        assert_progress(&example, &cluster, 0).await;

        // An attempt that timed out may have succeeded.
        retry(async || match client.lease_revoke(lease).await {
            Err(error) if !error.to_string().contains("lease not found") => Err(error),
            _ => Ok(()),
        })
        .await;
        let end = example.wait_for("ended", 0).await;
        assert!(end.contains("lease not found"), "{end}");
    }
}
