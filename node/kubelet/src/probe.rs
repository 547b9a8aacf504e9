//! Probes: one task for each container that has some. It asks whether the container has come up, and from
//! then on whether it lives and can serve.
//!
//! Source of the rules: Kubernetes, `pkg/kubelet/prober`.

mod tally;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ContainerStatus, Pod, Probe};
use parking_lot::Mutex;
use reconcile::events::EventType;
use tally::Tally;
use tokio::sync::Notify;
use tokio::task::AbortHandle;

use crate::action::{self, Outcome};
use crate::cri::Cri;
use crate::events::Recorder;
use crate::memory::Verdicts;
use crate::observed::{Found, Observed, time};
use crate::pod::{Kind, Member, PodExt};

/// What a probe asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Question {
    Startup,
    Liveness,
    Readiness,
}

/// The probes of a pod.
#[derive(Debug)]
pub(crate) struct Probes {
    cri: Cri,
    events: Recorder,
    verdicts: Arc<Mutex<BTreeMap<String, Verdicts>>>,
    tasks: HashMap<String, AbortHandle>,
    /// Woken by every verdict that changes.
    wake: Arc<Notify>,
}

impl Drop for Probes {
    fn drop(&mut self) {
        self.tasks.values().for_each(AbortHandle::abort);
    }
}

impl Probes {
    /// None yet.
    #[must_use]
    pub(crate) fn new(cri: Cri, events: Recorder, wake: Arc<Notify>) -> Self {
        Self {
            cri,
            events,
            verdicts: Arc::default(),
            tasks: HashMap::new(),
            wake,
        }
    }

    /// What they have found.
    #[must_use]
    pub(crate) fn verdicts(&self) -> BTreeMap<String, Verdicts> {
        self.verdicts.lock().clone()
    }

    /// Starts the probes of containers that run, and ends those of others.
    pub(crate) fn follow(&mut self, pod: &Arc<Pod>, observed: &Observed, ip: &str) {
        let running = observed.containers.iter().filter(|one| one.is_running());
        let ids: BTreeSet<&str> = running.clone().map(|one| one.status.id.as_str()).collect();
        self.tasks.retain(|id, task| {
            let stays = ids.contains(id.as_str());
            if !stays {
                task.abort();
            }
            stays
        });
        self.verdicts
            .lock()
            .retain(|id, _| ids.contains(id.as_str()));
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
            let before = earlier(pod, id);
            self.verdicts.lock().insert(id.clone(), before);
            let round = Round {
                cri: self.cri.clone(),
                events: self.events.clone(),
                verdicts: self.verdicts.clone(),
                wake: self.wake.clone(),
                pod: pod.clone(),
                name: found.name().to_owned(),
                id: id.clone(),
                ip: ip.to_owned(),
                started: started(found),
            };
            let task = tokio::spawn(round.run(before.startup == Some(true)));
            self.tasks.insert(id.clone(), task.abort_handle());
        }
    }
}

fn started(found: &Found) -> Timestamp {
    time(found.status.started_at).unwrap_or_else(Timestamp::now)
}

/// What was found before the kubelet started again: nothing that was ready becomes unready by that.
fn earlier(pod: &Pod, id: &str) -> Verdicts {
    let status = pod.status();
    let lists = [&status.container_statuses, &status.init_container_statuses];
    let mut all = lists.into_iter().flatten().flatten();
    let is_same = |status: &&ContainerStatus| {
        let known = status.container_id.as_deref();
        known.is_some_and(|known| known.ends_with(id))
    };
    match all.find(is_same) {
        Some(status) => Verdicts {
            startup: (status.started == Some(true)).then_some(true),
            liveness: None,
            readiness: status.ready.then_some(true),
        },
        None => Verdicts::default(),
    }
}

/// The probes of one run of a container.
struct Round {
    cri: Cri,
    events: Recorder,
    verdicts: Arc<Mutex<BTreeMap<String, Verdicts>>>,
    wake: Arc<Notify>,
    pod: Arc<Pod>,
    name: String,
    id: String,
    ip: String,
    started: Timestamp,
}

impl Round {
    async fn run(self, is_up: bool) {
        let Some(member) = self.pod.member(&self.name) else {
            return;
        };
        let container = &member.container;
        if let Some(probe) = container.startup_probe.as_ref().filter(|_| !is_up)
            && !self.repeat(&member, probe, Question::Startup).await
        {
            return;
        }
        let liveness = async {
            if let Some(probe) = &container.liveness_probe {
                self.repeat(&member, probe, Question::Liveness).await;
            }
        };
        let readiness = async {
            if let Some(probe) = &container.readiness_probe {
                self.repeat(&member, probe, Question::Readiness).await;
            }
        };
        tokio::join!(liveness, readiness);
    }

    /// Asks again and again, until it is settled: a container has come up, or has to be ended.
    async fn repeat(&self, member: &Member<'_>, probe: &Probe, question: Question) -> bool {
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
        let mut tally = Tally::default();
        loop {
            ticks.tick().await;
            let outcome = self.ask(member, probe).await;
            if !outcome.good {
                let text = format!("{question:?} probe failed: {}", outcome.text);
                let events = &self.events;
                events.pod(
                    &self.pod,
                    Some(member),
                    EventType::Warning,
                    "Unhealthy",
                    text,
                );
            }
            let Some(verdict) = tally.count(outcome.good, probe) else {
                continue;
            };
            self.settle(question, verdict);
            match question {
                Question::Startup => return verdict,
                Question::Liveness if !verdict => return false,
                Question::Liveness | Question::Readiness => {}
            }
        }
    }

    fn settle(&self, question: Question, verdict: bool) {
        let mut all = self.verdicts.lock();
        let Some(verdicts) = all.get_mut(&self.id) else {
            return;
        };
        let place = match question {
            Question::Startup => &mut verdicts.startup,
            Question::Liveness => &mut verdicts.liveness,
            Question::Readiness => &mut verdicts.readiness,
        };
        if *place != Some(verdict) {
            *place = Some(verdict);
            self.wake.notify_one();
        }
    }

    async fn ask(&self, member: &Member<'_>, probe: &Probe) -> Outcome {
        let limit = probe.timeout_seconds.and_then(|it| u64::try_from(it).ok());
        let limit = Duration::from_secs(limit.unwrap_or(1).max(1));
        if let Some(exec) = &probe.exec {
            return action::exec(&self.cri, &self.id, exec, limit).await;
        }
        if let Some(get) = &probe.http_get {
            return match action::port(&get.port, member) {
                Some(port) => action::http(get, action::host(get, &self.ip), port, limit).await,
                None => Outcome::bad("couldn't find port"),
            };
        }
        if let Some(tcp) = &probe.tcp_socket {
            let host = tcp.host.as_deref().filter(|host| !host.is_empty());
            return match action::port(&tcp.port, member) {
                Some(port) => action::tcp(host.unwrap_or(&self.ip), port, limit).await,
                None => Outcome::bad("couldn't find port"),
            };
        }
        if let Some(grpc) = &probe.grpc {
            let service = grpc.service.as_deref().unwrap_or_default();
            let port = u16::try_from(grpc.port).unwrap_or(0);
            return action::grpc(&self.ip, port, service, limit).await;
        }
        Outcome::bad("missing probe handler")
    }
}
