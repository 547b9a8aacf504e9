//! ReplicaSet and ReplicationController controller: keeps the desired number of pods running.
//!
//! Source of the rules: Kubernetes, `pkg/controller/replicaset` and `pkg/controller/replication`.

mod kind;
pub mod status;
pub mod victims;

use std::collections::HashMap;
use std::sync::Arc;

use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::ReplicaSet;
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
use crate::pod_summary::PodSummary;
use crate::selector::Selector;
use crate::shared_informer::{self, Change, SharedInformer};
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};
use crate::{adoption, owner, pods};
pub use kind::Replicated;

/// Pods that are created or deleted at the same time.
const BURST: usize = 500;

/// The controller for ReplicaSets or ReplicationControllers.
#[derive(Debug)]
pub struct Replicas<K> {
    informers: SharedInformers,
    owners: SharedInformer<K>,
}

impl<K: Replicated> Replicas<K> {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub fn new(informers: &SharedInformers) -> Self {
        Self {
            informers: informers.clone(),
            owners: K::informer(informers),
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
        let _owners = self
            .owners
            .listen(&client, move |change| add.add(change.key.clone()));
        let (add, owners, batcher) = (queue.clone(), self.owners.clone(), Batcher::default());
        let _pods = self
            .informers
            .pod_summaries()
            .listen(&client, move |change| {
                enqueue_owners(change, &owners, &batcher, &add)
            });
        let sync = Sync {
            events: Recorder::new(&client, K::SOURCE),
            informers: &self.informers,
            owners: &self.owners,
            terminating: Mutex::default(),
            client,
        };
        tokio::join!(
            self.owners.synced(),
            self.informers.pod_summaries().synced()
        );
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
    owners: &SharedInformer<K>,
    batcher: &Batcher,
    queue: &Queue<Key>,
) {
    let delay = batcher.delay(change, Instant::now());
    for pod in change.states() {
        if let Some(key) = owner::controller_key::<K>(pod.metadata()) {
            queue.add_after(key, delay);
        }
    }
    let Some(pod) = &change.new else { return };
    if owner::controller(pod.metadata()).is_some() || pod.deletion_timestamp.is_some() {
        return;
    }
    for owner in owners.within(&change.key.namespace, |_| true) {
        if Selector::new(Some(&owner.label_selector())).matches(&**pod) {
            queue.add(shared_informer::key(&*owner));
        }
    }
}

struct Sync<'a, K> {
    client: Client,
    events: Recorder,
    informers: &'a SharedInformers,
    owners: &'a SharedInformer<K>,
    /// The UIDs of the owners whose namespace is terminating, where no pod can be created any more.
    terminating: Mutex<HashMap<Key, Option<String>>>,
}

impl<K: Replicated> Sync<'_, K> {
    async fn sync(&self, key: Key) -> Result<Next, Error> {
        let Some(owner) = self.owners.get(&key) else {
            self.terminating.lock().remove(&key);
            return Ok(Next::Done);
        };
        let set = owner.as_set();
        let spec = set.spec.clone();
        let selector = Selector::new(Some(&spec.selector));
        let informer = &self.informers.pod_summaries();
        let all = informer.claimable_by(&key.namespace, owner.meta().uid.as_deref());
        let (active, others): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|pod| pods::is_active(pod));
        let matches = |pod: &PodSummary| selector.matches(pod);
        let active = adoption::claim_all(&self.client, &*owner, informer, active, matches).await?;
        let is_own =
            |pod: &&Arc<PodSummary>| pods::is_terminating(pod) && owner::controls(&*owner, &***pod);
        let terminating = others
            .iter()
            .filter(is_own)
            .filter(|pod| matches(pod))
            .count();
        let managed = if set.metadata.deletion_timestamp.is_none() {
            self.manage(&*owner, &set, &active).await
        } else {
            Ok(())
        };
        // As in Kubernetes, pods that were just created are counted by the next reconcile.
        let now = Timestamp::now();
        let failure = managed.as_ref().err().map(ToString::to_string);
        let terminating = K::TELLS_TERMINATING.then_some(terminating);
        let status = status::compute(&set, &active, terminating, failure.as_deref(), now);
        if Some(&status) != set.status.as_ref() {
            let changed = owner.with_status(status);
            match self.owners.replace_status(&self.client, &changed).await {
                Err(error) if !error.is_not_found() => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        managed?;
        let seconds = spec.min_ready_seconds.unwrap_or_default();
        let next = active
            .iter()
            .filter_map(|pod| pods::available_in(pod, seconds, now));
        let next = next.filter(|left| !left.is_zero()).min();
        Ok(next.map_or(Next::Done, Next::After))
    }

    /// Creates or deletes pods to reach the desired count.
    async fn manage(
        &self,
        owner: &K,
        set: &ReplicaSet,
        active: &[Arc<PodSummary>],
    ) -> Result<(), Error> {
        let (client, informer, events) =
            (&self.client, &self.informers.pod_summaries(), &self.events);
        let wanted = set.spec.replicas.unwrap_or(1);
        let wanted = usize::try_from(wanted).unwrap_or_default();
        if active.len() < wanted {
            let template = set.spec.template.clone().unwrap_or_default();
            let pod = pods::from_template(&template, owner);
            let missing = (wanted - active.len()).min(pods::burst(&template, BURST));
            let key = shared_informer::key(owner);
            return pods::slow_start(missing, async |_| {
                if self.terminating.lock().get(&key) != Some(&owner.uid())
                    && pods::create(client, informer, events, owner, &pod)
                        .await?
                        .is_none()
                {
                    self.terminating.lock().insert(key.clone(), owner.uid());
                }
                Ok(())
            })
            .await;
        }
        let surplus = (active.len() - wanted).min(BURST);
        if surplus == 0 {
            return Ok(());
        }
        let related = self.related(owner, set);
        let victims = victims::select(active, &related, surplus, Timestamp::now());
        let deletions = victims
            .iter()
            .map(|pod| pods::delete(client, informer, events, owner, pod));
        futures::future::join_all(deletions)
            .await
            .into_iter()
            .collect()
    }

    /// The active pods of all ReplicaSets with the same controller, such as a Deployment. Scaling down prefers the
    /// nodes that have the most of them.
    fn related(&self, owner: &K, set: &ReplicaSet) -> Vec<Arc<PodSummary>> {
        let namespace = set.namespace().unwrap_or_default();
        let above = owner::controller(&set.metadata).map(|above| above.uid.clone());
        let siblings = self.owners.controlled_by(&namespace, above.as_deref());
        let uids = siblings.iter().map(|it| it.uid());
        let uids = uids.chain(above.is_none().then(|| owner.uid()));
        let all = uids.flat_map(|uid| {
            self.informers
                .pod_summaries()
                .controlled_by(&namespace, uid.as_deref())
        });
        all.filter(|pod| pods::is_active(pod)).collect()
    }
}
