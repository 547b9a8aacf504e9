//! StatefulSet controller: manages pods with stable names, ordinals and PersistentVolumeClaims (PVCs), in order.
//!
//! ```text
//! StatefulSet, revisions, pods ─▶ plan: the next steps, one at a time unless Parallel ─▶ pods, PVCs ─▶ status
//! ```
//!
//! Source of the rules: Kubernetes, `pkg/controller/statefulset`. The alpha update strategy `Recreate` is not
//! supported.

pub(crate) mod claims;
pub(crate) mod plan;
pub(crate) mod pod;
mod storage;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{ControllerRevision, StatefulSet, StatefulSetStatus};
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::{Api, Client, ResourceExt};
use reconcile::decode::Lenient;
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use tokio_util::sync::CancellationToken;

use crate::history::{self, History};
use crate::object::Object as _;
use crate::pacing::{Pacer, StatusChange};
use crate::pod_summary::PodSummary;
use crate::selector::Selector;
use crate::shared_informer::{self, Change, Grace};
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};
use crate::{adoption, owner, pods};
use plan::{PodAction, StatefulSetView};

const NAME: &str = "statefulset-controller";

/// The StatefulSet controller.
#[derive(Debug)]
pub struct StatefulSets {
    informers: SharedInformers,
}

impl StatefulSets {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }
}

#[async_trait]
impl Controller for StatefulSets {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let SharedInformers {
            stateful_sets,
            revisions,
            claims,
            ..
        } = &self.informers;
        let pods = &self.informers.pods;
        let queue = Arc::new(Queue::default().named("statefulset"));
        let add = queue.clone();
        let _sets = stateful_sets.listen(&client, move |change| add.add(change.key.clone()));
        let (add, all) = (queue.clone(), stateful_sets.clone());
        let _pods = pods.listen(&client, move |change: &Change<PodSummary>| {
            for pod in change.states() {
                if let Some(key) = owner::controller_key::<StatefulSet>(pod.metadata()) {
                    add.add(key);
                }
            }
            // An orphan may be adopted, and its deletion may free a name.
            let orphan = change
                .states()
                .find(|pod| owner::controller(pod.metadata()).is_none());
            let Some(pod) = orphan else { return };
            for set in all.within(&change.key.namespace, |set| {
                pod::parse_ordinal(set, &pod.name).is_some()
            }) {
                add.add(shared_informer::key(&*set));
            }
        });
        let _revisions = revisions.keep(&client);
        let (add, all) = (queue.clone(), stateful_sets.clone());
        let _claims = claims.listen(&client, move |change: &Change<PersistentVolumeClaim>| {
            let Key { namespace, name } = &change.key;
            for set in all.within(namespace, |set| claims::pod_name(set, name).is_some()) {
                add.add(shared_informer::key(&*set));
            }
        });
        tokio::join!(
            stateful_sets.synced(),
            revisions.synced(),
            claims.synced(),
            pods.synced()
        );
        let sync = Sync {
            events: Recorder::new(&client, NAME),
            informers: &self.informers,
            pacer: Pacer::default(),
            client,
        };
        let keys = || stateful_sets.keys();
        work(&stop, &queue, WORKERS, NAME, keys, |key: Key| {
            sync.sync(key)
        })
        .await
    }
}

/// A pod's claims are created before it, so a quota on pods does not limit them.
const MAX_CLAIM_TEMPLATES: usize = 256;

struct Sync<'a> {
    client: Client,
    events: Recorder,
    informers: &'a SharedInformers,
    pacer: Pacer,
}

impl Sync<'_> {
    async fn sync(&self, key: Key) -> Result<Next, Error> {
        let Some(set) = self.informers.stateful_sets.get(&key) else {
            return Ok(Next::Done);
        };
        let spec = &set.spec;
        let selector = Selector::new(Some(&spec.selector));
        let pods = self.claim(&set, &selector).await?;
        // First, since the set may be deleted right after its policy has changed. A failure holds up no other pod.
        let retained = self.apply_retention(&set, &pods).await;
        let history = self.history(&set, &selector).await?;
        let status = set.status.clone().unwrap_or_default();
        let name = status.current_revision.unwrap_or_default();
        let current = history
            .old
            .iter()
            .find(|revision| revision.name_any() == name);
        let current = current.unwrap_or(&history.current).clone();
        let now = Timestamp::now();
        let revisions = [&current, &history.current].map(|revision| &**revision);
        let steps = if set.metadata.deletion_timestamp.is_none() {
            StatefulSetView::new(&set, revisions, &pods, now).steps()
        } else {
            Vec::new()
        };
        let done = self.apply(&set, steps).await;
        let pods = self
            .informers
            .pods
            .controlled_by(&key.namespace, set.metadata.uid.as_deref());
        let status = StatefulSetView::new(&set, revisions, &pods, now).status();
        let delay = self.report(&set, status).await?;
        done.and(retained)?;
        let is_used = |revision: &ControllerRevision| {
            let name = revision.name_any();
            let uses_revision = |pod: &Arc<PodSummary>| pod::revision_name(pod) == name;
            name == current.name_any() || pods.iter().any(uses_revision)
        };
        let limit = spec.revision_history_limit;
        history::trim(
            &self.client,
            &self.informers.revisions,
            history.old,
            limit,
            is_used,
        )
        .await?;
        let available = pods::next_available_in(&pods, spec.min_ready_seconds, now);
        let next = available.into_iter().chain(delay).min();
        Ok(next.map_or(Next::Done, Next::After))
    }

    /// Writes a changed status, or returns how long that has to wait.
    async fn report(
        &self,
        set: &StatefulSet,
        status: StatefulSetStatus,
    ) -> Result<Option<Duration>, Error> {
        let change = StatusChange {
            old: set.status.as_ref(),
            is_rolling: status.current_revision != status.update_revision,
            new: status,
        };
        let write = |status| async move {
            let mut changed = set.clone();
            changed.status = Some(status);
            let informer = &self.informers.stateful_sets;
            informer.replace_status(&self.client, &changed).await
        };
        change
            .write(&self.pacer, &set.metadata().key(), write)
            .await
    }

    async fn history(&self, set: &StatefulSet, selector: &Selector) -> Result<History, Error> {
        let informer = &self.informers.revisions;
        let all = adoption::claim_selected(&self.client, set, informer, selector).await?;
        let collisions = set
            .status
            .as_ref()
            .and_then(|status| status.collision_count);
        let template = &set.spec.template;
        let client = &self.client;
        let label = history::OWN_HASH;
        match history::find(client, informer, set, all, template, collisions, label).await {
            Err(error) if error.is_already_exists() => {
                let mut changed = set.clone();
                let status = changed.status.get_or_insert_default();
                status.collision_count = Some(collisions.unwrap_or_default() + 1);
                self.informers
                    .stateful_sets
                    .replace_status(client, &changed)
                    .await?;
                Err(error)
            }
            found => found,
        }
    }

    async fn claim(
        &self,
        set: &StatefulSet,
        selector: &Selector,
    ) -> Result<Vec<Arc<PodSummary>>, Error> {
        let informer = &self.informers.pods;
        let namespace = set.namespace().unwrap_or_default();
        let all = informer.claimable_by(&namespace, set.metadata.uid.as_deref(), selector);
        let matches = |pod: &PodSummary| {
            selector.matches(pod) && pod::parse_ordinal(set, &pod.name).is_some()
        };
        adoption::claim_all(&self.client, set, informer, all, matches).await
    }

    async fn apply(&self, set: &StatefulSet, steps: Vec<PodAction>) -> Result<(), Error> {
        let steps = &steps;
        let templates = set.spec.volume_claim_templates.as_ref().map_or(0, Vec::len);
        pods::slow_start(steps.len(), async |at| match &steps[at] {
            PodAction::Create(_) if templates > MAX_CLAIM_TEMPLATES => {
                let message = format!(
                    "failed to create a pod: {templates} volumeClaimTemplates exceed the limit of {MAX_CLAIM_TEMPLATES}"
                );
                self.events
                    .record(set, EventType::Warning, "FailedCreate", message);
                Ok(())
            }
            PodAction::Create(pod) => {
                if !self.prepare_claims(set, pod.metadata()).await? {
                    return Ok(());
                }
                let created = self.informers.pods.create(&self.client, pod).await;
                self.record_event(set, "create", &pod.name_any(), created.map(drop))
            }
            PodAction::Delete(pod) => {
                if !self.may_delete(set, pod.metadata()).await? {
                    return Ok(());
                }
                let deleted = self
                    .informers
                    .pods
                    .delete(&self.client, &**pod, Grace::Own)
                    .await;
                self.record_event(set, "delete", &pod.name, deleted)
            }
            PodAction::Correct(pod) => {
                self.create_claims(set, pod.metadata()).await?;
                self.record_event(set, "update", &pod.name, self.correct(set, pod).await)
            }
            PodAction::Claims(pod) => self.create_claims(set, pod.metadata()).await,
        })
        .await
    }

    /// Updates a pod's identity labels and volumes. It fails with a conflict if the cached version is stale.
    async fn correct(&self, set: &StatefulSet, cached: &PodSummary) -> Result<(), Error> {
        let api = Api::<Lenient<Pod>>::namespaced(self.client.clone(), &cached.namespace);
        let Lenient(mut pod) = api.get(&cached.name).await?;
        pod.metadata.resource_version = Some(cached.resource_version.clone());
        pod.metadata.managed_fields = None;
        pod::correct(set, &mut pod);
        let informer = &self.informers.pods;
        informer.replace(&self.client, &pod).await.map(drop)
    }

    fn record_event(
        &self,
        set: &StatefulSet,
        verb: &str,
        pod: &str,
        done: Result<(), Error>,
    ) -> Result<(), Error> {
        let (good, bad) = match verb {
            "create" => ("SuccessfulCreate", "FailedCreate"),
            "delete" => ("SuccessfulDelete", "FailedDelete"),
            _ => ("SuccessfulUpdate", "FailedUpdate"),
        };
        let what = format!("{verb} Pod {pod} in StatefulSet {}", set.name_any());
        match done {
            Ok(()) => {
                self.events
                    .record(set, EventType::Normal, good, format!("{what} successful"));
                Ok(())
            }
            Err(error) if error.is_namespace_terminating() => Ok(()),
            Err(error) if error.is_already_exists() => Err(error),
            Err(error) if error.is_not_found() && verb == "delete" => Ok(()),
            Err(error) => {
                let message = format!("{what} failed error: {error}");
                self.events.record(set, EventType::Warning, bad, message);
                Err(error)
            }
        }
    }
}
