//! Measures one write outage: the time from a fault to the next acknowledged write.

use std::time::{Duration, Instant};

use proto::etcdserverpb::PutRequest;
use proto::etcdserverpb::kv_client::KvClient;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tonic::Status;
use tonic::transport::Channel;

/// Delay after an attempt that failed immediately, as it does against a dead member.
const RETRY_INTERVAL: Duration = Duration::from_millis(2);
/// The most attempts in flight per member. With the retry interval, it bounds the duration of one.
const TRIES_MAX: usize = 50;

/// Puts to all members concurrently until one put is acknowledged, and returns when that was, or `None` after `limit`.
/// A new attempt starts when the last one fails or exceeds `retry_after`. The slow one is not canceled, since it may be
/// about to succeed.
pub(crate) async fn first_write(
    members: &[Channel],
    retry_after: Duration,
    limit: Duration,
) -> Option<Instant> {
    // Capacity one: only the first acknowledgement matters.
    let (sender, mut acknowledged) = mpsc::channel(1);
    let mut member_tasks = JoinSet::new();
    for member in members {
        let (client, sender) = (KvClient::new(member.clone()), sender.clone());
        member_tasks.spawn(async move {
            let at = until_acknowledged(&client, retry_after).await;
            // It is full when another member was first.
            let _ = sender.try_send(at);
        });
    }
    let first = tokio::time::timeout(limit, acknowledged.recv()).await;
    first.ok().flatten()
}

async fn until_acknowledged(client: &KvClient<Channel>, retry_after: Duration) -> Instant {
    let mut tries = JoinSet::new();
    loop {
        if tries.len() < TRIES_MAX {
            tries.spawn(put(client.clone()));
        }
        match tokio::time::timeout(retry_after, tries.join_next()).await {
            Ok(Some(Ok(Ok(at)))) => return at,
            Ok(_) => tokio::time::sleep(RETRY_INTERVAL).await,
            Err(_) => {}
        }
    }
}

/// One put and returns when it was acknowledged.
async fn put(mut client: KvClient<Channel>) -> Result<Instant, Status> {
    let request = PutRequest {
        key: "failover".into(),
        value: "1".into(),
        ..PutRequest::default()
    };
    client.put(request).await?;
    Ok(Instant::now())
}
