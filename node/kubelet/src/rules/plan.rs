//! Computes the actions of a pod sync (Kubernetes' `computePodActions`): a pure function of the pod spec, the runtime's
//! status, the worker's state and the time. The worker executes the steps in order, then reads the status again.
//!
//! ```text
//! no live sandbox ──▶ stop all, new sandbox, first init container or all containers
//! sandbox         ──▶ init containers one by one ──▶ containers: kill, start, wait
//! nothing to run  ──▶ finished
//! ```
//!
//! Source of the rules: Kubernetes, `pkg/kubelet/kuberuntime`.

mod init;
#[cfg(test)]
pub(crate) mod tests;

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;

use crate::base::observed::{
    RuntimeContainer, RuntimePodStatus, addresses, attempt, has_host_network, is_ready,
};
use crate::base::pod::{Kind, Member, PodExt};
use crate::base::resources;
use crate::base::worker_state::PodWorkerState;
use crate::rules::restart;

/// The actions that one sync of a pod takes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Plan {
    /// The actions to execute, in order.
    pub steps: Vec<Step>,
    /// When to sync again, even without an event.
    pub wake: Option<Timestamp>,
    /// No container will be started again, and those still running are to be stopped.
    pub finished: bool,
}

/// One action of a [`Plan`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Stops the old sandboxes and creates a new one.
    Renew {
        /// The new sandbox's attempt number.
        attempt: u32,
    },
    /// Stops a container.
    Kill {
        /// The container ID.
        id: String,
        /// The container name.
        name: String,
        /// The reason, as the event message.
        message: String,
        /// The reason, which selects the grace period.
        cause: Cause,
    },
    /// Creates and starts a container.
    Start {
        /// The container name.
        name: String,
        /// The new instance's restart count.
        attempt: u32,
        /// When the previous instance exited, if there was one.
        after: Option<Timestamp>,
    },
    /// Resizes a running container in place.
    Resize {
        /// The container ID.
        id: String,
        /// The container name.
        name: String,
    },
    /// Reports that a container is in restart backoff.
    Wait {
        /// The container name.
        name: String,
        /// The full backoff duration.
        pause: Duration,
    },
}

/// Why a container is stopped while its pod keeps running.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// Its startup probe has failed.
    Startup,
    /// Its liveness probe has failed.
    Liveness,
    /// Any other cause.
    Other,
}

/// Computes the actions for a pod that is neither being deleted nor terminal.
#[must_use]
pub(crate) fn plan(
    pod: &Pod,
    observed: &RuntimePodStatus,
    state: &PodWorkerState,
    now: Timestamp,
) -> Plan {
    let mut planner = Planner {
        pod,
        observed,
        state,
        now,
        plan: Plan::default(),
    };
    match needs_sandbox(pod, observed) {
        Some(attempt) => planner.plan_new_sandbox(attempt),
        None => planner.plan_containers(),
    }
    planner.plan
}

/// The attempt number of the new sandbox, if the pod needs one.
#[must_use]
pub(crate) fn needs_sandbox(pod: &Pod, observed: &RuntimePodStatus) -> Option<u32> {
    let Some(latest) = observed.sandboxes.first() else {
        return Some(0);
    };
    let alive = observed
        .sandboxes
        .iter()
        .filter(|one| is_ready(one))
        .count();
    let host = pod.is_host_network();
    let fits = alive == 1
        && is_ready(latest)
        && has_host_network(latest).is_none_or(|has| has == host)
        && (host || !addresses(latest).is_empty());
    (!fits).then(|| attempt(latest) + 1)
}

/// A [`Plan`] under construction.
struct Planner<'a> {
    pod: &'a Pod,
    observed: &'a RuntimePodStatus,
    state: &'a PodWorkerState,
    now: Timestamp,
    plan: Plan,
}

impl Planner<'_> {
    /// Restarts the pod in a new sandbox, unless it has run to completion.
    fn plan_new_sandbox(&mut self, attempt: u32) {
        let policy = restart::policy(self.pod);
        let any_restarts = policy != "Never"
            || (self.pod.regulars()).any(|one| one.container.restart_policy.is_some());
        if !any_restarts && attempt != 0 && !self.observed.containers.is_empty() {
            self.plan.finished = true;
            return;
        }
        let due: Vec<_> = self
            .pod
            .regulars()
            .filter(|member| {
                let own = member.container.restart_policy.as_deref();
                let once = own.unwrap_or(policy) != "Always";
                let latest = self.observed.latest(&member.container.name);
                !(once && latest.is_some_and(RuntimeContainer::has_succeeded))
            })
            .collect();
        if due.is_empty() && has_regulars(self.pod, self.observed) {
            self.plan.finished = true;
            return;
        }
        self.plan.steps.push(Step::Renew { attempt });
        // Init containers run again in a new sandbox, starting with the first.
        let first = self.pod.inits().next();
        match first {
            Some(first) => self.start(&first),
            None => due.iter().for_each(|member| self.start(member)),
        }
    }

    fn plan_containers(&mut self) {
        for instance in &self.observed.containers {
            if instance.is_running() && instance.is_superseded() {
                self.plan.steps.push(Step::Kill {
                    id: instance.status.id.clone(),
                    name: instance.name().to_owned(),
                    message: "Restarting all containers".to_owned(),
                    cause: Cause::Other,
                });
            }
        }
        if !self.plan.steps.is_empty() {
            return;
        }
        for member in self.pod.ephemerals() {
            if self.observed.latest(&member.container.name).is_none() {
                self.start(&member);
            }
        }
        if !self.initialize() {
            return;
        }
        let (mut runs, mut starts) = (false, false);
        for member in self.pod.regulars() {
            let latest = self.observed.latest(&member.container.name);
            match latest {
                Some(instance) if instance.is_running() => {
                    match self.kill_if_needed(&member, instance) {
                        None => runs = true,
                        Some(restarts) => starts |= restarts,
                    }
                }
                _ if restart::is_due(self.pod, &member, self.observed) => {
                    starts = true;
                    self.start(&member);
                }
                _ => {}
            }
        }
        if !runs && !starts {
            self.plan = Plan {
                finished: true,
                ..Plan::default()
            };
        }
    }

    /// Plans to kill a running container that is outdated or has failed a probe. Returns `None` if it keeps running,
    /// else whether it restarts.
    fn kill_if_needed(&mut self, member: &Member<'_>, instance: &RuntimeContainer) -> Option<bool> {
        let name = &member.container.name;
        let subject = match member.kind {
            Kind::Sidecar => "Init container",
            _ => "Container",
        };
        let verdicts = self.state.verdicts(&instance.status.id);
        let should_restart = restart::after_failure(&member.container, restart::policy(self.pod));
        let (message, cause, should_restart) = if has_changed(member, instance) {
            let message = format!("{subject} {name} definition changed");
            (message, Cause::Other, true)
        } else if verdicts.liveness == Some(false) {
            let message = format!("{subject} {name} failed liveness probe");
            (message, Cause::Liveness, should_restart)
        } else if verdicts.startup == Some(false) {
            let message = format!("{subject} {name} failed startup probe");
            (message, Cause::Startup, should_restart)
        } else {
            match self.resize_needs_restart(member, instance) {
                None => return None,
                Some(false) => {
                    self.plan.steps.push(Step::Resize {
                        id: instance.status.id.clone(),
                        name: name.clone(),
                    });
                    return None;
                }
                Some(true) => {
                    let message = format!("{subject} {name} resize requires restart");
                    (message, Cause::Other, true)
                }
            }
        };
        let message = if should_restart && member.kind == Kind::Regular {
            format!("{message}, will be restarted")
        } else {
            message
        };
        // The sync after its exit decides whether it restarts at once or after a backoff.
        self.plan.steps.push(Step::Kill {
            id: instance.status.id.clone(),
            name: name.clone(),
            message,
            cause,
        });
        Some(should_restart)
    }

    /// Whether resizing a container requires a restart; `None` if it needs no resize.
    fn resize_needs_restart(
        &self,
        member: &Member<'_>,
        instance: &RuntimeContainer,
    ) -> Option<bool> {
        let id = &instance.status.id;
        let recorded = instance.status.annotations.get(RESOURCES);
        let has = self.state.resized.get(id).or(recorded)?;
        let wanted = amounts_in(self.pod, member);
        if *has == wanted {
            return None;
        }
        let policies = member
            .container
            .resize_policy
            .as_deref()
            .unwrap_or_default();
        let (has, wanted) = (has.split(' '), wanted.split(' '));
        let changed: Vec<&str> = (has.zip(wanted))
            .filter(|(has, wanted)| has != wanted)
            .filter_map(|(has, _)| Some(has.split_once('=')?.0))
            .collect();
        Some(policies.iter().any(|policy| {
            let is_changed = changed
                .iter()
                .any(|name| name.ends_with(&policy.resource_name));
            is_changed && policy.restart_policy == "RestartContainer"
        }))
    }

    /// Starts a container, now or when its backoff ends.
    fn start(&mut self, member: &Member<'_>) {
        let name = &member.container.name;
        let latest = self.observed.latest(name);
        if let Some(unknown) = latest.filter(|instance| is_unknown(instance)) {
            self.plan.steps.push(Step::Kill {
                id: unknown.status.id.clone(),
                name: name.clone(),
                message: format!(
                    "{} is in \"unknown\" state, try killing it before restart",
                    if member.kind == Kind::Regular {
                        "Container"
                    } else {
                        "Init container"
                    }
                ),
                cause: Cause::Other,
            });
        }
        let exits = self
            .observed
            .all(name)
            .filter(|instance| instance.has_exited());
        let mut exits = exits.map(RuntimeContainer::finished_at);
        let (mut after, before) = (exits.next(), exits.next());
        let key = back_off_key(member);
        // The time that a killed container has run counts towards its backoff.
        if let Some(killed) = after.filter(|_| latest.is_some_and(RuntimeContainer::was_killed))
            && before.is_none_or(|it| self.state.back_offs.waits(&key, it, killed).is_none())
        {
            after = before;
        }
        let waits = after.and_then(|after| self.state.back_offs.waits(&key, after, self.now));
        if let Some((backoff, until)) = waits {
            let name = name.clone();
            self.plan.steps.push(Step::Wait {
                name,
                pause: backoff,
            });
            let wake = self.plan.wake.map_or(until, |wake| wake.min(until));
            self.plan.wake = Some(wake);
            return;
        }
        self.plan.steps.push(Step::Start {
            name: name.clone(),
            attempt: latest.map_or_else(
                || self.recorded_attempts(name),
                |instance| instance.attempt() + 1,
            ),
            after,
        });
    }

    /// How often a container has started according to the pod's status, for when the runtime has no instance of it.
    fn recorded_attempts(&self, name: &str) -> u32 {
        let status = self.pod.status();
        let lists = [
            &status.container_statuses,
            &status.init_container_statuses,
            &status.ephemeral_container_statuses,
        ];
        let mut all = lists.into_iter().flatten().flatten();
        let known = all.find(|status| status.name == name && status.container_id.is_some());
        known.map_or(0, |status| {
            u32::try_from(status.restart_count).unwrap_or(0) + 1
        })
    }
}

/// A container's backoff key. It includes the image, so that a new image resets the backoff.
#[must_use]
pub(crate) fn back_off_key(member: &Member<'_>) -> String {
    let image = member.container.image.as_deref().unwrap_or_default();
    format!("{} {image}", member.container.name)
}

/// The annotation that holds the hash of the spec that a container was created from.
pub(crate) const HASH: &str = "io.kubernetes.container.hash";

/// The hash of the container fields whose change requires a restart (FNV-1a, hexadecimal).
#[must_use]
pub(crate) fn hash(member: &Member<'_>) -> String {
    let container = &member.container;
    let image = container.image.as_deref().unwrap_or_default();
    let bytes = container.name.bytes().chain([0]).chain(image.bytes());
    let hash = bytes.fold(0x811c_9dc5_u32, |hash, byte| {
        (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
    });
    format!("{hash:x}")
}

/// The annotation that holds the resources that a container was created with.
pub(crate) const RESOURCES: &str = "io.kubernetes.container.resources";

/// A fingerprint of the container resources that can be resized in place.
#[must_use]
pub(crate) fn amounts(member: &Member<'_>) -> String {
    let resources = member.container.resources.clone().unwrap_or_default();
    let (requests, limits) = (resources.requests.as_ref(), resources.limits.as_ref());
    let numbers = [
        ("requests.cpu", resources::milli(requests, "cpu")),
        ("limits.cpu", resources::milli(limits, "cpu")),
        ("requests.memory", resources::whole(requests, "memory")),
        ("limits.memory", resources::whole(limits, "memory")),
    ];
    numbers
        .map(|(name, number)| format!("{name}={}", number.unwrap_or(0)))
        .join(" ")
}

/// [`amounts`], and in a pod with pod-level resources the limits that the container inherits. The pod's own values follow
/// under a name that matches no resize policy, so that their change is actuated without a restart.
pub(crate) fn amounts_in(pod: &Pod, member: &Member<'_>) -> String {
    let own = amounts(member);
    let Some(of_pod) = &pod.spec().resources else {
        return own;
    };
    let numbers = |list| {
        [
            resources::milli(list, "cpu"),
            resources::whole(list, "memory"),
        ]
        .map(Option::unwrap_or_default)
    };
    let limits = numbers(
        member
            .container
            .resources
            .as_ref()
            .and_then(|it| it.limits.as_ref()),
    );
    let (pod_requests, pod_limits) = (
        numbers(of_pod.requests.as_ref()),
        numbers(of_pod.limits.as_ref()),
    );
    let [cpu, state] = [0, 1].map(|at| if limits[at] == 0 { pod_limits[at] } else { 0 });
    let all = [pod_requests, pod_limits]
        .map(|[cpu, state]| format!("{cpu},{state}"))
        .join(",");
    format!("{own} inherited.cpu={cpu} inherited.memory={state} pod={all}")
}

fn has_changed(member: &Member<'_>, instance: &RuntimeContainer) -> bool {
    let recorded = instance.status.annotations.get(HASH);
    recorded.is_some_and(|recorded| *recorded != hash(member))
}

fn is_unknown(instance: &RuntimeContainer) -> bool {
    instance.status.state() == proto::cri::ContainerState::ContainerUnknown
}

/// Whether any regular container of the pod has been created.
fn has_regulars(pod: &Pod, observed: &RuntimePodStatus) -> bool {
    (pod.regulars()).any(|member| observed.latest(&member.container.name).is_some())
}
