//! A Deployment and its ReplicaSets during one reconcile. Decisions are made on their outlines, which lack the pod spec.

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{Deployment, DeploymentStatus, ReplicaSet};
use kube::ResourceExt;
use reconcile::Error;

use super::{revision, status};
use crate::object::Object as _;
use crate::template;
use crate::workload::Workload;

pub(super) struct Rollout {
    pub(super) deployment: Deployment,
    pub(super) new: Option<Arc<ReplicaSet>>,
    pub(super) old: Vec<Arc<ReplicaSet>>,
    /// What the outlines were taken from.
    cached_deployment: Arc<Workload<Deployment>>,
    cached_sets: Vec<Arc<Workload<ReplicaSet>>>,
}

impl Rollout {
    pub(super) fn new(
        deployment: Arc<Workload<Deployment>>,
        mut sets: Vec<Arc<Workload<ReplicaSet>>>,
    ) -> Self {
        sets.sort_by_cached_key(|set| (set.outline.creation_timestamp(), set.outline.name_any()));
        let wanted = &deployment.outline.spec.template;
        let is_new = |set: &Arc<Workload<ReplicaSet>>| {
            let found = set.outline.spec.template.as_ref();
            set.has_same_pod_spec(&deployment)
                && found.is_some_and(|found| template::is_same(found, wanted))
        };
        let mut old: Vec<_> = sets.iter().map(|set| set.outline.clone()).collect();
        // Of several with the same template the oldest one counts.
        let new = sets.iter().position(is_new).map(|at| old.remove(at));
        Self {
            deployment: Deployment::clone(&deployment.outline),
            new,
            old,
            cached_deployment: deployment,
            cached_sets: sets,
        }
    }

    pub(super) fn all(&self) -> Vec<Arc<ReplicaSet>> {
        self.old.iter().chain(&self.new).cloned().collect()
    }

    pub(super) fn status(&mut self) -> &mut DeploymentStatus {
        self.deployment.status.get_or_insert_default()
    }

    /// Counts the replicas into the status, and leaves `Progressing` as it is.
    pub(super) fn count_replicas(&mut self, now: Timestamp) {
        *self.status() = status::plain(&self.deployment, &self.all(), self.new.as_deref(), now);
    }

    /// The revision that the new ReplicaSet must have. A rollback gives an old one this revision too.
    pub(super) fn next_revision(&self) -> i64 {
        let revisions = self.old.iter().map(|set| revision::of(set));
        revisions.max().unwrap_or_default() + 1
    }

    /// Records a ReplicaSet that was updated, or created as the new one.
    pub(super) fn record(&mut self, set: Workload<ReplicaSet>) {
        let uid = set.metadata().uid;
        match self.old.iter_mut().find(|it| it.metadata().uid == uid) {
            Some(old) => old.clone_from(&set.outline),
            None => self.new = Some(set.outline.clone()),
        }
        self.cached_sets.retain(|it| it.metadata().uid != uid);
        self.cached_sets.push(Arc::new(set));
    }

    /// The Deployment with its pod spec.
    pub(super) fn whole_deployment(&self) -> Result<Deployment, Error> {
        let mut whole = self.deployment.clone();
        whole.spec.template.spec = self.cached_deployment.pod_spec()?;
        Ok(whole)
    }

    /// Gives the changed outline of one of the ReplicaSets its pod spec.
    pub(super) fn whole_set(&self, mut set: ReplicaSet) -> Result<ReplicaSet, Error> {
        let mut cached = self.cached_sets.iter();
        let cached = cached.find(|it| it.metadata().uid == set.metadata().uid);
        let pod_spec = cached
            .expect("each outline is of a recorded ReplicaSet")
            .pod_spec()?;
        set.spec.template.get_or_insert_default().spec = pod_spec;
        Ok(set)
    }
}
