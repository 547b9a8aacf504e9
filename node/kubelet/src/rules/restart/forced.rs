//! Restarts that do not depend on a container's own restart policy and exit code.
//!
//! The worker marks such containers in the status that it has read from the runtime, for the plan and the pod's status.
//!
//! Each `RestartAllContainers` begins a new *generation*. The runtime stores a container's generation as an annotation,
//! so a restarted kubelet completes what an earlier one began.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Pod;

use crate::base::observed::{RuntimeContainer, RuntimePodStatus};
use crate::base::pod::{Kind, PodExt};

/// The annotation with a container's generation, unless that is 0.
pub(crate) const GENERATION: &str = "io.pintle.container.generation";
/// The pod condition that is true between two generations.
pub(crate) const CONDITION: &str = "AllContainersRestarting";
const ACTION: &str = "RestartAllContainers";

// These annotations never reach the runtime.
const KILLED: &str = "killed";
const SUPERSEDED: &str = "superseded";

impl RuntimeContainer {
    /// Whether the kubelet has stopped it in order to restart it: for a probe, a new image or a resize.
    pub(crate) fn was_killed(&self) -> bool {
        self.status.annotations.contains_key(KILLED)
    }

    /// Whether it belongs to an earlier generation.
    pub(crate) fn is_superseded(&self) -> bool {
        self.status.annotations.contains_key(SUPERSEDED)
    }

    pub(crate) fn must_restart(&self) -> bool {
        self.was_killed() || self.is_superseded()
    }

    fn generation(&self) -> u64 {
        let text = self.status.annotations.get(GENERATION);
        text.and_then(|it| it.parse().ok()).unwrap_or(0)
    }
}

/// Marks the containers whose IDs are in `killed`, and those of earlier generations.
pub(crate) fn mark(pod: &Pod, observed: &mut RuntimePodStatus, killed: &BTreeSet<String>) {
    let current = generation(pod, observed);
    for container in &mut observed.containers {
        let is_superseded = container.generation() < current
            && pod
                .member(container.name())
                .is_some_and(|it| it.kind != Kind::Ephemeral);
        let status = &mut container.status;
        if is_superseded {
            status
                .annotations
                .insert(SUPERSEDED.to_owned(), String::new());
        } else if killed.contains(&status.id) {
            status.annotations.insert(KILLED.to_owned(), String::new());
        }
    }
}

/// The generation of the containers that start now.
pub(crate) fn generation(pod: &Pod, observed: &RuntimePodStatus) -> u64 {
    let restarts_all = |container: &RuntimeContainer| {
        container.has_exited()
            && pod.member(container.name()).is_some_and(|member| {
                super::action(&member.container, container.status.exit_code) == Some(ACTION)
            })
    };
    let containers = observed.containers.iter();
    containers
        .map(|it| it.generation() + u64::from(restarts_all(it)))
        .max()
        .unwrap_or(0)
}

/// The status of [`CONDITION`], which only pods with such a rule have.
pub(crate) fn is_restarting_all(pod: &Pod, observed: &RuntimePodStatus) -> Option<bool> {
    let has_rule = pod.members().any(|member| {
        let mut rules = member.container.restart_policy_rules.iter().flatten();
        rules.any(|rule| rule.action == ACTION)
    });
    has_rule.then(|| {
        observed
            .containers
            .first()
            .is_some_and(RuntimeContainer::is_superseded)
    })
}
