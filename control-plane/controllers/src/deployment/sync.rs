//! Reconciles one Deployment: claims its ReplicaSets, makes the next rollout step and updates the status.

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet};
use kube::{Client, ResourceExt};
use reconcile::Error;
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::Next;

use super::conditions::{self, PROGRESSING, condition};
use super::rolling::Resize;
use super::rollout::Rollout;
use super::{bounds, create, revision, rolling, scaling, status};
use crate::pod_summary::PodSummary;
use crate::selector::Selector;
use crate::shared_informer::{Grace, SharedInformer};
use crate::workload::Workload;
use crate::{adoption, pods};

pub(super) struct Sync<'a> {
    pub(super) client: Client,
    pub(super) events: Recorder,
    pub(super) deployments: &'a SharedInformer<Workload<Deployment>>,
    pub(super) replica_sets: &'a SharedInformer<Workload<ReplicaSet>>,
    pub(super) pods: &'a SharedInformer<PodSummary>,
}

impl Sync<'_> {
    pub(super) async fn sync(&self, key: Key) -> Result<Next, Error> {
        let Some(cached) = self.deployments.get(&key) else {
            return Ok(Next::Done);
        };
        let known = &*cached.outline;
        let selector = Selector::new(Some(&known.spec.selector));
        if selector.is_empty() {
            let message =
                "This deployment is selecting all pods. A non-empty selector is required.";
            self.events
                .record(known, EventType::Warning, "SelectingAll", message);
            let mut changed = known.clone();
            changed.status.get_or_insert_default().observed_generation = known.metadata.generation;
            return self.finish(&cached, &changed).await;
        }
        let sets = self.replica_sets.claimable_by(
            &key.namespace,
            known.metadata.uid.as_deref(),
            &selector,
        );
        let matches = |set: &Workload<ReplicaSet>| selector.matches(set);
        let sets =
            adoption::claim_all(&self.client, known, self.replica_sets, sets, matches).await?;
        let mut rollout = Rollout::new(cached.clone(), sets);
        let ended = self.step(&mut rollout).await;
        // The status is written after a failure too, to report its cause.
        let reported = self.finish(&cached, &rollout.deployment).await;
        ended?;
        reported
    }

    /// Writes the status and the revision annotation if they changed.
    async fn finish(&self, cached: &Workload<Deployment>, now: &Deployment) -> Result<Next, Error> {
        let known = &cached.outline;
        if known.status != now.status || known.annotations() != now.annotations() {
            match self
                .deployments
                .replace_outline_status(&self.client, cached, now)
                .await
            {
                Err(error) if !error.is_not_found() => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        let status = now.status.clone().unwrap_or_default();
        let next = status::requeue_after(now, &status, Timestamp::now());
        // No event marks the progress deadline, which does not run during a pause.
        let is_paused = now.spec.paused == Some(true);
        Ok(next.filter(|_| !is_paused).map_or(Next::Done, Next::After))
    }

    /// Makes the next step, and leaves the resulting status in `rollout`.
    async fn step(&self, rollout: &mut Rollout) -> Result<(), Error> {
        let now = Timestamp::now();
        if rollout.deployment.metadata.deletion_timestamp.is_some() {
            rollout.count_replicas(now);
            return Ok(());
        }
        conditions::sync_paused(&mut rollout.deployment, now);
        self.annotate(rollout).await?;
        let is_paused = rollout.deployment.spec.paused == Some(true);
        // A change of `replicas` is spread over all ReplicaSets before the rollout goes on, and also while it is paused.
        if is_paused || scaling::is_scaled(&rollout.deployment, &rollout.all()) {
            let sizes = scaling::sizes(&rollout.deployment, rollout.new.as_ref(), &rollout.old);
            self.resize(rollout, sizes, true).await?;
            if is_paused {
                self.clean_up(rollout).await?;
            }
            rollout.count_replicas(now);
            return Ok(());
        }
        let is_busy = if bounds::is_recreated(&rollout.deployment) {
            self.recreate(rollout).await?
        } else {
            self.roll(rollout).await?
        };
        let status = rollout.deployment.status.clone().unwrap_or_default();
        // Old ReplicaSets stay until the rollout is complete, since a rollback may need any of them.
        if !is_busy && status::is_complete(&rollout.deployment, &status) {
            self.clean_up(rollout).await?;
        }
        let now = Timestamp::now();
        *rollout.status() = status::rolling(
            &rollout.deployment,
            &rollout.all(),
            rollout.new.as_deref(),
            now,
        );
        Ok(())
    }

    /// Makes one rolling update step; returns whether anything changed.
    async fn roll(&self, rollout: &mut Rollout) -> Result<bool, Error> {
        let new = self.new_set(rollout).await?;
        let sizes = rolling::step(&rollout.deployment, &new, &rollout.old);
        self.resize(rollout, sizes, false).await
    }

    /// Scales the old ReplicaSets to zero, waits for their pods to terminate, and scales the new one up.
    async fn recreate(&self, rollout: &mut Rollout) -> Result<bool, Error> {
        let to_zero = rollout.old.iter().map(|set| (set.clone(), 0)).collect();
        if self.resize(rollout, to_zero, false).await? || self.has_old_pods(rollout) {
            return Ok(true);
        }
        let new = self.new_set(rollout).await?;
        let wanted = bounds::wanted(&rollout.deployment);
        self.resize(rollout, vec![(new, wanted)], false).await
    }

    fn has_old_pods(&self, rollout: &Rollout) -> bool {
        let of = |set: &Arc<ReplicaSet>| set.status.as_ref().map_or(0, |status| status.replicas);
        let namespace = rollout.deployment.namespace().unwrap_or_default();
        let uids = rollout.old.iter().map(|set| set.metadata.uid.as_deref());
        let mut old = uids.flat_map(|uid| self.pods.controlled_by(&namespace, uid));
        rollout.old.iter().map(of).sum::<i32>() > 0 || old.any(|pod| !pods::is_finished(&pod))
    }

    /// Syncs the new ReplicaSet's annotations, and the Deployment's revision.
    async fn annotate(&self, rollout: &mut Rollout) -> Result<(), Error> {
        let Some(new) = rollout.new.clone() else {
            return Ok(());
        };
        let next = rollout.next_revision();
        let mut wanted = ReplicaSet::clone(&new);
        wanted.metadata.annotations = Some(revision::annotations(&rollout.deployment, &new, next));
        wanted.spec.min_ready_seconds = rollout.deployment.spec.min_ready_seconds;
        if wanted != *new {
            self.update_set(rollout, wanted).await?;
        }
        let message = format!("Found new replica set {:?}", new.name_any());
        self.revise(rollout, "FoundNewReplicaSet", message, false);
        Ok(())
    }

    /// Writes the changed outline of a ReplicaSet.
    async fn update_set(&self, rollout: &mut Rollout, outline: ReplicaSet) -> Result<(), Error> {
        let whole = rollout.whole_set(outline)?;
        rollout.record(self.replica_sets.replace(&self.client, &whole).await?);
        Ok(())
    }

    /// Copies the new ReplicaSet's revision to the Deployment. Sets `Progressing` if the ReplicaSet was just created,
    /// or the condition is missing.
    fn revise(&self, rollout: &mut Rollout, reason: &str, message: String, is_new: bool) {
        let revision = rollout
            .new
            .as_ref()
            .map(|new| revision::of(new).to_string());
        let annotations = rollout.deployment.annotations_mut();
        annotations.extend(revision.map(|revision| (revision::REVISION.to_owned(), revision)));
        let has_deadline = conditions::deadline(&rollout.deployment).is_some();
        let status = rollout.status();
        if has_deadline && (is_new || conditions::find(status, PROGRESSING).is_none()) {
            let now = Timestamp::now();
            conditions::set(status, condition(PROGRESSING, "True", reason, message, now));
        }
    }

    /// Returns the new ReplicaSet, and creates it if it does not exist.
    async fn new_set(&self, rollout: &mut Rollout) -> Result<Arc<ReplicaSet>, Error> {
        if let Some(new) = &rollout.new {
            return Ok(new.clone());
        }
        let next = rollout.next_revision();
        let others = bounds::total(rollout.old.iter().map(|set| &**set));
        let set = create::new_set(&rollout.whole_deployment()?, others, next);
        let created = match self.replica_sets.create(&self.client, &set).await {
            Ok(created) => created,
            Err(error) if error.is_already_exists() => {
                // A hash collision, or the ReplicaSet of a Deployment that was just deleted.
                *rollout.status().collision_count.get_or_insert_default() += 1;
                return Err(error);
            }
            Err(error) if error.is_namespace_terminating() => return Err(error),
            Err(error) => {
                self.report_failed_creation(rollout, &set, &error);
                return Err(error);
            }
        };
        let new = created.outline.clone();
        rollout.record(created);
        self.report_scaling(rollout, &new, 0, bounds::size(&new));
        let message = format!("Created new replica set {:?}", new.name_any());
        self.revise(rollout, "NewReplicaSetCreated", message, true);
        Ok(new)
    }

    fn report_failed_creation(&self, rollout: &mut Rollout, set: &ReplicaSet, error: &Error) {
        let (name, reason) = (set.name_any(), "ReplicaSetCreateError");
        let message = format!("Failed to create new replica set {name:?}: {error}");
        if conditions::deadline(&rollout.deployment).is_some() {
            let now = Timestamp::now();
            let reported = condition(PROGRESSING, "False", reason, message.clone(), now);
            conditions::set(rollout.status(), reported);
        }
        self.events
            .record(&rollout.deployment, EventType::Warning, reason, message);
    }

    /// Records an Event, unless the size is the same.
    fn report_scaling(&self, rollout: &Rollout, set: &ReplicaSet, from: i32, to: i32) {
        if from != to {
            let direction = if from < to { "up" } else { "down" };
            let (name, reason) = (set.name_any(), "ScalingReplicaSet");
            let message = format!("Scaled {direction} replica set {name} from {from} to {to}");
            self.events
                .record(&rollout.deployment, EventType::Normal, reason, message);
        }
    }

    /// Scales ReplicaSets; returns whether any size changed. With `always`, one that keeps its size still gets the
    /// Deployment's current replica annotations.
    async fn resize(
        &self,
        rollout: &mut Rollout,
        sizes: Vec<Resize>,
        always: bool,
    ) -> Result<bool, Error> {
        let mut any = false;
        for (set, next) in sizes {
            let Some(changed) = revision::resized(&rollout.deployment, &set, next, always) else {
                continue;
            };
            self.update_set(rollout, changed).await?;
            let before = bounds::size(&set);
            self.report_scaling(rollout, &set, before, next);
            any |= before != next;
        }
        Ok(any)
    }

    /// Deletes the oldest empty ReplicaSets beyond `revisionHistoryLimit`.
    async fn clean_up(&self, rollout: &mut Rollout) -> Result<(), Error> {
        for set in beyond_history_limit(&rollout.deployment, &rollout.old) {
            match self
                .replica_sets
                .delete_any_form(&self.client, &*set, Grace::Own)
                .await
            {
                Err(error) if !error.is_not_found() => return Err(error),
                Ok(()) | Err(_) => rollout.old.retain(|old| old.uid() != set.uid()),
            }
        }
        Ok(())
    }
}

/// The old ReplicaSets beyond `revisionHistoryLimit`.
pub(super) fn beyond_history_limit(
    deployment: &Deployment,
    old: &[Arc<ReplicaSet>],
) -> Vec<Arc<ReplicaSet>> {
    let limit = deployment.spec.revision_history_limit;
    let Some(limit) = limit.filter(|limit| *limit != i32::MAX) else {
        return Vec::new();
    };
    let existing = old
        .iter()
        .filter(|set| set.metadata.deletion_timestamp.is_none());
    let mut sets: Vec<_> = existing.cloned().collect();
    sets.sort_by_key(|set| (revision::of(set), set.creation_timestamp(), set.name_any()));
    let surplus = sets
        .len()
        .saturating_sub(usize::try_from(limit).unwrap_or_default());
    sets.truncate(surplus);
    sets.retain(|set| {
        let status = set.status.clone().unwrap_or_default();
        status.replicas == 0
            && bounds::size(set) == 0
            && set.metadata.generation <= status.observed_generation
    });
    sets
}
