//! CronJob controller: creates Jobs on a cron schedule, and applies the concurrency policy and the history limits.
//!
//! Source of the rules: Kubernetes, `pkg/controller/cronjob`.

pub(crate) mod due;

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use api::cron::Schedule;
use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::api::batch::v1::{CronJob, CronJobStatus, Job};
use k8s_openapi::api::core::v1::ObjectReference;
use kube::core::ObjectMeta;
use kube::{Client, Resource, ResourceExt};
use parking_lot::Mutex;
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use tokio_util::sync::CancellationToken;

use crate::owner;
use crate::shared_informer::{Change, Grace};
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};

const NAME: &str = "cronjob-controller";
const SCHEDULED: &str = "batch.kubernetes.io/cronjob-scheduled-timestamp";
/// Added to the requeue delay, so that a coarser clock has also reached the scheduled time.
const DELTA: Duration = Duration::from_millis(100);

/// The CronJob controller.
#[derive(Debug)]
pub(crate) struct CronJobs {
    informers: SharedInformers,
}

impl CronJobs {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }
}

#[async_trait]
impl Controller for CronJobs {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let SharedInformers {
            cron_jobs, jobs, ..
        } = &self.informers;
        let queue = Arc::new(Queue::default().named("cronjob"));
        // These wait for the first time of a new schedule. A resync would start a Job for one that has passed.
        let rescheduled = Arc::new(Mutex::new(HashSet::new()));
        let (add, waiting) = (queue.clone(), rescheduled.clone());
        let _cron_jobs = cron_jobs.listen(&client, move |change| {
            let delay = until_new_schedule(change);
            if delay.is_some() {
                waiting.lock().insert(change.key.clone());
            }
            add.add_after(change.key.clone(), delay.unwrap_or_default());
        });
        let add = queue.clone();
        let _jobs = jobs.listen(&client, move |change: &Change<Job>| {
            for job in change.states() {
                if let Some(key) = owner::controller_key::<CronJob>(&job.metadata) {
                    add.add(key);
                }
            }
        });
        tokio::join!(cron_jobs.synced(), jobs.synced());
        let sync = Sync {
            events: Recorder::new(&client, NAME),
            informers: &self.informers,
            client,
        };
        let keys = || {
            let mut keys = cron_jobs.keys();
            keys.retain(|key| !rescheduled.lock().contains(key));
            keys
        };
        work(&stop, &queue, WORKERS, NAME, keys, |key: Key| {
            rescheduled.lock().remove(&key);
            sync.sync(key)
        })
        .await
    }
}

/// The time until a CronJob is next due, if this change edits its schedule.
fn until_new_schedule(change: &Change<CronJob>) -> Option<Duration> {
    let (old, new) = (&change.old.as_ref()?.spec, change.new.as_ref()?);
    if old.schedule == new.spec.schedule && old.time_zone == new.spec.time_zone {
        return None;
    }
    let schedule = Schedule::parse(&new.spec.schedule, new.spec.time_zone.as_deref()).ok()?;
    Some(due::next(new, &schedule, Timestamp::now())? + DELTA)
}

struct Sync<'a> {
    client: Client,
    events: Recorder,
    informers: &'a SharedInformers,
}

/// A Job's terminal condition, `Complete` or `Failed`, if it has one.
fn terminal_condition(job: &Job) -> Option<&str> {
    let mut conditions = job.status.as_ref()?.conditions.iter().flatten();
    let is_end = |kind: &str| matches!(kind, "Complete" | "Failed");
    let found = conditions.find(|condition| is_end(&condition.type_) && condition.status == "True");
    found.map(|condition| condition.type_.as_str())
}

impl Sync<'_> {
    async fn sync(&self, key: Key) -> Result<Next, Error> {
        let Some(known) = self.informers.cron_jobs.get(&key) else {
            return Ok(Next::Done);
        };
        let mut cron = CronJob::clone(&known);
        let jobs = self
            .informers
            .jobs
            .controlled_by(&key.namespace, known.metadata.uid.as_deref());
        self.observe(&mut cron, &jobs);
        let done = if cron.metadata.deletion_timestamp.is_none() {
            self.trim(&mut cron, &jobs).await?;
            self.start(&mut cron).await
        } else {
            Ok(None)
        };
        if cron.status != known.status {
            match self
                .informers
                .cron_jobs
                .replace_status(&self.client, &cron)
                .await
            {
                Err(error) if !error.is_not_found() => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        Ok(done?.map_or(Next::Done, Next::After))
    }

    /// Removes finished and missing Jobs from `status.active`.
    fn observe(&self, cron: &mut CronJob, jobs: &[Arc<Job>]) {
        let mut status = cron.status.clone().unwrap_or_default();
        let mut active = status.active.take().unwrap_or_default();
        active.retain(|entry| {
            let name = entry.name.clone().unwrap_or_default();
            let Some(job) = jobs.iter().find(|job| job.uid() == entry.uid) else {
                let message = format!("Active job went missing: {name}");
                self.events
                    .record(cron, EventType::Normal, "MissingJob", message);
                return false;
            };
            if let Some(condition) = terminal_condition(job) {
                let message = format!("Saw completed job: {name}, condition: {condition}");
                self.events
                    .record(cron, EventType::Normal, "SawCompletedJob", message);
            }
            terminal_condition(job).is_none()
        });
        for job in jobs {
            let is_running =
                terminal_condition(job).is_none() && job.metadata.deletion_timestamp.is_none();
            if is_running && active.iter().all(|entry| entry.uid != job.metadata.uid) {
                let name = job.name_any();
                let message =
                    format!("Saw a job that the controller did not create or forgot: {name}");
                self.events
                    .record(cron, EventType::Warning, "UnexpectedJob", message);
            }
        }
        let completed = jobs
            .iter()
            .filter(|job| terminal_condition(job) == Some("Complete"));
        let completed = completed.filter_map(|job| job.status.as_ref()?.completion_time.clone());
        let last = completed
            .chain(status.last_successful_time.take())
            .max_by_key(|time| time.0);
        let is_empty = active.is_empty();
        status.active = (!is_empty).then_some(active);
        status.last_successful_time = last;
        if cron.status.is_some() || status != CronJobStatus::default() {
            cron.status = Some(status);
        }
    }

    /// Deletes the oldest finished Jobs beyond the history limits.
    async fn trim(&self, cron: &mut CronJob, jobs: &[Arc<Job>]) -> Result<(), Error> {
        let spec = cron.spec.clone();
        for (kind, limit) in [
            ("Complete", spec.successful_jobs_history_limit),
            ("Failed", spec.failed_jobs_history_limit),
        ] {
            let Some(limit) = limit else { continue };
            let ended = jobs.iter().filter(|job| {
                terminal_condition(job) == Some(kind) && job.metadata.deletion_timestamp.is_none()
            });
            let mut ended: Vec<_> = ended.collect();
            ended.sort_by_key(|job| {
                let start = job
                    .status
                    .as_ref()
                    .and_then(|status| status.start_time.clone());
                (start.map(|time| time.0), job.name_any())
            });
            let surplus = ended
                .len()
                .saturating_sub(usize::try_from(limit).unwrap_or_default());
            for job in ended.into_iter().take(surplus) {
                self.delete(cron, job).await?;
            }
        }
        Ok(())
    }

    async fn delete(&self, cron: &CronJob, job: &Job) -> Result<(), Error> {
        match self
            .informers
            .jobs
            .delete(&self.client, job, Grace::Own)
            .await
        {
            Ok(()) => {
                let message = format!("Deleted job {}", job.name_any());
                self.events
                    .record(cron, EventType::Normal, "SuccessfulDelete", message);
                Ok(())
            }
            Err(error) if error.is_not_found() => Ok(()),
            Err(error) => {
                let message = format!("Deleted job: {error}");
                self.events
                    .record(cron, EventType::Warning, "FailedDelete", message);
                Err(error)
            }
        }
    }

    /// Creates the Job that is due, if the concurrency policy allows it. Returns the time until the next one.
    async fn start(&self, cron: &mut CronJob) -> Result<Option<Duration>, Error> {
        let spec = cron.spec.clone();
        if spec.suspend == Some(true) {
            return Ok(None);
        }
        let schedule = match Schedule::parse(&spec.schedule, spec.time_zone.as_deref()) {
            Ok(schedule) => schedule,
            Err(error) => {
                let message = format!("unparseable schedule: {:?} : {error}", spec.schedule);
                self.events
                    .record(cron, EventType::Warning, "UnparseableSchedule", message);
                return Ok(None);
            }
        };
        let now = Timestamp::now();
        if schedule.after(now).is_none() {
            let message = format!(
                "invalid schedule: {} : time difference between two schedules is less than 1 second",
                spec.schedule
            );
            self.events
                .record(cron, EventType::Warning, "InvalidSchedule", message);
        }
        let next = due::next(cron, &schedule, now).map(|left| left + DELTA);
        let found = due::latest(cron, &schedule, now);
        if found.is_many {
            let message = "too many missed start times. Set or decrease .spec.startingDeadlineSeconds or check clock skew";
            self.events
                .record(cron, EventType::Warning, "TooManyMissedTimes", message);
        }
        let Some(time) = found.time else {
            return Ok(next);
        };
        let status = cron.status.clone().unwrap_or_default();
        let active = status.active.unwrap_or_default();
        let name = format!("{}-{}", cron.name_any(), time.as_second() / 60);
        let is_started = active
            .iter()
            .any(|entry| entry.name.as_deref() == Some(&name));
        if is_started || status.last_schedule_time.is_some_and(|last| last.0 == time) {
            return Ok(next);
        }
        match spec.concurrency_policy.as_deref() {
            Some("Forbid") if !active.is_empty() => {
                let message = "Not starting job because prior execution is running and concurrency policy is Forbid";
                self.events
                    .record(cron, EventType::Normal, "JobAlreadyActive", message);
                return Ok(next);
            }
            Some("Replace") => {
                for entry in &active {
                    let name = entry.name.as_deref().unwrap_or_default();
                    let namespace = cron.namespace().unwrap_or_default();
                    if let Some(job) = self.informers.jobs.find(&namespace, name)
                        && job.metadata.uid == entry.uid
                    {
                        self.delete(cron, &job).await?;
                    }
                }
                cron.status.get_or_insert_default().active = None;
            }
            _ => {}
        }
        let job = job(cron, &name, time, &schedule);
        let created = match self.informers.jobs.create(&self.client, &job).await {
            Ok(created) => {
                let message = format!("Created job {name}");
                self.events
                    .record(cron, EventType::Normal, "SuccessfulCreate", message);
                created
            }
            Err(error) if error.is_already_exists() => {
                let namespace = cron.namespace().unwrap_or_default();
                let found = self.informers.jobs.find(&namespace, &name);
                match found.filter(|job| owner::controls(cron, &**job)) {
                    Some(job) => Job::clone(&job),
                    None => return Ok(next),
                }
            }
            Err(error) if error.is_namespace_terminating() => return Ok(None),
            Err(error) => {
                let message = format!("Error creating job: {error}");
                self.events
                    .record(cron, EventType::Warning, "FailedCreate", message);
                return Err(error);
            }
        };
        let status = cron.status.get_or_insert_default();
        status
            .active
            .get_or_insert_default()
            .push(reference(&created));
        status.last_schedule_time =
            Some(k8s_openapi::apimachinery::pkg::apis::meta::v1::Time(time));
        Ok(next)
    }
}

fn reference(job: &Job) -> ObjectReference {
    ObjectReference {
        resource_version: job.resource_version(),
        ..job.object_ref(&())
    }
}

fn job(cron: &CronJob, name: &str, time: Timestamp, schedule: &Schedule) -> Job {
    let template = cron.spec.job_template.clone();
    let of = template.metadata.unwrap_or_default();
    let mut annotations = of.annotations.unwrap_or_default();
    annotations.insert(SCHEDULED.to_owned(), schedule.show(time));
    Job {
        metadata: ObjectMeta {
            name: Some(name.to_owned()),
            namespace: cron.namespace(),
            labels: of.labels,
            annotations: Some(annotations),
            owner_references: Some(vec![owner::reference(cron)]),
            ..ObjectMeta::default()
        },
        spec: template.spec,
        status: None,
    }
}
