//! Writes through every member, and the check that the example has printed each of them once.

use std::time::Duration;

use etcd_client::{Client, EventType, WatchOptions};
use harness::Cluster;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::example::Example;
use crate::requests::{connect, put, retry};
use crate::{KEY, PREFIX, TIMEOUT};

/// The writers. Dropping it stops them.
pub(crate) struct Load {
    writers: JoinSet<()>,
}

impl Load {
    pub(crate) async fn start(cluster: &Cluster) -> Load {
        let mut writers = JoinSet::new();
        for member in 0..cluster.len() {
            writers.spawn(write(connect(cluster, member).await, member));
        }
        Load { writers }
    }

    /// Stops writing. The example must have listed once, printed the store's history, and kept its key and its lease.
    pub(crate) async fn verify(mut self, cluster: &Cluster, example: &Example) {
        self.writers.shutdown().await;
        let mut client = connect(cluster, 0).await;
        let last = put(&mut client, "/services/last").await;
        example.wait_for(&format!("PUT {last} "), 0).await;
        let [list] = example.lines("list ").try_into().unwrap();
        let listed = list.split(' ').nth(1).unwrap().parse().unwrap();
        let expected = timeout(TIMEOUT, history(&mut client, listed, last)).await;
        let (mut printed, expected) = (example.lines(""), expected.unwrap());
        printed.retain(|line| line.starts_with("PUT ") || line.starts_with("DELETE "));
        // A write that timed out may still be applied after the last one.
        printed.truncate(expected.len());
        assert_eq!(printed, expected);

        let key = retry(async || client.get(KEY, None).await).await;
        let renewed = format!("renewed {:x}", key.kvs()[0].lease());
        assert!(
            example
                .lines("renewed ")
                .iter()
                .all(|line| *line == renewed)
        );
    }
}

/// Puts and deletes a key through one member until it is aborted. The history shows which writes were applied.
async fn write(mut client: Client, member: usize) {
    let key = format!("{PREFIX}{member}");
    loop {
        drop(client.put(key.as_str(), "up", None).await);
        drop(client.delete(key.as_str(), None).await);
        sleep(Duration::from_millis(50)).await;
    }
}

/// The events after revision `after` up to `last`, as the example prints them.
async fn history(client: &mut Client, after: i64, last: i64) -> Vec<String> {
    let options = WatchOptions::new()
        .with_prefix()
        .with_start_revision(after + 1);
    let mut stream = retry(async || client.watch(PREFIX, Some(options.clone())).await).await;
    let mut lines = Vec::new();
    loop {
        for event in stream.message().await.unwrap().unwrap().events() {
            let kind = match event.event_type() {
                EventType::Put => "PUT",
                EventType::Delete => "DELETE",
            };
            let kv = event.kv().unwrap();
            lines.push(format!(
                "{kind} {} {}",
                kv.mod_revision(),
                kv.key_str().unwrap()
            ));
            if kv.mod_revision() == last {
                // Every write is below the prefix and changes one key.
                assert_eq!(lines.len() as i64, last - after);
                return lines;
            }
        }
    }
}
