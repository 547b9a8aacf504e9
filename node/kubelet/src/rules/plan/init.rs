//! Init container sequencing: each runs once, in order. Sidecar containers keep running and are restarted.

use super::{Planner, Step};
use crate::base::observed::RuntimeContainer;
use crate::base::pod::{Kind, Member, PodExt};
use crate::rules::restart;

/// The progress of an init container.
enum Progress {
    /// The next one may start.
    Done,
    /// It is to be started.
    Start,
    /// It is running, or being killed.
    Wait,
    /// It has failed and will not restart, which fails the pod.
    Failed,
}

impl Planner<'_> {
    /// Plans the init containers and sidecars. Returns whether the regular containers may run.
    pub(super) fn initialize(&mut self) -> bool {
        let members: Vec<_> = self.pod.inits().collect();
        // Once a regular container has run in this sandbox, the pod is initialized, whichever init containers remain.
        let initialized = (self.pod.regulars()).any(|member| self.started(&member.container.name));
        if initialized {
            for member in members.iter().filter(|one| one.kind == Kind::Sidecar) {
                self.keep_sidecar_running(member);
            }
            return true;
        }
        // Resume at the last one that has started; completed ones before it may have been garbage collected.
        let current = members
            .iter()
            .rposition(|member| self.observed.active(&member.container.name).is_some());
        let Some(current) = current else {
            if let Some(first) = members.first() {
                self.start(first);
            }
            return members.is_empty();
        };
        for member in members[..current]
            .iter()
            .filter(|m| m.kind == Kind::Sidecar)
        {
            self.keep_sidecar_running(member);
        }
        match self.progress(&members[current]) {
            Progress::Done => match members.get(current + 1) {
                Some(next) => {
                    self.start(next);
                    false
                }
                None => true,
            },
            Progress::Start => {
                self.start(&members[current]);
                false
            }
            Progress::Wait => false,
            Progress::Failed => {
                self.plan.steps.clear();
                self.plan.wake = None;
                self.plan.finished = true;
                false
            }
        }
    }

    fn started(&self, name: &str) -> bool {
        let active = self.observed.active(name);
        active.is_some_and(|instance| instance.is_running() || instance.has_exited())
    }

    /// Keeps a started sidecar running until the pod terminates.
    fn keep_sidecar_running(&mut self, member: &Member<'_>) {
        match self.observed.active(&member.container.name) {
            Some(instance) if instance.is_running() => {
                self.kill_if_needed(member, instance);
            }
            _ => self.start(member),
        }
    }

    fn progress(&mut self, member: &Member<'_>) -> Progress {
        let Some(instance) = self.observed.active(&member.container.name) else {
            return Progress::Start;
        };
        match member.kind {
            Kind::Sidecar => self.sidecar(member, instance),
            _ if instance.is_running() => {
                if self.resize_needs_restart(member, instance).is_some() {
                    let (id, name) = (instance.status.id.clone(), member.container.name.clone());
                    self.plan.steps.push(Step::Resize { id, name });
                }
                Progress::Wait
            }
            _ if instance.has_succeeded() => Progress::Done,
            _ if restart::is_due(self.pod, member, self.observed) => Progress::Start,
            _ => Progress::Failed,
        }
    }

    fn sidecar(&mut self, member: &Member<'_>, instance: &RuntimeContainer) -> Progress {
        if !instance.is_running() {
            return Progress::Start;
        }
        if self.kill_if_needed(member, instance).is_some() {
            return Progress::Wait;
        }
        let started = self.state.verdicts(&instance.status.id).startup == Some(true);
        if member.container.startup_probe.is_some() && !started {
            return Progress::Wait;
        }
        Progress::Done
    }
}
