//! Deployment controller: rolls out pod template changes by moving replicas from old ReplicaSets to a new one.
//!
//! ```text
//! Deployment, its ReplicaSets ─▶ new and old ones ─▶ steps: create, scale, clean up ─▶ status
//! ```
//!
//! Each reconcile makes one step; the resulting watch events trigger the next reconcile.
//!
//! Source of the rules: Kubernetes, `pkg/controller/deployment`. The rollback annotation of `extensions/v1beta1` is
//! not read.

mod bounds;
mod conditions;
mod create;
mod revision;
mod rolling;
mod rollout;
mod scaling;
mod status;
mod sync;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use async_trait::async_trait;
use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet};
use kube::Client;
use reconcile::events::Recorder;
use reconcile::informer::Key;
use reconcile::queue::Queue;
use reconcile::{Controller, Error};
use tokio_util::sync::CancellationToken;

use crate::object::Object as _;
use crate::pod_summary::PodSummary;
use crate::selector::Selector;
use crate::shared_informer::{Change, SharedInformer};
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};
use crate::workload::Workload;
use crate::{adoption, owner, pods};

const NAME: &str = "deployment-controller";

/// The Deployment controller.
#[derive(Debug)]
pub(crate) struct Deployments {
    informers: SharedInformers,
}

impl Deployments {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }
}

#[async_trait]
impl Controller for Deployments {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let deployments = &self.informers.deployments;
        let replica_sets = &self.informers.replica_sets;
        let pods = &self.informers.pods;
        let queue = Arc::new(Queue::default().named("deployment"));
        let add = queue.clone();
        let _deployments = deployments.listen(&client, move |change| add.add(change.key.clone()));
        let (add, known) = (queue.clone(), deployments.clone());
        let _sets =
            replica_sets.listen(&client, move |change| enqueue_owners(change, &known, &add));
        let (add, sets, known) = (queue.clone(), replica_sets.clone(), deployments.clone());
        let _pods = pods.listen(&client, move |change| {
            on_pod_finished(change, &sets, &known, &add)
        });
        tokio::join!(deployments.synced(), replica_sets.synced(), pods.synced());
        let sync = sync::Sync {
            events: Recorder::new(&client, NAME),
            deployments,
            replica_sets,
            pods,
            client,
        };
        queue.move_to_backlog(|key| {
            deployments
                .get(key)
                .is_some_and(|it| !is_observed(&it.outline))
        });
        let keys = || deployments.keys();
        work(&stop, &queue, WORKERS, NAME, keys, |key: Key| {
            sync.sync(key)
        })
        .await
    }
}

/// Whether the controller has acted on the current spec.
fn is_observed(deployment: &Deployment) -> bool {
    let status = deployment.status.as_ref();
    status.and_then(|it| it.observed_generation) == deployment.metadata.generation
}

/// Enqueues a ReplicaSet's Deployment, or for an orphan the Deployments that may adopt it.
fn enqueue_owners(
    change: &Change<Workload<ReplicaSet>>,
    deployments: &SharedInformer<Workload<Deployment>>,
    queue: &Queue<Key>,
) {
    for set in change.states() {
        if let Some(key) = owner::controller_key::<Deployment>(set.metadata()) {
            queue.add(key);
        }
    }
    let Some(set) = adoption::new_orphan(change) else {
        return;
    };
    for deployment in deployments.within(&change.key.namespace, |_| true) {
        if Selector::new(Some(&deployment.outline.spec.selector)).matches(set) {
            queue.add(deployment.metadata().key());
        }
    }
}

/// Enqueues a `Recreate` Deployment when one of its old pods terminates.
fn on_pod_finished(
    change: &Change<PodSummary>,
    sets: &SharedInformer<Workload<ReplicaSet>>,
    deployments: &SharedInformer<Workload<Deployment>>,
    queue: &Queue<Key>,
) {
    if change
        .new
        .as_ref()
        .is_some_and(|pod| !pods::is_finished(pod))
    {
        return;
    }
    let pod = change.states().next();
    let set = pod.and_then(|pod| owner::controller_key::<ReplicaSet>(pod.metadata()));
    let set = set.and_then(|key| sets.get(&key));
    let key = set.and_then(|set| owner::controller_key::<Deployment>(set.metadata()));
    let Some(key) = key else { return };
    if deployments
        .get(&key)
        .is_some_and(|it| bounds::is_recreated(&it.outline))
    {
        queue.add(key);
    }
}
