//! The pod worker: one task per pod that reads the runtime's status, computes actions ([`crate::rules::plan`]), executes them,
//! reports the pod's status ([`crate::rules::status`]), and sleeps until something changes.
//!
//! ```text
//! run ─▶ sync: observe ─ plan ─ update status ─ execute, repeated while there are actions
//!        finish: the pod is terminal, by itself or through the kubelet; it waits for deletion
//!        end: the pod is deleted; everything of it is removed from the node
//! ```

mod devices;
mod garbage;
mod observe;
mod resize;
mod setup;
mod start;
mod stop;
mod terminate;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use faults::Unit;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::certificates::v1::ClusterTrustBundle;
use k8s_openapi::api::core::v1::{ConfigMap, Pod, Secret};
use proto::cri::ContainerStatus;
use reconcile::events::EventType;
use tokio::sync::{Mutex, Notify, watch};
use tonic::Status;

use crate::base::metrics;
use crate::base::observed::RuntimePodStatus;
use crate::base::pod::{PodExt, is_terminal_phase};
use crate::base::references::Values;
use crate::base::retry::Backoff;
use crate::base::worker_state::{Failure, PodWorkerState};
use crate::host::objects::Watched;
use crate::rules::evicted;
use crate::rules::plan::{Cause, Plan, Step, plan};
use crate::rules::status::{self, StatusInputs};
use crate::state::shared::Shared;
use crate::state::tokens::Tokens;
use crate::steps::pod_certificates::PodCertificates;
use crate::steps::probe::Probes;
use crate::steps::volume::manager::VolumeManager;

/// The retry delay after a failure that no event will wake the worker for.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// The seconds after which an active pod is synced without an event.
const RESYNC_SECONDS: std::ops::Range<u64> = 60..90;

/// A pod's desired state.
#[derive(Clone, Debug)]
pub(crate) struct Desired {
    /// The latest version from the API server.
    pub(crate) pod: Arc<Pod>,
    /// The pod was removed from the API server.
    pub(crate) is_removed: bool,
    /// Why the kubelet must terminate it, such as an eviction.
    pub(crate) ended: Option<Failure>,
    /// The limit that an eviction puts on its grace period, in seconds.
    pub(crate) max_grace: Option<i64>,
    /// Why `pod` has other resources than the API server's spec.
    pub(crate) pending_resize: Option<Failure>,
}

/// The task that syncs one pod.
pub(crate) struct Worker {
    shared: Arc<Shared>,
    desired: watch::Receiver<Desired>,
    wake: Arc<Notify>,
    state: PodWorkerState,
    probes: Probes,
    tokens: Tokens,
    certificates: PodCertificates,
    trust_bundles: Option<Arc<Watched<ClusterTrustBundle>>>,
    config_maps: BTreeMap<String, Arc<Watched<ConfigMap>>>,
    secrets: BTreeMap<String, Arc<Watched<Secret>>>,
    /// The ConfigMaps and Secrets of the last sync.
    values: Values,
    volumes: VolumeManager,
    setup_backoff: Backoff,
    claim_backoff: Backoff,
    /// When a token or certificate is due, or a volume that has failed.
    next_refresh: Option<Timestamp>,
    /// The IDs of containers that were stopped in order to be restarted.
    killed: BTreeSet<String>,
    /// No container of the pod will start again.
    is_terminating: bool,
    /// The cached statuses of exited containers, which no longer change.
    exits: HashMap<String, ContainerStatus>,
    /// Why the kubelet has terminated the pod.
    ended: Option<Failure>,
    /// Why the last attempt to resize a container failed.
    resize_error: Option<Failure>,
    /// All containers have stopped, and the volumes are torn down.
    is_torn_down: bool,
    /// The last sync has stopped a container for another reason than a failed probe, such as a new image.
    is_replacing: bool,
    /// Held while the runtime creates a sandbox or container.
    create_lock: Arc<Mutex<()>>,
    first_seen: Instant,
}

/// The worker's next step after a sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Next {
    /// Sync again at once.
    Again,
    /// Sync again at the next event, or at this time at the latest.
    Wait(Option<Timestamp>),
    /// Exit: the pod is cleaned up.
    Gone,
}

/// When to retry a step that has failed. The step has already reported its cause, as an Event or in the log.
#[derive(Clone, Copy, Debug)]
struct RetryAt(Timestamp);

impl RetryAt {
    fn now() -> Self {
        Self(Timestamp::now())
    }

    fn after(delay: Duration) -> Self {
        Self(after(delay))
    }
}

impl Worker {
    /// Creates a pod's worker. `wake` triggers a sync. A pod that failed admission comes with the reason.
    #[must_use]
    pub(crate) fn new(
        shared: Arc<Shared>,
        desired: watch::Receiver<Desired>,
        wake: Arc<Notify>,
        rejected: Option<Failure>,
    ) -> Self {
        Self {
            state: PodWorkerState::new(shared.config.longest_back_off),
            probes: Probes::new(shared.cri.clone(), shared.events.clone(), wake.clone())
                .with_hooks(shared.hooks.clone()),
            shared,
            desired,
            wake,
            tokens: Tokens::default(),
            certificates: PodCertificates::default(),
            trust_bundles: None,
            config_maps: BTreeMap::new(),
            secrets: BTreeMap::new(),
            values: Values::default(),
            volumes: VolumeManager::default(),
            setup_backoff: Backoff::default(),
            claim_backoff: Backoff::default(),
            next_refresh: None,
            killed: BTreeSet::new(),
            is_terminating: false,
            exits: HashMap::new(),
            ended: rejected,
            resize_error: None,
            is_torn_down: false,
            is_replacing: false,
            create_lock: Arc::default(),
            first_seen: Instant::now(),
        }
    }

    /// Syncs the pod until it is deleted and cleaned up.
    pub(crate) async fn run(mut self) {
        let mut is_first = true;
        loop {
            let started = Instant::now();
            let next = self.contained_sync().await;
            metrics::pod_synced(std::mem::take(&mut is_first), started);
            tracing::trace!(?next, "pod sync finished");
            let until = match next {
                Next::Again => continue,
                Next::Gone => return,
                Next::Wait(until) => until,
            };
            let sleep = async {
                match until {
                    Some(until) => tokio::time::sleep(from_now(until)).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                // The channel closes when the Pod object is gone, but a failed teardown still has to be retried.
                Ok(()) = self.desired.changed() => {}
                () = self.wake.notified() => {}
                () = sleep => {}
            }
        }
    }

    /// A sync that panics is retried like one that has failed.
    async fn contained_sync(&mut self) -> Next {
        let pod = self.desired.borrow().pod.clone();
        let synced = {
            let readiness = self.report_readiness();
            let syncing = pin!(async {
                tokio::select! {
                    // Boxed, so that an idle worker is small, and its callers' frames are too.
                    next = Box::pin(self.sync_once()) => next,
                    () = readiness => Next::Again,
                }
            });
            faults::catch_async(Unit::PodSync, pod.full_name(), syncing).await
        };
        synced.unwrap_or_else(|_| {
            let message = "Failed to sync the pod: the kubelet panicked; see its log";
            let events = &self.shared.events;
            events.pod(&pod, None, EventType::Warning, "FailedSync", message);
            Next::Wait(Some(after(RETRY_INTERVAL)))
        })
    }

    /// Reports probe results while a sync waits for a pull, a hook, a volume or a container's grace period.
    fn report_readiness(&self) -> impl Future<Output = ()> + use<> {
        let (shared, desired) = (self.shared.clone(), self.desired.clone());
        let mut results = self.probes.subscribe();
        async move {
            while results.changed().await.is_ok() {
                let pod = desired.borrow().pod.clone();
                if let Some((known, _)) = shared.table.newest(pod.uid()) {
                    let status = status::update_readiness(
                        &pod,
                        known.status(),
                        &results.borrow(),
                        Timestamp::now(),
                    );
                    if status != *known.status() {
                        shared.update_status(pod.uid(), status);
                    }
                }
            }
        }
    }

    async fn sync_once(&mut self) -> Next {
        let Desired {
            pod,
            is_removed,
            ended,
            ..
        } = self.desired.borrow_and_update().clone();
        self.ended = self.ended.take().or(ended);
        if is_removed || pod.is_deleting() {
            return self.end(&pod, is_removed).await;
        }
        if pod.is_terminal() || self.ended.is_some() || self.is_terminating {
            return self.finish(&pod).await;
        }
        // Termination does not wait for an image pull.
        let mut desired = self.desired.clone();
        let deleted = desired.wait_for(|desired| {
            desired.is_removed || desired.pod.is_deleting() || desired.ended.is_some()
        });
        tokio::select! {
            Ok(_) = deleted => Next::Again,
            next = Box::pin(self.sync(&pod)) => next,
        }
    }

    async fn sync(&mut self, pod: &Arc<Pod>) -> Next {
        if !self.admit_devices(pod).await {
            return Next::Again;
        }
        self.shared.qos.update(&self.shared.config, pod);
        if self.deadline(pod).is_some_and(|it| it <= Timestamp::now()) {
            let message = "Pod was active on the node longer than the specified deadline";
            self.ended = Some(Failure::new("DeadlineExceeded", message));
            let events = &self.shared.events;
            events.pod(pod, None, EventType::Normal, "DeadlineExceeded", message);
            return Next::Again;
        }
        let observed = match self.observe(pod).await {
            Ok(observed) => observed,
            Err(error) => return self.retry_after_error(pod, &error),
        };
        if let Some(links) = &self.shared.config.log_links
            && let Err(error) = observed
                .containers
                .iter()
                .try_for_each(|it| links.ensure(pod, it))
        {
            self.shared
                .failures
                .warn("link the logs of the pod", pod.full_name(), error);
        }
        // Not before the observation: an exit in between would lie in the future, and be followed by no backoff.
        let now = Timestamp::now();
        let Plan {
            steps,
            wake,
            finished,
        } = plan(pod, &observed, &self.state, now);
        self.record_backoffs(pod, &steps);
        // Kubernetes stops and starts a changed container in one sync, so the pod does not become unready in between.
        let starts = steps.iter().any(|it| matches!(it, Step::Start { .. }));
        let is_restarting = self.is_replacing && starts;
        let has_ended = !is_restarting && self.update_status(pod, &observed, false);
        // With a readiness probe it would be unready anyway, and must not stay ready during a long pull.
        let is_probed = |name: &str| {
            pod.member(name)
                .is_some_and(|it| it.container.readiness_probe.is_some())
        };
        let replaces = |step: &Step| matches!(step, Step::Kill { cause: Cause::Other, name, .. } if !is_probed(name));
        self.is_replacing = steps.iter().any(replaces);
        // A pod also fails if the runtime has lost a container that may not run twice.
        if finished || has_ended || self.is_reported_terminal(pod) {
            self.is_terminating = true;
            return Next::Again;
        }
        self.collect_garbage(pod, &observed).await;
        let steps: Vec<Step> = steps
            .into_iter()
            .filter(|step| !matches!(step, Step::Wait { .. }))
            .collect();
        let retry = match self.execute(pod, observed, &steps).await {
            Ok(()) if steps.is_empty() => None,
            Ok(()) => return Next::Again,
            Err(RetryAt(time)) => Some(time),
        };
        // The interval is random, so that pods that started together do not sync together.
        let resync = after(Duration::from_secs(rand::random_range(RESYNC_SECONDS)));
        // The first sync has set the start time only now.
        let times = [
            wake,
            self.deadline(pod),
            self.next_refresh.take(),
            retry,
            Some(resync),
        ];
        Next::Wait(times.into_iter().flatten().min())
    }

    /// Executes a plan's steps. A container that fails does not hold up the others.
    async fn execute(
        &mut self,
        pod: &Arc<Pod>,
        mut observed: RuntimePodStatus,
        steps: &[Step],
    ) -> Result<(), RetryAt> {
        // Kills go first, so that a volume that fails to mount cannot keep a container running.
        for step in steps {
            if let Step::Kill {
                id,
                name,
                message,
                cause,
            } = step
            {
                self.kill_planned(pod, &observed, id, name, message, *cause)
                    .await?;
            }
        }
        let is_kill = |step: &Step| matches!(step, Step::Kill { .. });
        // After mere kills another sync follows at once, and refreshes the volumes.
        let volumes = pod.spec().volumes.as_deref().unwrap_or_default();
        if steps.iter().all(is_kill) && (volumes.is_empty() || !steps.is_empty()) {
            return Ok(());
        }
        // Volumes are brought up to date even if nothing starts.
        let starts = steps
            .iter()
            .any(|it| matches!(it, Step::Renew { .. } | Step::Start { .. }));
        let setup = Box::pin(self.set_up(pod, &observed, starts)).await?;
        let mut retry: Option<Timestamp> = None;
        for step in steps {
            let done = match step {
                Step::Renew { attempt } => {
                    // Without a sandbox nothing else can be done.
                    self.renew(pod, &mut observed, *attempt).await?;
                    Ok(())
                }
                Step::Start {
                    name,
                    attempt,
                    after,
                } => {
                    let started = self.start(pod, &observed, &setup, name, *attempt, *after);
                    Box::pin(started).await
                }
                Step::Resize { id, name } => self.resize(pod, &observed, id, name).await,
                Step::Kill { .. } | Step::Wait { .. } => Ok(()),
            };
            if let Err(RetryAt(time)) = done {
                retry = Some(retry.map_or(time, |retry| retry.min(time)));
            }
        }
        let Some(retry) = retry else {
            return Ok(());
        };
        // Report failures immediately.
        if let Ok(observed) = self.observe(pod).await {
            self.update_status(pod, &observed, false);
        }
        Err(RetryAt(retry))
    }

    /// Runs a creating CRI call to completion even if the pod is deleted meanwhile. The next sync waits for it, so that
    /// nothing is left behind for a deleted pod.
    async fn create_uncancelled<T: Send + 'static>(
        &self,
        call: impl Future<Output = Result<T, Status>> + Send + 'static,
    ) -> Result<T, Status> {
        let create_lock = self.create_lock.clone().lock_owned().await;
        let created = tokio::spawn(async move {
            let created = call.await;
            drop(create_lock);
            created
        });
        let created = created.await;
        created.unwrap_or_else(|error| Err(Status::internal(error.to_string())))
    }

    /// When the pod's `activeDeadlineSeconds` expires.
    fn deadline(&self, pod: &Pod) -> Option<Timestamp> {
        let seconds = pod.spec().active_deadline_seconds?;
        let known = self.shared.table.newest(pod.uid());
        let start = known.and_then(|(pod, _)| pod.status().start_time.clone())?;
        start.0.checked_add(SignedDuration::from_secs(seconds)).ok()
    }

    /// Reports the containers that are in restart backoff.
    fn record_backoffs(&mut self, pod: &Pod, steps: &[Step]) {
        for step in steps {
            let Step::Wait { name, pause: delay } = step else {
                continue;
            };
            let delay = go_seconds(*delay);
            let full = pod.full_name();
            let message = format!("back-off {delay} restarting failed container={name} pod={full}");
            let failure = Failure::new("CrashLoopBackOff", message);
            if self.state.failures.get(name) == Some(&failure) {
                continue;
            }
            let text = format!("Back-off restarting failed container {name} in pod {full}");
            let member = pod.member(name);
            let events = &self.shared.events;
            events.pod(pod, member.as_ref(), EventType::Warning, "BackOff", text);
            self.state.failures.insert(name.clone(), failure);
        }
    }

    /// Computes and reports the pod's status. Returns whether the computed phase is terminal.
    fn update_status(&self, pod: &Pod, observed: &RuntimePodStatus, is_over: bool) -> bool {
        let known = self.shared.table.newest(pod.uid());
        let previous = known.as_ref().map_or(pod.status(), |(pod, _)| pod.status());
        let mut status = status::status(&StatusInputs {
            pod,
            previous,
            observed,
            memory: &self.state,
            runtime: &self.shared.runtime,
            host_ips: &self.shared.machine.ips,
            ended: self.ended.as_ref(),
            is_over,
            now: Timestamp::now(),
        });
        if status.phase.as_deref() == Some("Running") && status.phase != previous.phase {
            metrics::pod_running(self.first_seen);
        }
        self.report_resize(pod, observed, previous, &mut status);
        self.shared.devices.add_health(pod.uid(), &mut status);
        self.shared.claims.add_health(pod, &mut status, &self.wake);
        evicted::mark_disruption(pod, &mut status, Timestamp::now());
        let has_ended = is_terminal_phase(status.phase.as_deref());
        // The claims of a terminal pod are deallocated, so its devices must be unprepared first.
        if has_ended && !pod.is_terminal() && self.shared.claims.is_used_by(pod.uid()) {
            status.phase.clone_from(&previous.phase);
            status.reason.clone_from(&previous.reason);
            status.message.clone_from(&previous.message);
        }
        self.shared.update_status(pod.uid(), status);
        has_ended
    }

    fn is_reported_terminal(&self, pod: &Pod) -> bool {
        let known = self.shared.table.newest(pod.uid());
        known.is_some_and(|(known, _)| known.is_terminal())
    }

    /// Handles a failed call to the runtime.
    fn retry_after_error(&self, pod: &Pod, error: &Status) -> Next {
        self.shared
            .failures
            .warn("sync the pod", pod.full_name(), error);
        Next::Wait(Some(after(RETRY_INTERVAL)))
    }
}

/// The current time plus `delay`.
fn after(delay: Duration) -> Timestamp {
    let delay = SignedDuration::try_from(delay).unwrap_or(SignedDuration::MAX);
    Timestamp::now()
        .checked_add(delay)
        .unwrap_or(Timestamp::MAX)
}

/// The duration until `time`.
fn from_now(time: Timestamp) -> Duration {
    Duration::try_from(time.duration_since(Timestamp::now())).unwrap_or_default()
}

/// Whole seconds as Go prints them: `1m20s`.
fn go_seconds(time: Duration) -> String {
    match (time.as_secs() / 60, time.as_secs() % 60) {
        (0, seconds) => format!("{seconds}s"),
        (minutes, seconds) => format!("{minutes}m{seconds}s"),
    }
}
