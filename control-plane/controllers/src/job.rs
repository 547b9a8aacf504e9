//! Job controller: runs pods until the required number of completions is reached.
//!
//! ```text
//! Job, pods ─▶ evaluate: verdict, actions ─▶ pods ─▶ evaluate again: status, counted pods ─▶ finalizers
//! ```
//!
//! Source of the rules: Kubernetes, `pkg/controller/job`. Pod groups for gang scheduling are not created.

mod failures;
pub(crate) mod indexes;
pub(crate) mod pod;
pub(crate) mod policy;
pub(crate) mod state;

use std::collections::HashMap;
use std::sync::Arc;

use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::api::batch::v1::{Job, JobStatus};
use kube::{Client, ResourceExt};
use parking_lot::Mutex;
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::object::Object as _;
use crate::pod_summary::PodSummary;
use crate::selector::Selector;
use crate::shared_informer::{self, Change};
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};
use crate::{adoption, owner, pods};
use failures::Failures;
use state::{JobView, PodActions};

const NAME: &str = "job-controller";
/// The `spec.managedBy` value of this controller.
const MANAGER: &str = "kubernetes.io/job-controller";

/// The Job controller.
#[derive(Debug)]
pub(crate) struct Jobs {
    informers: SharedInformers,
}

impl Jobs {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }
}

/// A work queue item.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Work {
    Job(Key),
    /// A pod with the tracking finalizer, whose Job may no longer need it.
    Pod(Key),
}

#[async_trait]
impl Controller for Jobs {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let jobs = &self.informers.jobs;
        let pods = &self.informers.pods;
        let queue = Arc::new(Queue::default().named("job"));
        let (add, all) = (queue.clone(), pods.clone());
        let _jobs = jobs.listen(&client, move |change: &Change<Job>| {
            add.add(Work::Job(change.key.clone()));
            // A finished or deleted Job is not reconciled, so its pods' finalizers are removed separately.
            let is_over = change.new.as_ref().is_none_or(|job| is_finished(job));
            if is_over && let Some(job) = change.states().next() {
                let left = all.controlled_by(&change.key.namespace, job.metadata.uid.as_deref());
                left.iter()
                    .filter(|it| pod::has_tracking_finalizer(it))
                    .for_each(|pod| add.add(Work::Pod(pod.metadata().key())));
            }
        });
        let (add, all) = (queue.clone(), jobs.clone());
        let _pods = pods.listen(&client, move |change: &Change<PodSummary>| {
            for pod in change.states() {
                if let Some(key) = owner::controller_key::<Job>(pod.metadata()) {
                    add.add(Work::Job(key));
                }
            }
            let Some(pod) = &change.new else { return };
            if adoption::new_orphan(change).is_some() {
                for job in all.within(&change.key.namespace, |_| true) {
                    let selector = job.spec.as_ref().and_then(|spec| spec.selector.as_ref());
                    if Selector::new(selector).matches(&**pod) {
                        add.add(Work::Job(shared_informer::key(&*job)));
                    }
                }
            }
            if pod::has_tracking_finalizer(pod) {
                add.add(Work::Pod(change.key.clone()));
            }
        });
        tokio::join!(jobs.synced(), pods.synced());
        let sync = Sync {
            events: Recorder::new(&client, NAME),
            informers: &self.informers,
            client,
            failures: Mutex::default(),
        };
        let keys = || {
            let jobs = jobs.keys_where(|job| !is_finished(job)).into_iter();
            let pods = pods
                .keys_where(|it| pod::has_tracking_finalizer(it) && !pods::is_active(it))
                .into_iter();
            jobs.map(Work::Job).chain(pods.map(Work::Pod)).collect()
        };
        work(&stop, &queue, WORKERS, NAME, keys, |work: Work| async {
            match work {
                Work::Job(key) => sync.sync(key).await,
                Work::Pod(key) => sync.release_orphan(key).await,
            }
        })
        .await
    }
}

fn is_finished(job: &Job) -> bool {
    let is = |kind: &str| {
        let status = job.status.as_ref();
        let condition = status.and_then(|status| state::find(status, kind));
        condition.is_some_and(|condition| condition.status == "True")
    };
    is("Complete") || is("Failed")
}

fn is_foreign(job: &Job) -> bool {
    let manager = job
        .spec
        .as_ref()
        .and_then(|spec| spec.managed_by.as_deref());
    manager.is_some_and(|manager| manager != MANAGER)
}

struct Sync<'a> {
    client: Client,
    events: Recorder,
    informers: &'a SharedInformers,
    failures: Mutex<HashMap<Key, Failures>>,
}

impl Sync<'_> {
    async fn sync(&self, key: Key) -> Result<Next, Error> {
        let job = self.informers.jobs.get(&key);
        let Some(job) = job.filter(|job| !is_finished(job) && !is_foreign(job)) else {
            self.failures.lock().remove(&key);
            return Ok(Next::Done);
        };
        let (pods, now) = (self.claim(&job).await?, Timestamp::now());
        let backoff = |pods: &[Arc<PodSummary>]| {
            let mut failures = self.failures.lock();
            failures
                .entry(key.clone())
                .or_default()
                .observe(&job, pods, now)
        };
        let state = JobView::new(&job, &pods, now);
        let mut actions = state.actions();
        let wait = backoff(&pods);
        if wait.is_some() {
            actions.create.clear();
        }
        let next = actions.next.into_iter().chain(wait).min();
        let done = self.apply(&job, actions).await;
        let pods = self
            .informers
            .pods
            .controlled_by(&key.namespace, job.metadata.uid.as_deref());
        // A pod that has failed meanwhile is released below.
        backoff(&pods);
        let (status, counted) = match state.verdict() {
            // The pods that were just deleted count as failed, and must not change why the Job fails.
            Some(verdict) if !verdict.is_success => state.status(),
            _ => JobView::new(&job, &pods, Timestamp::now()).status(),
        };
        if Some(&status) != job.status.as_ref() {
            let mut changed = Job::clone(&job);
            changed.status = Some(status.clone());
            match self
                .informers
                .jobs
                .replace_status(&self.client, &changed)
                .await
            {
                Err(error) if error.is_not_found() => return Ok(Next::Done),
                Err(error) => return Err(error),
                Ok(written) => self.record_events(&written, job.status.as_ref()),
            }
        }
        // Finalizers are removed only after the status has recorded the pods.
        for pod in &counted {
            self.release(pod).await?;
        }
        done?;
        Ok(next.map_or(Next::Done, Next::After))
    }

    async fn claim(&self, job: &Job) -> Result<Vec<Arc<PodSummary>>, Error> {
        let selector = Selector::new(job.spec.as_ref().and_then(|spec| spec.selector.as_ref()));
        let informer = &self.informers.pods;
        let namespace = job.namespace().unwrap_or_default();
        let all = informer.claimable_by(&namespace, job.metadata.uid.as_deref(), &selector);
        let matches = |pod: &PodSummary| selector.matches(pod);
        let finalizer = Some(pod::FINALIZER);
        adoption::claim_with_finalizer(&self.client, job, informer, all, finalizer, matches).await
    }

    async fn apply(&self, job: &Job, actions: PodActions) -> Result<(), Error> {
        let (client, informer, events) = (&self.client, &self.informers.pods, &self.events);
        let deletions = actions.delete.iter().map(|pod| async {
            if actions.is_uncounted {
                self.release(pod).await?;
            }
            pods::delete(client, informer, events, job, pod).await
        });
        let deleted: Result<(), Error> = futures::future::join_all(deletions)
            .await
            .into_iter()
            .collect();
        let create = &actions.create;
        let created = pods::slow_start(create.len(), async |at| {
            pods::create(client, informer, events, job, &create[at])
                .await
                .map(drop)
        });
        deleted.and(created.await)
    }

    /// Removes the tracking finalizer from a pod whose Job is finished, deleted, or no longer tracks it.
    async fn release_orphan(&self, key: Key) -> Result<Next, Error> {
        let Some(pod) = self.informers.pods.get(&key) else {
            return Ok(Next::Done);
        };
        let of = owner::controller_key::<Job>(pod.metadata());
        let job = of.and_then(|key| self.informers.jobs.get(&key));
        let is_wanted = job.filter(|job| owner::controls(&**job, &*pod));
        if is_wanted.is_some_and(|job| !is_finished(&job) || is_foreign(&job)) {
            return Ok(Next::Done);
        }
        self.release(&pod).await?;
        Ok(Next::Done)
    }

    async fn release(&self, pod: &PodSummary) -> Result<(), Error> {
        let mut patch = json!({"metadata": {
            "uid": pod.uid, "$deleteFromPrimitiveList/finalizers": [pod::FINALIZER],
        }});
        if !pod::has_tracking_finalizer(pod) {
            return Ok(());
        }
        // A Job may have adopted it meanwhile.
        if owner::controller(pod.metadata()).is_none() {
            patch["metadata"]["resourceVersion"] = pod.resource_version.as_str().into();
        }
        match self.informers.pods.patch(&self.client, pod, &patch).await {
            Err(error) if !error.is_not_found() => Err(error),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Emits Events for a Job's state transitions.
    fn record_events(&self, job: &Job, before: Option<&JobStatus>) {
        let new = |kind: &str, value: &str| {
            let find = |status: Option<&JobStatus>| {
                let found = status.and_then(|status| state::find(status, kind));
                found.filter(|condition| condition.status == value).cloned()
            };
            find(job.status.as_ref()).filter(|_| find(before).is_none())
        };
        if new("Suspended", "True").is_some() {
            self.events
                .record(job, EventType::Normal, "Suspended", "Job suspended");
        }
        if new("Suspended", "False").is_some() {
            self.events
                .record(job, EventType::Normal, "Resumed", "Job resumed");
        }
        if new("Complete", "True").is_some() {
            self.events
                .record(job, EventType::Normal, "Completed", "Job completed");
        }
        if let Some(failed) = new("Failed", "True") {
            let message = failed.message.unwrap_or_default();
            let reasons = [
                "BackoffLimitExceeded",
                "DeadlineExceeded",
                "MaxFailedIndexesExceeded",
                "FailedIndexes",
                "PodFailurePolicy",
            ];
            let reason = failed.reason.unwrap_or_default();
            let reason = reasons.into_iter().find(|known| *known == reason);
            self.events
                .record(job, EventType::Warning, reason.unwrap_or("Failed"), message);
        }
    }
}
