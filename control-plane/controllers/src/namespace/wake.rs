//! Requeues a terminating namespace as soon as one of its remaining resources is empty, rather than after a delay.

use std::collections::HashSet;
use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use kube::Client;
use tokio::sync::{Notify, mpsc};

use reconcile::discovery::Resource;
use reconcile::informer::{self, Change, Store};
use reconcile::queue::Queue;

/// The most resources that are watched for one namespace. The others wait for its requeue.
const RESOURCES: usize = 8;

/// The remaining content of a namespace.
#[derive(Clone, Debug)]
pub(super) struct Remaining {
    pub(super) namespace: String,
    pub(super) resources: Vec<Resource>,
    /// How long it is watched; the namespace is requeued then anyway.
    pub(super) time: Duration,
}

/// Watches the received namespaces, and enqueues each when one of its resources is empty. None is watched twice.
pub(super) async fn run(
    client: Client,
    mut requests: mpsc::Receiver<Remaining>,
    queue: &Queue<String>,
) {
    let mut running = FuturesUnordered::new();
    let mut watched = HashSet::new();
    loop {
        tokio::select! {
            remaining = requests.recv() => {
                let Some(remaining) = remaining else { return };
                if watched.insert(remaining.namespace.clone()) {
                    running.push(watch(client.clone(), remaining).boxed());
                }
            }
            Some((namespace, emptied)) = running.next(), if !running.is_empty() => {
                watched.remove(&namespace);
                if emptied {
                    queue.add(namespace);
                }
            }
        }
    }
}

/// Watches until a resource is empty or the time is up. Returns the namespace, and whether one became empty.
async fn watch(client: Client, remaining: Remaining) -> (String, bool) {
    let empty = Notify::new();
    let resources = remaining.resources.iter().take(RESOURCES);
    let watching = futures::future::join_all(resources.map(|resource| {
        let (store, empty) = (Store::default(), &empty);
        let known = store.clone();
        let api = informer::metadata_api(&client, resource, &remaining.namespace);
        informer::follow_without_managed_fields(
            api,
            informer::config(),
            store,
            |_| (),
            move |change: Change<()>| {
                if !matches!(change, Change::Applied(..)) && known.is_synced() && known.is_empty() {
                    empty.notify_one();
                }
            },
        )
        .boxed()
    }));
    let emptied = tokio::select! {
        () = empty.notified() => true,
        _ = watching => false,
        () = tokio::time::sleep(remaining.time) => false,
    };
    (remaining.namespace, emptied)
}
