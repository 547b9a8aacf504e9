//! The prober: startup, liveness and readiness probes, with one task per probed container. The startup probe runs first;
//! liveness and readiness probes begin once it has succeeded.
//!
//! Source of the rules: Kubernetes, `pkg/kubelet/prober`.

mod counter;
pub(crate) mod metrics;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use counter::ResultCounter;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ContainerStatus, ExecAction, Pod, Probe};
use reconcile::events::EventType;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;
use tokio_util::sync::CancellationToken;

use crate::base::budget::Budget;
use crate::base::expand::{self, expand_to_text};
use crate::base::hooks::{Hooks, NoHooks};
use crate::base::observed::{RuntimeContainer, RuntimePodStatus, time};
use crate::base::pod::{Kind, Member, PodExt};
use crate::base::worker_state::ProbeResults;
use crate::host::action::{self, Outcome};
use crate::host::cri::Cri;
use crate::host::events::Recorder;

/// The type of a probe. Its `Debug` output appears in event messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ProbeKind {
    Startup,
    Liveness,
    Readiness,
}

/// Why a probe could not be run. That says nothing about the container, so it is neither a success nor a failure.
#[derive(Debug, thiserror::Error)]
enum ProbeError {
    #[error("{}", .0.message())]
    Runtime(#[from] tonic::Status),
    #[error(transparent)]
    Command(#[from] expand::Error),
    #[error("the container has no port of that name")]
    Port,
    #[error("missing probe handler")]
    Handler,
}

/// Probe results by container ID.
type Results = BTreeMap<String, ProbeResults>;

/// The probes of a pod.
#[derive(Debug)]
pub(crate) struct Probes {
    cri: Cri,
    events: Recorder,
    verdicts: watch::Sender<Results>,
    terminating: CancellationToken,
    series: Arc<metrics::Series>,
    tasks: HashMap<String, AbortHandle>,
    /// Notified when a probe result changes.
    wake: Arc<Notify>,
    hooks: Arc<dyn Hooks>,
}

impl Drop for Probes {
    fn drop(&mut self) {
        self.tasks.values().for_each(AbortHandle::abort);
    }
}

impl Probes {
    /// Creates a prober without probe tasks.
    #[must_use]
    pub(crate) fn new(cri: Cri, events: Recorder, wake: Arc<Notify>) -> Self {
        Self {
            cri,
            events,
            verdicts: watch::Sender::default(),
            terminating: CancellationToken::new(),
            series: Arc::default(),
            tasks: HashMap::new(),
            wake,
            hooks: Arc::new(NoHooks),
        }
    }

    /// Ignores the failures of a pod that these hooks have paused.
    #[must_use]
    pub(crate) fn with_hooks(mut self, hooks: Arc<dyn Hooks>) -> Self {
        self.hooks = hooks;
        self
    }

    /// The current probe results.
    #[must_use]
    pub(crate) fn verdicts(&self) -> Results {
        self.verdicts.borrow().clone()
    }

    /// The results, and their changes from now on.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Results> {
        self.verdicts.subscribe()
    }

    /// Stops the startup and liveness probes of a terminating pod. Its readiness probes continue.
    pub(crate) fn terminate(&self) {
        self.terminating.cancel();
    }

    /// Starts the probes of running containers, and stops the others.
    pub(crate) fn sync(&mut self, pod: &Arc<Pod>, observed: &RuntimePodStatus, ip: &str) {
        let running = observed.containers.iter().filter(|one| one.is_running());
        let ids: BTreeSet<&str> = running.clone().map(|one| one.status.id.as_str()).collect();
        self.tasks.retain(|id, task| {
            let is_kept = ids.contains(id.as_str());
            if !is_kept {
                task.abort();
            }
            is_kept
        });
        self.verdicts.send_if_modified(|all| {
            all.retain(|id, _| ids.contains(id.as_str()));
            false
        });
        for found in running {
            let id = &found.status.id;
            let Some(member) = pod.member(found.name()) else {
                continue;
            };
            let container = &member.container;
            let is_probed = container.startup_probe.is_some()
                || container.liveness_probe.is_some()
                || container.readiness_probe.is_some();
            if !is_probed || member.kind == Kind::Init || self.tasks.contains_key(id) {
                continue;
            }
            let before = initial_results(pod, id);
            self.verdicts
                .send_modify(|all| _ = all.insert(id.clone(), before));
            let prober = ContainerProber {
                cri: self.cri.clone(),
                events: self.events.clone(),
                verdicts: self.verdicts.clone(),
                terminating: self.terminating.clone(),
                wake: self.wake.clone(),
                hooks: self.hooks.clone(),
                series: self.series.clone(),
                pod: pod.clone(),
                name: found.name().to_owned(),
                id: id.clone(),
                ip: ip.to_owned(),
                started: started(found),
            };
            let task = tokio::spawn(prober.run(before.startup == Some(true)));
            self.tasks.insert(id.clone(), task.abort_handle());
        }
    }
}

fn started(found: &RuntimeContainer) -> Timestamp {
    time(found.status.started_at).unwrap_or_else(Timestamp::now)
}

/// The results implied by the pod's stored status, so that a kubelet restart makes no container unready.
fn initial_results(pod: &Pod, id: &str) -> ProbeResults {
    let status = pod.status();
    let lists = [&status.container_statuses, &status.init_container_statuses];
    let mut all = lists.into_iter().flatten().flatten();
    let is_same = |status: &&ContainerStatus| {
        let known = status.container_id.as_deref();
        known.is_some_and(|known| known.ends_with(id))
    };
    match all.find(is_same) {
        Some(status) => ProbeResults {
            startup: (status.started == Some(true)).then_some(true),
            liveness: None,
            readiness: status.ready.then_some(true),
        },
        None => ProbeResults::default(),
    }
}

/// The probes of one container instance.
struct ContainerProber {
    cri: Cri,
    events: Recorder,
    verdicts: watch::Sender<Results>,
    terminating: CancellationToken,
    wake: Arc<Notify>,
    hooks: Arc<dyn Hooks>,
    series: Arc<metrics::Series>,
    pod: Arc<Pod>,
    name: String,
    id: String,
    ip: String,
    started: Timestamp,
}

impl ContainerProber {
    async fn run(self, is_up: bool) {
        let Some(member) = self.pod.member(&self.name) else {
            return;
        };
        let container = &member.container;
        if let Some(probe) = container.startup_probe.as_ref().filter(|_| !is_up)
            && !self.repeat(&member, probe, ProbeKind::Startup).await
        {
            return;
        }
        let liveness = async {
            if let Some(probe) = &container.liveness_probe {
                self.repeat(&member, probe, ProbeKind::Liveness).await;
            }
        };
        let readiness = async {
            if let Some(probe) = &container.readiness_probe {
                self.repeat(&member, probe, ProbeKind::Readiness).await;
            }
        };
        tokio::join!(liveness, readiness);
    }

    /// Probes periodically until the result is final: the container has started, or must be killed.
    async fn repeat(&self, member: &Member<'_>, probe: &Probe, probe_kind: ProbeKind) -> bool {
        let seconds = |value: Option<i32>, default: u64| {
            let value = value.and_then(|value| u64::try_from(value).ok());
            Duration::from_secs(value.unwrap_or(default))
        };
        let delay = seconds(probe.initial_delay_seconds, 0);
        let passed = Timestamp::now().duration_since(self.started);
        let passed = Duration::try_from(passed).unwrap_or_default();
        tokio::time::sleep(delay.saturating_sub(passed)).await;
        let period = seconds(probe.period_seconds, 10).max(Duration::from_secs(1));
        let mut ticks = tokio::time::interval(period);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut counter = ResultCounter::default();
        let is_stopped = || probe_kind != ProbeKind::Readiness && self.terminating.is_cancelled();
        loop {
            ticks.tick().await;
            if is_stopped() {
                return false;
            }
            let warn = |text: String| {
                self.events.pod(
                    &self.pod,
                    Some(member),
                    EventType::Warning,
                    "Unhealthy",
                    text,
                )
            };
            let started = std::time::Instant::now();
            let outcome = self.run_probe(member, probe, probe_kind).await;
            // The signal that stops the container may have made it fail.
            if is_stopped() {
                return false;
            }
            let has_passed = outcome.as_ref().ok().map(|it| it.good);
            if has_passed != Some(true) && self.hooks.was_paused(self.pod.uid(), started) {
                continue;
            }
            self.series
                .record(&self.pod, &self.name, probe_kind, has_passed, started);
            let outcome = match outcome {
                Ok(outcome) => outcome,
                Err(error) => {
                    warn(format!(
                        "{probe_kind:?} probe errored and resulted in unknown state: {error}"
                    ));
                    continue;
                }
            };
            if !outcome.good {
                warn(format!("{probe_kind:?} probe failed: {}", outcome.text));
            }
            let Some(result) = counter.count(outcome.good, probe) else {
                continue;
            };
            self.record_result(probe_kind, result);
            match probe_kind {
                ProbeKind::Startup => return result,
                ProbeKind::Liveness if !result => return false,
                ProbeKind::Liveness | ProbeKind::Readiness => {}
            }
        }
    }

    fn record_result(&self, probe_kind: ProbeKind, result: bool) {
        let has_changed = self.verdicts.send_if_modified(|all| {
            let Some(verdicts) = all.get_mut(&self.id) else {
                return false;
            };
            let slot = match probe_kind {
                ProbeKind::Startup => &mut verdicts.startup,
                ProbeKind::Liveness => &mut verdicts.liveness,
                ProbeKind::Readiness => &mut verdicts.readiness,
            };
            slot.replace(result) != Some(result)
        });
        if has_changed {
            self.wake.notify_one();
        }
    }

    async fn run_probe(
        &self,
        member: &Member<'_>,
        probe: &Probe,
        kind: ProbeKind,
    ) -> Result<Outcome, ProbeError> {
        let timeout = probe.timeout_seconds.and_then(|it| u64::try_from(it).ok());
        let timeout = Duration::from_secs(timeout.unwrap_or(1).max(1));
        if let Some(exec) = &probe.exec {
            let command = command(member, exec)?;
            return Ok(action::try_exec(&self.cri, &self.id, &command, timeout).await?);
        }
        if let Some(get) = &probe.http_get {
            let port = action::port(&get.port, member).ok_or(ProbeError::Port)?;
            let host = action::host(get, &self.ip);
            let (outcome, warning) = action::http_probe(get, host, port, timeout).await;
            if let Some(warning) = warning {
                let text = format!("{kind:?} probe warning: {warning}");
                let (pod, level) = (&self.pod, EventType::Warning);
                self.events
                    .pod(pod, Some(member), level, "ProbeWarning", text);
            }
            return Ok(outcome);
        }
        if let Some(tcp) = &probe.tcp_socket {
            let host = tcp.host.as_deref().filter(|host| !host.is_empty());
            let port = action::port(&tcp.port, member).ok_or(ProbeError::Port)?;
            return Ok(action::tcp(host.unwrap_or(&self.ip), port, timeout).await);
        }
        if let Some(grpc) = &probe.grpc {
            let service = grpc.service.as_deref().unwrap_or_default();
            let port = u16::try_from(grpc.port).unwrap_or(0);
            return Ok(action::grpc(&self.ip, port, service, timeout).await);
        }
        Err(ProbeError::Handler)
    }
}

/// The command of an exec probe. `$(NAME)` expands to the `value` that is written in the container's `env`.
fn command(member: &Member<'_>, exec: &ExecAction) -> Result<Vec<String>, expand::Error> {
    let variables = member.container.env.iter().flatten();
    let values: HashMap<&str, &str> = variables
        .map(|it| (it.name.as_str(), it.value.as_deref().unwrap_or_default()))
        .collect();
    let (words, mut budget) = (exec.command.iter().flatten(), Budget::for_arguments());
    words
        .map(|word| expand_to_text(word, &mut budget, |name| Some(values.get(name)?.as_bytes())))
        .collect()
}
