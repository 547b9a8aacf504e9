//! ReplicaSet and ReplicationController controller: keeps the desired number of pods running.
//!
//! Source of the rules: Kubernetes, `pkg/controller/replicaset` and `pkg/controller/replication`.

mod kind;
pub(crate) mod status;
pub(crate) mod victims;

use std::cmp::Ordering;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{ReplicaSet, ReplicaSetStatus};
use kube::{Client, ResourceExt};
use parking_lot::Mutex;
use reconcile::events::Recorder;
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::batch::Batcher;
use crate::object::Object as _;
use crate::pacing::{Pacer, StatusChange};
use crate::pod_summary::PodSummary;
use crate::selector::Selector;
use crate::shared_informer::{self, Change, SharedInformer};
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};
use crate::workload::Workload;
use crate::{adoption, owner, pods};
pub(crate) use kind::Replicated;

/// Pods that are created or deleted at the same time.
const BURST: usize = 500;

/// The controller for ReplicaSets or ReplicationControllers.
#[derive(Debug)]
pub(crate) struct Replicas<K> {
    pods: SharedInformer<PodSummary>,
    owners: SharedInformer<Workload<K>>,
}

impl<K: Replicated> Replicas<K> {
    /// Creates the controller on the shared informers.
    pub(crate) fn new(informers: &SharedInformers, owners: &SharedInformer<Workload<K>>) -> Self {
        Self {
            pods: informers.pods.clone(),
            owners: owners.clone(),
        }
    }
}

#[async_trait]
impl<K: Replicated> Controller for Replicas<K> {
    fn name(&self) -> &'static str {
        K::LOOP
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let queue = Arc::new(Queue::default().named(K::QUEUE));
        let add = queue.clone();
        let owners = self.owners.clone();
        let _owners = self.owners.listen(&client, move |change| {
            add.add(change.key.clone());
            // A rollout begins, for which the others must report a status that they have delayed.
            if let (None, Some(new)) = (&change.old, &change.new) {
                for sibling in siblings(&owners, new) {
                    add.add(sibling.metadata().key());
                }
            }
        });
        let (add, owners, batcher) = (queue.clone(), self.owners.clone(), Batcher::default());
        let _pods = self.pods.listen(&client, move |change| {
            enqueue_owners(change, &owners, &batcher, &add)
        });
        let sync = Sync {
            events: Recorder::new(&client, K::SOURCE),
            pods: &self.pods,
            owners: &self.owners,
            terminating: Mutex::default(),
            pacer: Pacer::default(),
            client,
        };
        tokio::join!(self.owners.synced(), self.pods.synced());
        queue.move_to_backlog(|key| {
            let set = self.owners.get(key).map(|it| it.outline.as_set());
            set.is_some_and(|it| {
                it.status.and_then(|it| it.observed_generation) != it.metadata.generation
            })
        });
        let keys = || self.owners.keys();
        work(&stop, &queue, WORKERS, K::LOOP, keys, |key: Key| {
            sync.sync(key)
        })
        .await
    }
}

/// Enqueues a pod's owner, or for an orphan the owners that may adopt it.
fn enqueue_owners<K: Replicated>(
    change: &Change<PodSummary>,
    owners: &SharedInformer<Workload<K>>,
    batcher: &Batcher,
    queue: &Queue<Key>,
) {
    let delay = batcher.delay(change, Instant::now());
    if !pods::affects_owner(change) {
        return;
    }
    for pod in change.states() {
        if let Some(key) = owner::controller_key::<K>(pod.metadata()) {
            queue.add_after(key, delay);
        }
    }
    let Some(pod) = adoption::new_orphan(change) else {
        return;
    };
    for owner in owners.within(&change.key.namespace, |_| true) {
        if Selector::new(Some(&owner.outline.label_selector())).matches(pod) {
            queue.add(owner.metadata().key());
        }
    }
}

/// The other ReplicaSets with the same controller, such as a Deployment.
fn siblings<K: Replicated>(
    owners: &SharedInformer<Workload<K>>,
    set: &Workload<K>,
) -> Vec<Arc<Workload<K>>> {
    let metadata = set.metadata();
    let controller = owner::controller(metadata).map(|it| it.uid.as_str());
    let mut found = owners.controlled_by(metadata.namespace, controller);
    found.retain(|it| it.metadata().uid != metadata.uid);
    found
}

struct Sync<'a, K> {
    client: Client,
    events: Recorder,
    pods: &'a SharedInformer<PodSummary>,
    owners: &'a SharedInformer<Workload<K>>,
    /// The UIDs of the owners whose namespace is terminating, where no pod can be created any more.
    terminating: Mutex<HashMap<Key, Option<String>>>,
    pacer: Pacer,
}

impl<K: Replicated> Sync<'_, K> {
    async fn sync(&self, key: Key) -> Result<Next, Error> {
        let Some(workload) = self.owners.get(&key) else {
            self.terminating.lock().remove(&key);
            return Ok(Next::Done);
        };
        let owner = &*workload.outline;
        let set = owner.as_set();
        let uid = set.metadata.uid.as_deref();
        let selector = Selector::new(Some(&set.spec.selector));
        let matches = |pod: &PodSummary| selector.matches(pod);
        let informer = self.pods;
        let mut claimable = informer.claimable_by(&key.namespace, uid, &selector);
        claimable.retain(|pod| pods::is_active(pod));
        let claimed =
            adoption::claim_all(&self.client, owner, informer, claimable, matches).await?;
        let managed = if set.metadata.deletion_timestamp.is_none() {
            self.manage(&workload, &set, &claimed).await
        } else {
            Ok(())
        };

        // Counting the pods that were just created or deleted saves a write.
        let own = informer.controlled_by(&key.namespace, uid).into_iter();
        let (active, terminating): (Vec<_>, Vec<_>) = own
            .filter(|pod| !pods::is_finished(pod) && matches(pod))
            .partition(|pod| pods::is_active(pod));
        let now = Timestamp::now();
        let failure = managed.as_ref().err().map(ToString::to_string);
        let terminating = K::TELLS_TERMINATING.then_some(terminating.len());
        let status = status::compute(&set, &active, terminating, failure.as_deref(), now);
        let delay = self.report(&workload, set.status.as_ref(), status).await?;
        // Only now, so that the status reports the failure.
        managed?;
        // No event marks the end of `minReadySeconds`, or of the status' delay.
        let available = pods::next_available_in(&active, set.spec.min_ready_seconds, now);
        let next = available.into_iter().chain(delay).min();
        Ok(next.map_or(Next::Done, Next::After))
    }

    /// Writes a changed status, or returns how long that has to wait.
    async fn report(
        &self,
        workload: &Workload<K>,
        old: Option<&ReplicaSetStatus>,
        new: ReplicaSetStatus,
    ) -> Result<Option<Duration>, Error> {
        if old == Some(&new) {
            return Ok(None);
        }
        let wants_pods = |it: &Arc<Workload<K>>| it.outline.as_set().spec.replicas != Some(0);
        let is_rolling = siblings(self.owners, workload).iter().any(wants_pods);
        let write = |status| async move {
            let changed = workload.outline.with_status(status);
            self.owners
                .replace_outline_status(&self.client, workload, &changed)
                .await
        };
        let change = StatusChange {
            old,
            new,
            is_rolling,
        };
        change
            .write(&self.pacer, &workload.metadata().key(), write)
            .await
    }

    /// Creates or deletes pods to reach the desired count.
    async fn manage(
        &self,
        workload: &Workload<K>,
        set: &ReplicaSet,
        active: &[Arc<PodSummary>],
    ) -> Result<(), Error> {
        let wanted = usize::try_from(set.spec.replicas.unwrap_or(1)).unwrap_or_default();
        // The informer has the results of earlier writes, so no difference is made up twice.
        let count = wanted.abs_diff(active.len()).min(BURST);
        match active.len().cmp(&wanted) {
            Ordering::Less => self.create_pods(workload, set, count).await,
            Ordering::Equal => Ok(()),
            Ordering::Greater => self.delete_pods(workload, active, count).await,
        }
    }

    async fn create_pods(
        &self,
        workload: &Workload<K>,
        set: &ReplicaSet,
        count: usize,
    ) -> Result<(), Error> {
        let owner = &*workload.outline;
        let mut template = set.spec.template.clone().unwrap_or_default();
        template.spec = workload.pod_spec()?;
        let pod = pods::from_template(&template, owner);
        let key = shared_informer::key(owner);
        pods::slow_start(pods::burst(&template, count), async |_| {
            // A terminating namespace refuses every pod, and that is no error to retry.
            if self.terminating.lock().get(&key) != Some(&owner.uid())
                && pods::create(&self.client, self.pods, &self.events, owner, &pod)
                    .await?
                    .is_none()
            {
                self.terminating.lock().insert(key.clone(), owner.uid());
            }
            Ok(())
        })
        .await
    }

    async fn delete_pods(
        &self,
        workload: &Workload<K>,
        active: &[Arc<PodSummary>],
        count: usize,
    ) -> Result<(), Error> {
        let owner = &*workload.outline;
        let related = self.related(workload);
        let victims = victims::select(active, &related, count, Timestamp::now());
        let deletions = victims
            .iter()
            .map(|pod| pods::delete(&self.client, self.pods, &self.events, owner, pod));
        futures::future::join_all(deletions)
            .await
            .into_iter()
            .collect()
    }

    /// The active pods of all ReplicaSets with the same controller, such as a Deployment. Scaling down prefers the
    /// nodes that have the most of them.
    fn related(&self, workload: &Workload<K>) -> Vec<Arc<PodSummary>> {
        let siblings = siblings(self.owners, workload);
        let sets = siblings
            .iter()
            .map(|it| it.metadata())
            .chain([workload.metadata()]);
        let all = sets.flat_map(|set| self.pods.controlled_by(set.namespace, Some(set.uid)));
        all.filter(|pod| pods::is_active(pod)).collect()
    }
}
