//! The garbage collector's monitors: one per resource, started and stopped as discovery changes.
//!
//! Pods, Nodes and Leases, which change most often, come from the shared informers. Each other resource has a metadata
//! informer.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::{AbortHandle, Abortable};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use kube::core::{DynamicObject, PartialObjectMeta};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use super::Collector;
use super::identity::Observed;
use crate::object::{Metadata, Object};
use crate::pod_summary::PodSummary;
use crate::shared_informer::{SharedInformer, Subscription};
use reconcile::discovery::{Catalog, Resource};
use reconcile::informer::{self, Change, Store};

/// How long workers wait for new informers to sync, as in Kubernetes at startup. One that cannot list, for example
/// because of a broken conversion webhook, blocks them no longer than this.
const SYNC_TIMEOUT: Duration = Duration::from_secs(30);

/// A running informer.
struct Monitor {
    is_synced: Arc<AtomicBool>,
    stop: AbortHandle,
}

/// Runs a monitor for each resource that can be listed, watched and deleted, except Events. `synced` is true while all
/// have synced or timed out.
pub(super) async fn run(collector: Arc<Collector>, synced: watch::Sender<bool>) {
    let mut catalog = collector.catalog.subscribe();
    // Discovery may already have finished.
    catalog.mark_changed();
    let mut monitors: HashMap<Resource, Monitor> = HashMap::new();
    let progress = &Notify::new();
    let mut running = FuturesUnordered::new();

    let mut deadline = Instant::now();
    loop {
        let waiting = !monitors.is_empty() && !*synced.borrow();
        tokio::select! {
            changed = catalog.changed() => {
                if changed.is_err() {
                    return;
                }
                let now = catalog.borrow_and_update().clone();
                stop_old(&mut monitors, &now);
                for resource in wanted(&now) {
                    if monitors.contains_key(resource) {
                        continue;
                    }
                    let is_synced = Arc::new(AtomicBool::new(false));
                    let flag = is_synced.clone();
                    let on_synced = move || {
                        flag.store(true, Ordering::Relaxed);
                        progress.notify_one();
                    };
                    let (stop, registration) = AbortHandle::new_pair();
                    let monitor = monitor(collector.clone(), resource.clone(), on_synced);
                    running.push(Abortable::new(monitor.boxed(), registration));
                    monitors.insert(resource.clone(), Monitor { is_synced, stop });
                    deadline = Instant::now() + SYNC_TIMEOUT;
                }
            }
            Some(_) = running.next(), if !running.is_empty() => {}
            () = progress.notified() => {}
            () = tokio::time::sleep_until(deadline), if waiting => {}
        }
        let all = monitors
            .values()
            .all(|monitor| monitor.is_synced.load(Ordering::Relaxed));
        let ready = !monitors.is_empty() && (all || Instant::now() >= deadline);
        synced.send_if_modified(|known| std::mem::replace(known, ready) != ready);
    }
}

/// Objects of resources that are no longer served stay in the graph, since they may only be unreachable.
fn stop_old(monitors: &mut HashMap<Resource, Monitor>, catalog: &Catalog) {
    if !catalog.failures.is_empty() {
        return;
    }
    monitors.retain(|resource, monitor| {
        let keep = wanted(catalog).any(|one| one == resource);
        if !keep {
            monitor.stop.abort();
        }
        keep
    });
}

fn wanted(catalog: &Catalog) -> impl Iterator<Item = &Resource> {
    catalog.preferred.iter().filter(|resource| {
        let events = resource.plural == "events"
            && (resource.group.is_empty() || resource.group == "events.k8s.io");
        !events && resource.has_verbs(&["delete", "list", "watch"])
    })
}

/// Feeds the graph with the objects of a resource, for as long as it is polled.
async fn monitor(collector: Arc<Collector>, resource: Resource, on_synced: impl Fn()) {
    let informers = &collector.informers;
    let _subscription = match (resource.api_version().as_str(), resource.plural.as_str()) {
        ("v1", "pods") => {
            subscribe(
                &collector,
                resource,
                informers.pod_summaries(),
                reported_metadata,
            )
            .await
        }
        // No controller deletes these, so their deletion is never assumed.
        ("v1", "nodes") => {
            subscribe(&collector, resource, &informers.nodes, Object::metadata).await
        }
        ("coordination.k8s.io/v1", "leases") => {
            subscribe(&collector, resource, &informers.leases, Object::metadata).await
        }
        _ => return watch_metadata(&collector, &resource, on_synced).await,
    };
    on_synced();
    std::future::pending().await
}

/// A pod's metadata without an assumed deletion. The delete request may have removed the `orphan` or
/// `foregroundDeletion` finalizer that the cached pod still has.
fn reported_metadata(pod: &PodSummary) -> Metadata<'_> {
    let mut metadata = pod.metadata();
    metadata.is_deleting &= !pod.is_deletion_assumed;
    metadata
}

/// Listens to a shared informer, and waits until it has synced.
async fn subscribe<K: Object>(
    collector: &Arc<Collector>,
    resource: Resource,
    informer: &SharedInformer<K>,
    metadata: fn(&K) -> Metadata<'_>,
) -> Subscription {
    let (client, collector) = (&collector.client, collector.clone());
    let subscription = informer.listen(client, move |change| {
        let observed = |metadata| Observed::of(&resource, metadata);
        let effects = match [&change.old, &change.new].map(|it| it.as_deref().map(metadata)) {
            [old, Some(new)] if old.is_none_or(|old| affects_graph(old, new)) => {
                collector.graph.lock().observe(&observed(new))
            }
            [Some(old), None] => collector
                .graph
                .lock()
                .observe_deletion(&observed(old).identity),
            _ => return,
        };
        collector.apply(effects);
    });
    informer.synced().await;
    subscription
}

fn affects_graph(old: Metadata<'_>, new: Metadata<'_>) -> bool {
    (old.owners, old.finalizers, old.is_deleting) != (new.owners, new.finalizers, new.is_deleting)
}

async fn watch_metadata(collector: &Collector, resource: &Resource, on_synced: impl Fn()) {
    let api = informer::metadata_api(&collector.client, resource, "");
    let extract = |object: PartialObjectMeta<DynamicObject>| {
        Observed::of(resource, (&object.metadata).into())
    };
    let on_change = move |change: Change<Observed>| {
        let effects = match change {
            Change::Applied(_, observed) => collector.graph.lock().observe(&observed),
            Change::Deleted(_, observed) => {
                collector.graph.lock().observe_deletion(&observed.identity)
            }
            Change::Synced => return on_synced(),
        };
        collector.apply(effects);
    };
    let (config, store) = (informer::config(), Store::default());
    informer::follow_without_managed_fields(api, config, store, extract, on_change).await;
}
