//! A cluster with a member, a link or a client in a bad state keeps serving, and reports the problem.

mod bursts;
mod disks;
mod misconfigured;

use harness::{Cluster, ClusterOptions};

fn options() -> ClusterOptions {
    ClusterOptions::new(harness::binary("etcd").unwrap(), 3)
}

/// Makes member 0 the leader.
async fn lead_by_first(cluster: &Cluster) {
    crate::client::eventually("member 0 to lead", async || {
        let leader = crate::client::leader(cluster, &[0, 1, 2]).await;
        if leader != 0 {
            drop(crate::client::move_leader(cluster, leader, 0).await);
        }
        (leader == 0).then_some(())
    })
    .await;
}

/// Whether a line at level warn or error contains all these texts.
fn warns(log: &str, texts: &[&str]) -> bool {
    let is_loud = |line: &str| !line.contains(r#""level":"info""#);
    log.lines()
        .any(|line| is_loud(line) && texts.iter().all(|text| line.contains(text)))
}
