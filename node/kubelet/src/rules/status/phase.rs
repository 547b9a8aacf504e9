//! The pod phase, computed from the numbers of waiting, running and terminated containers.

use k8s_openapi::api::core::v1::{ContainerState, ContainerStatus};

use super::{StatusInputs, has_started, is_plain_init};
use crate::base::observed::RuntimeContainer;
use crate::base::pod::{Kind, PodExt};
use crate::rules::restart;

/// The number of containers in each state.
#[derive(Default)]
struct Count {
    waiting: usize,
    running: usize,
    /// The terminated containers: all, those that will restart, and those that succeeded.
    ended: usize,
    restarting: usize,
    succeeded: usize,
}

pub(super) fn phase(
    inputs: &StatusInputs<'_>,
    inits: &[ContainerStatus],
    regulars: &[ContainerStatus],
) -> &'static str {
    let policy = restart::policy(inputs.pod);
    let (mut pending, mut starting) = (false, false);
    let mut count = Count::default();
    for (member, status) in inputs.pod.inits().zip(inits) {
        let state = status.state.clone().unwrap_or_default();
        if is_plain_init(member.kind) {
            match last_exit(status) {
                _ if must_restart(inputs, status) => pending = true,
                Some(0) => {}
                Some(code) if !restart::after_exit(&member.container, policy, code) => {
                    return "Failed";
                }
                _ => pending = true,
            }
        } else if state.running.is_some() {
            starting |= status.started != Some(true);
            count.running += 1;
        } else if last_exit(status).is_none() {
            starting = true;
            count.waiting += 1;
        }
    }
    for (member, status) in inputs.pod.regulars().zip(regulars) {
        debug_assert!(member.kind == Kind::Regular, "the list holds no others");
        let running = status
            .state
            .as_ref()
            .is_some_and(|state| state.running.is_some());
        match last_exit(status) {
            _ if running => count.running += 1,
            Some(code) => {
                count.ended += 1;
                count.succeeded += usize::from(code == 0);
                let will_restart = restart::after_exit(&member.container, policy, code);
                count.restarting += usize::from(will_restart || must_restart(inputs, status));
            }
            None => count.waiting += 1,
        }
    }
    decide(
        inputs.is_over,
        (pending || starting) && !has_started(inputs),
        &count,
    )
}

/// Whether the pod's initialization is complete.
pub(super) fn is_initialized(inputs: &StatusInputs<'_>, inits: &[ContainerStatus]) -> bool {
    let mut once = inputs
        .pod
        .inits()
        .zip(inits)
        .filter(|(member, _)| is_plain_init(member.kind));
    has_started(inputs) || once.all(|(_, status)| last_exit(status) == Some(0))
}

fn must_restart(inputs: &StatusInputs<'_>, status: &ContainerStatus) -> bool {
    let latest = inputs.observed.latest(&status.name);
    latest.is_some_and(RuntimeContainer::must_restart)
}

fn decide(is_over: bool, pending: bool, count: &Count) -> &'static str {
    if is_over {
        let has_succeeded = count.ended > 0 && count.ended == count.succeeded && !pending;
        return if has_succeeded && count.waiting == 0 {
            "Succeeded"
        } else {
            "Failed"
        };
    }
    if pending || count.waiting > 0 {
        return "Pending";
    }
    if count.running > 0 || count.restarting > 0 {
        return "Running";
    }
    if count.ended == 0 {
        return "Pending";
    }
    if count.ended == count.succeeded {
        "Succeeded"
    } else {
        "Failed"
    }
}

/// The exit code in a container's terminated state, or in its last state if it is waiting.
fn last_exit(status: &ContainerStatus) -> Option<i32> {
    let code = |state: &Option<ContainerState>| {
        let ended = state.as_ref()?.terminated.as_ref()?;
        Some(ended.exit_code)
    };
    let waits = status
        .state
        .as_ref()
        .is_some_and(|state| state.waiting.is_some());
    code(&status.state).or_else(|| waits.then(|| code(&status.last_state)).flatten())
}
