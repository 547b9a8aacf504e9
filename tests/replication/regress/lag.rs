//! Partitions a member until its peers have truncated the log entries that it lacks.

use harness::{Cluster, ClusterOptions};

use crate::client;

/// Three members with links and these flags.
pub(super) fn cluster(flags: &[&str]) -> Cluster {
    let options = ClusterOptions::new(harness::binary("etcd").unwrap(), 3);
    Cluster::start(options.flags(flags.iter().copied())).unwrap()
}

/// Partitions a member and waits until the leader is `revisions` ahead. The caller supplies the writes.
pub(super) async fn cut_off(cluster: &Cluster, lagging: usize, leader: usize, revisions: i64) {
    cluster.links().isolate(lagging);
    client::eventually("the member to fall behind", async || {
        let behind = revision(cluster, lagging).await?;
        let ahead = revision(cluster, leader).await?;
        (ahead - behind > revisions).then_some(())
    })
    .await;
}

/// A member's local revision.
pub(super) async fn revision(cluster: &Cluster, member: usize) -> Option<i64> {
    let status = client::status(cluster, member).await.ok()?;
    Some(status.header?.revision)
}
