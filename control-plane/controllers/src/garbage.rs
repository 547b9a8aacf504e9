//! Garbage collector: cascading deletion by `ownerReferences`, with background, foreground and orphan propagation.
//!
//! One informer per resource feeds the dependency [graph](graph::Graph), which returns the objects to
//! examine. Whether an object is deleted is decided by live reads from the API server, never by the graph alone: an
//! owner is absent only if no object with its UID exists under its name.
//!
//! Source of the rules: Kubernetes, `pkg/controller/garbagecollector`.

mod absent;
mod examine;
mod graph;
mod identity;
mod monitors;
mod orphan;
mod report;
mod shared;

use std::future::Future;
use std::sync::Arc;

use async_trait::async_trait;
use kube::Client;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::resync;
use crate::shared_informers::SharedInformers;
use absent::AbsentOwners;
use graph::{Effect, Graph};
use identity::{Identity, Uid};
use reconcile::discovery::{self, Catalog, Resource};
use reconcile::queue::{Next, Queue};
use reconcile::run::until;
use reconcile::{Controller, Error, FailureLog};

/// Objects that are examined at the same time; upstream's default of `--concurrent-gc-syncs`.
const WORKERS: usize = 20;
/// The capacity of the queue of invalid ownerReferences to report; further ones are dropped.
const REPORTS: usize = 100;

/// The garbage collector controller.
#[derive(Debug)]
pub struct GarbageCollector {
    informers: SharedInformers,
}

impl GarbageCollector {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }
}

#[async_trait]
impl Controller for GarbageCollector {
    fn name(&self) -> &'static str {
        "garbage-collector-controller"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let (reports, received) = tokio::sync::mpsc::channel(REPORTS);
        let collector = Arc::new(Collector {
            client: client.clone(),
            informers: self.informers.clone(),
            catalog: watch::Sender::new(Arc::default()),
            graph: Mutex::new(Graph::default()),
            absent: AbsentOwners::default(),
            examine: Queue::default().named("garbage_collector_attempt_to_delete"),
            orphan: Queue::default().named("garbage_collector_attempt_to_orphan"),
            reports,
            failures: FailureLog::default(),
        });
        let synced = watch::Sender::new(false);
        let working = async {
            let mut ready = synced.subscribe();
            // The sender outlives this, so that waiting cannot fail.
            let _ = ready.wait_for(|synced| *synced).await;
            let handle = |uid: Uid| {
                let (ready, collector) = (ready.clone(), collector.clone());
                after_sync(ready, async move { collector.examine_one(uid).await })
            };
            let keys = || {
                collector.observe_undecodable();
                collector.graph.lock().unsettled()
            };
            let examining = resync::run(&collector.examine, WORKERS, keys, handle);
            let handle = |uid: Uid| {
                let (ready, collector) = (ready.clone(), collector.clone());
                after_sync(ready, async move { collector.orphan_one(uid).await })
            };
            let keys = || collector.graph.lock().orphaning();
            let orphaning = resync::run(&collector.orphan, WORKERS, keys, handle);
            tokio::select! {
                never = examining => match never {},
                never = orphaning => match never {},
            }
        };
        until(&stop, async {
            tokio::select! {
                ended = discovery::follow(&client, &collector.catalog) => ended,
                () = monitors::run(collector.clone(), synced.clone()) => Ok(()),
                () = report::run(&client, received) => Ok(()),
                ended = working => ended,
            }
        })
        .await
    }
}

/// Holds `work` until all monitors have synced, so that no dependent is overlooked.
async fn after_sync(mut ready: watch::Receiver<bool>, work: impl Future<Output = Next>) -> Next {
    let _ = ready.wait_for(|synced| *synced).await;
    work.await
}

/// The state that the monitors and workers share.
struct Collector {
    client: Client,
    informers: SharedInformers,
    catalog: watch::Sender<Arc<Catalog>>,
    graph: Mutex<Graph>,
    absent: AbsentOwners,
    examine: Queue<Uid>,
    orphan: Queue<Uid>,
    reports: tokio::sync::mpsc::Sender<report::InvalidNamespace>,
    failures: FailureLog,
}

impl Collector {
    /// Executes the graph's effects, in order.
    fn apply(&self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Examine(uid) => self.examine.add(uid),
                Effect::ExamineLater(uid) => self.examine.add_limited(uid),
                Effect::Orphan(uid) => self.orphan.add(uid),
                Effect::Absent(identity) => self.absent.add(identity),
                Effect::InvalidNamespace { dependent, owner } => {
                    let report = report::InvalidNamespace { dependent, owner };
                    if self.reports.try_send(report).is_err() {
                        tracing::debug!(
                            "event queue is full, dropping OwnerRefInvalidNamespace event"
                        );
                    }
                }
            }
        }
    }

    /// Reports to the graph that no object has this identity.
    fn is_absent(&self, identity: &Identity) {
        let effects = self.graph.lock().absent(identity);
        self.apply(effects);
    }

    /// The resource of a kind.
    fn resource(&self, api_version: &str, kind: &str) -> Result<Resource, Error> {
        let catalog = self.catalog.borrow();
        let found = catalog.by_reference(api_version, kind).cloned();
        found.ok_or_else(|| Error::NoMapping {
            api_version: api_version.to_owned(),
            kind: kind.to_owned(),
        })
    }
}
