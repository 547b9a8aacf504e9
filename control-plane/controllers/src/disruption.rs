//! Disruption controller: computes how many of a PodDisruptionBudget's (PDB) pods may be evicted now.
//!
//! Source of the rules: Kubernetes, `pkg/controller/disruption`.

pub(crate) mod budget;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::Client;
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error, call};
use tokio_util::sync::CancellationToken;

use crate::object::Object as _;
use crate::pod_summary::PodSummary;
use crate::selector::Selector;
use crate::shared_informer::{self, Change};
use crate::shared_informers::SharedInformers;
use crate::work::work;
use crate::{owner, pods};

const NAME: &str = "disruption-controller";
/// Upstream has one worker for budgets.
const WORKERS: usize = 1;
/// How long a pod may have the `DisruptionTarget` condition without being deleted.
const STALE: Duration = Duration::from_secs(120);

/// The PodDisruptionBudget controller.
#[derive(Debug)]
pub(crate) struct Disruption {
    informers: SharedInformers,
}

impl Disruption {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Work {
    Budget(Key),
    /// A pod with the `DisruptionTarget` condition.
    Pod(Key),
}

#[async_trait]
impl Controller for Disruption {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let SharedInformers {
            disruption_budgets: budgets,

            replica_sets,
            replication_controllers,
            stateful_sets,
            deployments,
            ..
        } = &self.informers;
        let pods = &self.informers.pods;
        let queue = Arc::new(Queue::default().named("disruption"));
        let add = queue.clone();
        let _budgets = budgets.listen(&client, move |change| {
            add.add(Work::Budget(change.key.clone()))
        });
        let (add, all) = (queue.clone(), budgets.clone());
        let _pods = pods.listen(&client, move |change: &Change<PodSummary>| {
            for pod in change.states() {
                for budget in all.selecting(pod) {
                    if selector(&budget).matches(&**pod) {
                        add.add(Work::Budget(shared_informer::key(&*budget)));
                    }
                }
            }
            if change
                .new
                .as_ref()
                .is_some_and(|pod| stale_in(pod, Timestamp::now()).is_some())
            {
                add.add(Work::Pod(change.key.clone()));
            }
        });
        // Only their replicas are read. Scaling one changes pods, which enqueues the PDB.
        let _owners = (
            replica_sets.keep(&client),
            replication_controllers.keep(&client),
            stateful_sets.keep(&client),
            deployments.keep(&client),
        );
        tokio::join!(
            budgets.synced(),
            pods.synced(),
            replica_sets.synced(),
            replication_controllers.synced(),
            stateful_sets.synced(),
            deployments.synced(),
        );
        let sync = Sync {
            events: Recorder::new(&client, "controllermanager"),
            informers: &self.informers,
            client,
        };
        let keys = || budgets.keys().into_iter().map(Work::Budget).collect();
        work(&stop, &queue, WORKERS, NAME, keys, |work: Work| async {
            match work {
                Work::Budget(key) => sync.sync(key).await,
                Work::Pod(key) => sync.reset_stale_condition(key).await,
            }
        })
        .await
    }
}

/// In v1 an empty selector selects all pods.
fn selector(budget: &PodDisruptionBudget) -> Selector {
    let spec = budget.spec.as_ref();
    Selector::new(spec.and_then(|spec| spec.selector.as_ref()))
}

/// The time until the `DisruptionTarget` condition of a pod that is not being deleted is stale.
fn stale_in(pod: &PodSummary, now: Timestamp) -> Option<Duration> {
    let disruption = pod.disruption.as_ref()?;
    let is_marked = *disruption.reason != "TerminationByKubelet" && pods::is_active(pod);
    let since = disruption.since.unwrap_or(now);
    let passed = Duration::try_from(since.duration_until(now)).unwrap_or_default();
    is_marked.then(|| STALE.saturating_sub(passed))
}

struct Sync<'a> {
    client: Client,
    events: Recorder,
    informers: &'a SharedInformers,
}

impl Sync<'_> {
    async fn sync(&self, key: Key) -> Result<Next, Error> {
        let Some(budget) = self.informers.disruption_budgets.get(&key) else {
            return Ok(Next::Done);
        };
        let selector = selector(&budget);
        let pods = self.informers.pods.matching(&key.namespace, &selector.0);
        if pods.is_empty() {
            self.events.record(
                &*budget,
                EventType::Normal,
                "NoPods",
                "No matching pods found",
            );
        }
        let now = Timestamp::now();
        let spec = budget.spec.clone().unwrap_or_default();
        let expected = if budget::needs_scale(&spec) {
            self.expected(&budget, &pods).await
        } else if spec.min_available.is_none() {
            Ok(0)
        } else {
            Ok(i32::try_from(pods.len()).unwrap_or(i32::MAX))
        };
        let has_failed = expected.is_err();
        let (status, next) = match expected {
            Ok(expected) => budget::compute_status(&budget, &pods, expected, now),
            Err(error) => {
                let message = format!("Failed to calculate the number of expected pods: {error}");
                let reason = "CalculateExpectedPodCountFailed";
                self.events
                    .record(&*budget, EventType::Warning, reason, message);
                (budget::failed(&budget, &error.to_string(), now), None)
            }
        };
        if Some(&status) != budget.status.as_ref() {
            let mut changed = PodDisruptionBudget::clone(&budget);
            changed.status = Some(status);
            let written = self
                .informers
                .disruption_budgets
                .replace_status(&self.client, &changed);
            match written.await {
                Err(error) if !error.is_not_found() => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        // Otherwise a transient failure would block evictions until a pod changes.
        if has_failed {
            return Ok(Next::Retry);
        }
        Ok(next.map_or(Next::Done, Next::After))
    }

    /// The sum of the replicas of these pods' controllers.
    async fn expected(
        &self,
        budget: &PodDisruptionBudget,
        pods: &[Arc<PodSummary>],
    ) -> Result<i32, Error> {
        let mut scales: BTreeMap<String, i32> = BTreeMap::new();
        let mut is_unmanaged = false;
        for pod in pods {
            let Some(owner) = owner::controller(pod.metadata()) else {
                is_unmanaged = true;
                continue;
            };
            let (uid, scale) = self.scale(&pod.namespace, owner).await?;
            scales.insert(uid, scale);
        }
        if is_unmanaged {
            let message = format!(
                "Pods selected by this PodDisruptionBudget (selector: {}) were found to be unmanaged. As a result, \
                 the status of the PDB cannot be calculated correctly, which may result in undefined behavior. To \
                 account for these pods please set \".spec.minAvailable\" field of the PDB to an integer value.",
                selector(budget)
            );
            self.events
                .record(budget, EventType::Warning, "UnmanagedPods", message);
        }
        Ok(scales.values().sum())
    }

    /// The UID and replicas of a controller. For a ReplicaSet they are those of its Deployment, if it has one.
    async fn scale(&self, namespace: &str, owner: &OwnerReference) -> Result<(String, i32), Error> {
        let (uid, name) = (owner.uid.clone(), owner.name.as_str());
        let size = match owner.kind.as_str() {
            "ReplicaSet" => {
                let found = self.informers.replica_sets.find(namespace, name);
                found.map(|set| {
                    let above = owner::controller_key::<Deployment>(set.metadata());
                    match above.and_then(|key| self.informers.deployments.get(&key)) {
                        Some(it) => (it.metadata().uid.to_owned(), it.outline.spec.replicas),
                        None => (uid.clone(), set.outline.spec.replicas),
                    }
                })
            }
            "ReplicationController" => {
                let controllers = &self.informers.replication_controllers;
                let found = controllers.find(namespace, name);
                found.map(|it| {
                    (
                        uid.clone(),
                        it.outline.spec.as_ref().and_then(|spec| spec.replicas),
                    )
                })
            }
            "StatefulSet" => {
                let found = self.informers.stateful_sets.find(namespace, name);
                found.map(|it| (uid.clone(), it.spec.replicas))
            }
            _ => None,
        };
        if let Some((uid, size)) = size {
            return Ok((uid, size.unwrap_or(1)));
        }
        // Other kinds are read through their scale subresource.
        let catalog = reconcile::discovery::discover(&self.client).await?;
        let resource = catalog.by_reference(&owner.api_version, &owner.kind);
        let resource = resource.ok_or_else(|| Error::NoMapping {
            api_version: owner.api_version.clone(),
            kind: owner.kind.clone(),
        })?;
        let path = format!("{}/scale", resource.object(namespace, name));
        let scale = match call::get(&self.client, &path).await {
            Err(error) if error.is_not_found() && matches!(&*owner.kind, "Job" | "DaemonSet") => {
                let (plural, group) = (&resource.plural, &resource.group);
                let message = format!("{plural}.{group} does not implement the scale subresource");
                return Err(Error::Malformed(message));
            }
            scale => scale?,
        };
        let size = scale["spec"]["replicas"].as_i64().unwrap_or_default();
        Ok((uid, i32::try_from(size).unwrap_or(i32::MAX)))
    }

    /// Resets a stale `DisruptionTarget` condition.
    async fn reset_stale_condition(&self, key: Key) -> Result<Next, Error> {
        let Some(pod) = self.informers.pods.get(&key) else {
            return Ok(Next::Done);
        };
        match stale_in(&pod, Timestamp::now()) {
            None => return Ok(Next::Done),
            Some(left) if !left.is_zero() => return Ok(Next::After(left)),
            Some(_) => {}
        }
        let condition = Some(("DisruptionTarget", "False", "", ""));
        match pods::set_condition(&self.client, &self.informers.pods, &pod, condition, None).await {
            Err(error) if !error.is_not_found() => Err(error),
            Ok(_) | Err(_) => Ok(Next::Done),
        }
    }
}
