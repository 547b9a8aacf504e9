//! The resource quota controller: keeps the status of each ResourceQuota in line with the objects that exist.
//!
//! A resource is watched from the first quota on that tracks it. Usage is computed by [`api::quota`], as in admission.
//!
//! Source of the rules: Kubernetes, `pkg/controller/resourcequota`.

mod charged;
mod extended;
mod ledger;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::quota::{self, Evaluator};
use api::resource_list;
use async_trait::async_trait;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use jiff::Timestamp;
use kube::{Client, ResourceExt};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use self::ledger::{Changes, Ledger};
use crate::intern::{Interned, Interner};
use crate::resync;
use reconcile::discovery::{self, Catalog, Resource};
use reconcile::informer::{self, Change, Key, Store};
use reconcile::queue::{Next, Queue};
use reconcile::run::until;
use reconcile::{Controller, Error, FailureLog, call};

/// Upstream's default of `--concurrent-resource-quota-syncs`.
const WORKERS: usize = 5;
/// Resources that wait to be watched; if the channel is full, the quota is requeued.
const PENDING_MONITORS: usize = 64;
/// The delay of a recount after events that admission has already accounted for.
const SETTLE: Duration = Duration::from_millis(750);

/// The ResourceQuota controller.
#[derive(Clone, Copy, Debug, Default)]
pub struct ResourceQuotas;

#[async_trait]
impl Controller for ResourceQuotas {
    fn name(&self) -> &'static str {
        "resourcequota-controller"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let failures = &FailureLog::default();
        let (wanted, requested) = mpsc::channel(PENDING_MONITORS);
        let state = State {
            client: client.clone(),
            resource: Resource::core("resourcequotas", "ResourceQuota", true),
            quotas: Store::default(),
            queue: Queue::default().named("resourcequota_primary"),
            objects: Mutex::default(),
            ledgers: Mutex::default(),
            wanted,
        };
        let catalog = watch::Sender::new(Arc::default());
        let following = informer::follow(
            informer::object_api(&client, &state.resource, ""),
            informer::config(),
            state.quotas.clone(),
            |quota| {
                let (spec, status) = (quota.data.get("spec"), quota.data.get("status"));
                let metadata =
                    json!({"uid": quota.uid(), "resourceVersion": quota.resource_version()});
                json!({"metadata": metadata, "spec": spec, "status": status})
            },
            |change: Change<Value>| match change {
                Change::Synced => {}
                Change::Deleted(key, _) => drop(state.ledgers.lock().remove(&key)),
                Change::Applied(key, quota) => {
                    let mut ledgers = state.ledgers.lock();
                    ledgers
                        .entry(key.clone())
                        .or_default()
                        .observe_event(&quota, Instant::now());
                    let is_counted = quota["spec"]["hard"] == quota["status"]["hard"];
                    let delay = if is_counted { SETTLE } else { Duration::ZERO };
                    state.queue.add_after(key, delay);
                }
            },
        );
        let state = &state;
        let keys = || resync::keys(&state.quotas, |_| true);
        let working = resync::run(&state.queue, WORKERS, keys, |key: Key| async move {
            let next = state.sync(&key).await.map(|()| Next::Done);
            crate::work::outcome(failures, self.name(), &key, next)
        });
        until(&stop, async {
            tokio::select! {
                () = following => Ok(()),
                ended = discovery::follow(&client, &catalog) => ended,
                () = state.monitor(requested, catalog.subscribe()) => Ok(()),
                never = working => match never {},
            }
        })
        .await
    }
}

/// The state that the informers and workers share.
struct State {
    client: Client,
    resource: Resource,
    quotas: Store<Value>,
    queue: Queue<Key>,
    objects: Mutex<HashMap<Evaluator, Store<Interned<Value>>>>,
    ledgers: Mutex<HashMap<Key, Ledger>>,
    wanted: mpsc::Sender<Evaluator>,
}

impl State {
    async fn sync(&self, key: &Key) -> Result<(), Error> {
        let Some(quota) = self.quotas.get(key) else {
            return Ok(());
        };
        for evaluator in extended::watched(&quota) {
            let is_known = self.objects.lock().contains_key(&evaluator);
            if !is_known && self.wanted.try_send(evaluator).is_err() {
                return Err(Error::Malformed(
                    "too many quota resources to watch".to_owned(),
                ));
            }
        }
        let Changes { gained, freed } =
            self.with_ledger(key, |it| it.begin_recount(Instant::now()));
        let mut status = self.status(key, &quota);
        // Gains are settled against the live quota, since their charges may not have been reported yet.
        if gained.is_empty() && !quota::status_differs(&quota, &status) {
            return Ok(());
        }
        // The controller's role allows `list` but not `get`.
        let collection = self.resource.collection(&key.namespace);
        let Some(mut live) = call::find(&self.client, &collection, &key.name).await? else {
            return Ok(());
        };
        // Later changes arrive as events, which trigger another calculation.
        let same = call::text(&live, "/metadata/uid") == call::text(&quota, "/metadata/uid")
            && live.get("spec") == quota.get("spec");
        if !same {
            return Ok(());
        }
        let counted = resource_list::from_json(&status["used"]);
        let usage = self.with_ledger(key, |ledger| {
            ledger.observe(&live, Instant::now());
            ledger.settle(gained);
            ledger.usage(&counted, &freed)
        });
        if usage != counted {
            status["used"] = resource_list::to_json(&usage);
            self.queue.add_after(key.clone(), SETTLE);
        }
        if !quota::status_differs(&live, &status) {
            return Ok(());
        }
        live["status"] = status;
        let path = self.resource.object(&key.namespace, &key.name);
        match call::replace(&self.client, &format!("{path}/status"), &live).await {
            Ok(written) => self.with_ledger(key, |it| it.observe_written(&written)),
            Err(error) if error.is_not_found() => {}
            Err(error) => {
                if error.is_conflict() {
                    self.with_ledger(key, |it| resource_list::add(&mut it.changes.freed, &freed));
                }
                return Err(error);
            }
        }
        Ok(())
    }

    /// Uses the ledger of a quota, or an empty one if the quota is gone.
    fn with_ledger<T>(&self, key: &Key, then: impl FnOnce(&mut Ledger) -> T) -> T {
        match self.ledgers.lock().get_mut(key) {
            Some(ledger) => then(ledger),
            None => then(&mut Ledger::default()),
        }
    }

    /// Tells the quotas of a namespace how an object has changed.
    fn record(&self, evaluator: &Evaluator, namespace: &str, versions: [Option<&Value>; 2]) {
        for (key, quota) in self.quotas.within(namespace) {
            let [before, after] = versions.map(|object| {
                let object = object.filter(|it| evaluator.is_in_scope(&quota, it));
                // At that time no pod's grace period has ended.
                object.map(|it| evaluator.usage(it, Timestamp::UNIX_EPOCH))
            });
            let (before, after) = (before.unwrap_or_default(), after.unwrap_or_default());
            self.with_ledger(&key, |it| it.changes.add(&before, &after));
        }
    }

    fn status(&self, key: &Key, quota: &Value) -> Value {
        let objects = |evaluator: &Evaluator| {
            let store = self.objects.lock().get(evaluator).cloned()?;
            if !store.is_synced() {
                return None;
            }
            let objects = store.within(&key.namespace).into_iter();
            Some(
                objects
                    .map(|(_, object)| Interned::clone(&object))
                    .collect::<Vec<_>>(),
            )
        };
        let mut status = quota::status(quota, objects, Timestamp::now());
        self.add_extended(&key.namespace, quota, &mut status);
        status
    }

    /// Starts an informer for each requested resource, once discovery knows it.
    async fn monitor(
        &self,
        mut requested: mpsc::Receiver<Evaluator>,
        mut catalog: watch::Receiver<Arc<Catalog>>,
    ) {
        let mut running = FuturesUnordered::new();
        let mut waiting: Vec<Evaluator> = Vec::new();
        loop {
            tokio::select! {
                evaluator = requested.recv() => {
                    let Some(evaluator) = evaluator else { return };
                    if !waiting.contains(&evaluator) {
                        waiting.push(evaluator);
                    }
                }
                changed = catalog.changed() => {
                    if changed.is_err() {
                        return;
                    }
                }
                Some(()) = running.next(), if !running.is_empty() => {}
            }
            let known = catalog.borrow_and_update().clone();
            waiting.retain(|evaluator| {
                let (group, plural) = evaluator.resource();
                let found = known.by_plural(group, plural);
                let served = found.filter(|resource| resource.has_verbs(&["list", "watch"]));
                let Some(resource) = served else { return true };
                if !self.objects.lock().contains_key(evaluator) {
                    let store = Store::default();
                    self.objects.lock().insert(evaluator.clone(), store.clone());
                    running.push(
                        self.follow(evaluator.clone(), resource.clone(), store)
                            .boxed(),
                    );
                }
                false
            });
        }
    }

    async fn follow(
        &self,
        evaluator: Evaluator,
        resource: Resource,
        store: Store<Interned<Value>>,
    ) {
        let interner = Interner::default();
        let is_classes = evaluator == extended::classes();
        // An informer reports only the new version of an object.
        let known: Mutex<HashMap<Key, Arc<Interned<Value>>>> = Mutex::default();
        let on_change = |change: Change<Interned<Value>>| match change {
            Change::Applied(key, object) if !store.is_synced() => {
                known.lock().insert(key, object);
            }
            Change::Applied(..) | Change::Deleted(..) if is_classes => {
                self.enqueue(&evaluator, self.quotas.all(), SETTLE);
            }
            Change::Applied(key, object) => {
                let old = known.lock().insert(key.clone(), object.clone());
                let versions = [old.as_deref().map(|it| &**it), Some(&**object)];
                self.record(&evaluator, &key.namespace, versions);
                self.enqueue(&evaluator, self.quotas.within(&key.namespace), SETTLE);
            }
            Change::Deleted(key, object) => {
                known.lock().remove(&key);
                self.record(&evaluator, &key.namespace, [Some(&**object), None]);
                self.enqueue(
                    &evaluator,
                    self.quotas.within(&key.namespace),
                    Duration::ZERO,
                );
            }
            Change::Synced => self.enqueue(&evaluator, self.quotas.all(), Duration::ZERO),
        };
        // Counting objects needs only their metadata.
        if is_classes || !matches!(evaluator, Evaluator::Count { .. }) {
            let api = informer::object_api(&self.client, &resource, "");
            let extract = |object| interner.share(charged::fields(&evaluator, object));
            let config = informer::config();
            informer::follow_without_managed_fields(api, config, store.clone(), extract, on_change)
                .await;
        } else {
            let api = informer::metadata_api(&self.client, &resource, "");
            informer::follow_without_managed_fields(
                api,
                informer::config(),
                store.clone(),
                |_| interner.share(Value::Null),
                on_change,
            )
            .await;
        }
    }

    fn enqueue(&self, evaluator: &Evaluator, quotas: Vec<(Key, Arc<Value>)>, delay: Duration) {
        for (key, quota) in quotas {
            if extended::watched(&quota).contains(evaluator) {
                self.queue.add_after(key, delay);
            }
        }
    }
}
