//! The tests' own requests, which are repeated until they succeed.

use std::time::Duration;

use etcd_client::{Client, ConnectOptions, Error};
use harness::Cluster;
use tokio::time::{Instant, sleep};

use crate::TIMEOUT;

pub(crate) async fn connect(cluster: &Cluster, member: usize) -> Client {
    let options = ConnectOptions::new().with_timeout(Duration::from_secs(2));
    let client = Client::connect([cluster.endpoint(member)], Some(options));
    client.await.unwrap()
}

pub(crate) async fn leader(cluster: &Cluster) -> usize {
    let mut member = 0;
    retry(async || {
        member = (member + 1) % cluster.len();
        let status = connect(cluster, member).await.status().await?;
        let leads = status.leader() == status.header().unwrap().member_id();
        leads
            .then_some(member)
            .ok_or(Error::Internal("no leader".into()))
    })
    .await
}

/// Returns the revision of the write.
pub(crate) async fn put(client: &mut Client, key: &str) -> i64 {
    let response = retry(async || client.put(key, "up", None).await).await;
    response.header().unwrap().revision()
}

/// Renews a lease until the task is aborted.
pub(crate) async fn keep_alive(mut client: Client, lease: i64) {
    loop {
        drop(client.lease_keep_alive(lease).await);
        sleep(Duration::from_secs(1)).await;
    }
}

pub(crate) async fn retry<T>(mut request: impl AsyncFnMut() -> Result<T, Error>) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match request().await {
            Ok(response) => return response,
            Err(error) => assert!(Instant::now() < deadline, "{error}"),
        }
        sleep(Duration::from_millis(20)).await;
    }
}
