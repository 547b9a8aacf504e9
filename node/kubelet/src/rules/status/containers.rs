//! Container statuses: converted from the runtime's, or the reason why a container is waiting.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{
    ContainerState, ContainerStateRunning, ContainerStateTerminated, ContainerStateWaiting,
    ContainerStatus, ContainerUser, LinuxContainerUser, PodStatus, VolumeMountStatus,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use proto::cri;

use super::{StatusInputs, seconds};
use crate::base::observed::{RuntimeContainer, time};
use crate::base::pod::{Kind, Member, PodExt};
use crate::rules::restart;

/// The exit code reported when the real one is unknown.
const UNKNOWN: i32 = 137;
/// The bytes that the termination messages of a pod's containers share.
const POD_MESSAGES: usize = 12 << 10;

/// The statuses of the given containers, in spec order.
pub(super) fn statuses<'a>(
    inputs: &StatusInputs<'_>,
    members: impl Iterator<Item = Member<'a>>,
) -> Vec<ContainerStatus> {
    members
        .map(|member| container_status(inputs, &member))
        .collect()
}

/// Sorts all but the init containers by name, and cuts each termination message to its share.
pub(super) fn normalize(status: &mut PodStatus) {
    let mut lists = [
        &mut status.init_container_statuses,
        &mut status.container_statuses,
        &mut status.ephemeral_container_statuses,
    ]
    .map(|list| list.as_deref_mut().unwrap_or_default());
    for list in &mut lists[1..] {
        list.sort_by(|a, b| a.name.cmp(&b.name));
    }
    let share = POD_MESSAGES / lists.iter().map(|it| it.len()).sum::<usize>().max(1);
    let containers = lists.into_iter().flatten();
    let states = containers.flat_map(|it| [&mut it.state, &mut it.last_state]);
    for message in states.filter_map(|it| it.as_mut()?.terminated.as_mut()?.message.as_mut()) {
        while message.len() > share {
            message.pop();
        }
    }
}

fn container_status(inputs: &StatusInputs<'_>, member: &Member<'_>) -> ContainerStatus {
    let name = &member.container.name;
    let lists = match member.kind {
        Kind::Init | Kind::Sidecar => &inputs.previous.init_container_statuses,
        Kind::Regular => &inputs.previous.container_statuses,
        Kind::Ephemeral => &inputs.previous.ephemeral_container_statuses,
    };
    let previous = lists.iter().flatten().find(|status| status.name == *name);
    let mut all = inputs.observed.all(name);
    let latest = all.next();
    let mut status = match latest {
        Some(instance) => {
            let mut status = from_runtime(inputs, member, instance);
            status.last_state = match all.next() {
                Some(earlier) => Some(state(inputs, earlier)),
                // The runtime no longer has the previous instance.
                None => previous.and_then(|previous| earlier_state(previous, &status)),
            };
            status
        }
        None => without_instance(inputs, member, previous),
    };
    waiting(inputs, member, latest, &mut status);
    readiness(inputs, member, latest, &mut status);
    status
}

/// The status of a container that the runtime has an instance of.
fn from_runtime(
    inputs: &StatusInputs<'_>,
    member: &Member<'_>,
    instance: &RuntimeContainer,
) -> ContainerStatus {
    let status = &instance.status;
    let container = &member.container;
    let image = status.image.as_ref().map(|image| image.image.clone());
    ContainerStatus {
        name: container.name.clone(),
        container_id: Some(id(inputs, instance)),
        image: image.unwrap_or_default(),
        image_id: status.image_ref.clone(),
        restart_count: i32::try_from(instance.attempt()).unwrap_or(i32::MAX),
        state: Some(state(inputs, instance)),
        allocated_resources: container
            .resources
            .as_ref()
            .and_then(|resources| resources.requests.clone()),
        resources: container.resources.clone(),
        user: status.user.as_ref().and_then(user),
        volume_mounts: mounts(member, &status.mounts),
        ..ContainerStatus::default()
    }
}

/// The status of a container that is not created yet, or that the runtime has lost.
fn without_instance(
    inputs: &StatusInputs<'_>,
    member: &Member<'_>,
    previous: Option<&ContainerStatus>,
) -> ContainerStatus {
    if let Some(previous) = previous
        && previous
            .state
            .as_ref()
            .is_some_and(|state| state.terminated.is_some())
    {
        return previous.clone();
    }
    let reason = if inputs.pod.inits().len() > 0 {
        "PodInitializing"
    } else {
        "ContainerCreating"
    };
    let mut status = ContainerStatus {
        name: member.container.name.clone(),
        image: member.container.image.clone().unwrap_or_default(),
        state: Some(wait(reason, "")),
        last_state: previous.and_then(|previous| previous.last_state.clone()),
        restart_count: previous.map_or(0, |previous| previous.restart_count),
        volume_mounts: mounts(member, &[]),
        ..ContainerStatus::default()
    };
    let ran = previous.is_some_and(|previous| {
        (previous.state.as_ref()).is_some_and(|state| state.running.is_some())
    });
    if ran {
        let lost = ContainerStateTerminated {
            reason: Some("ContainerStatusUnknown".to_owned()),
            message: Some(
                "The container could not be located when the pod was deleted.  The container used to be Running"
                    .to_owned(),
            ),
            exit_code: UNKNOWN,
            ..ContainerStateTerminated::default()
        };
        status.last_state = Some(ContainerState {
            terminated: Some(lost),
            ..ContainerState::default()
        });
        if !inputs.pod.is_deleting() {
            status.restart_count += 1;
        }
    }
    status
}

/// Marks a container as failed if it will not be restarted and has no termination state.
pub(super) fn close(status: &mut ContainerStatus) {
    if status
        .state
        .as_ref()
        .is_some_and(|state| state.terminated.is_some())
    {
        return;
    }
    let message = "The container could not be located when the pod was terminated";
    status.started = Some(false);
    status.ready = false;
    status.state = Some(ContainerState {
        terminated: Some(ContainerStateTerminated {
            reason: Some("ContainerStatusUnknown".to_owned()),
            message: Some(message.to_owned()),
            exit_code: UNKNOWN,
            ..ContainerStateTerminated::default()
        }),
        ..ContainerState::default()
    });
}

/// Gives a container that cannot start its waiting reason.
fn waiting(
    inputs: &StatusInputs<'_>,
    member: &Member<'_>,
    latest: Option<&RuntimeContainer>,
    status: &mut ContainerStatus,
) {
    let has_succeeded = latest.is_some_and(RuntimeContainer::has_succeeded);
    if inputs.is_over
        || (member.kind == Kind::Init && has_succeeded)
        || !restart::is_due(inputs.pod, member, inputs.observed)
    {
        return;
    }
    let state = match (inputs.memory.failures.get(&member.container.name), latest) {
        (Some(failure), _) => wait(&failure.reason, &failure.message),
        (None, Some(instance)) if instance.is_superseded() => wait("RestartingAllContainers", ""),
        // The API server may not let a container that is reported as terminated run again.
        (None, Some(instance)) if instance.was_killed() => wait("ContainerCreating", ""),
        _ => return,
    };
    let ended = status
        .state
        .as_ref()
        .is_some_and(|state| state.terminated.is_some());
    if ended {
        status.last_state = status.state.take();
    }
    status.state = Some(state);
}

fn readiness(
    inputs: &StatusInputs<'_>,
    member: &Member<'_>,
    latest: Option<&RuntimeContainer>,
    status: &mut ContainerStatus,
) {
    let running = status
        .state
        .as_ref()
        .is_some_and(|state| state.running.is_some());
    let verdicts = latest
        .map(|instance| inputs.memory.verdicts(&instance.status.id))
        .unwrap_or_default();
    let (started, ready) = verdicts.started_and_ready(&member.container);
    status.started = (member.kind != Kind::Ephemeral).then_some(running && started);
    status.ready = match member.kind {
        Kind::Init => latest.is_some_and(RuntimeContainer::has_succeeded) || has_succeeded(status),
        Kind::Ephemeral => false,
        Kind::Regular | Kind::Sidecar => running && ready,
    };
}

fn has_succeeded(status: &ContainerStatus) -> bool {
    let state = status.state.as_ref();
    let ended = state.and_then(|state| state.terminated.as_ref());
    ended.is_some_and(|ended| ended.exit_code == 0)
}

fn earlier_state(previous: &ContainerStatus, now: &ContainerStatus) -> Option<ContainerState> {
    let ended =
        |state: &Option<ContainerState>| (state.clone()).filter(|state| state.terminated.is_some());
    if previous.container_id != now.container_id
        && let Some(state) = ended(&previous.state)
    {
        return Some(state);
    }
    ended(&previous.last_state)
}

fn state(inputs: &StatusInputs<'_>, instance: &RuntimeContainer) -> ContainerState {
    let status = &instance.status;
    let at = |nanoseconds| time(nanoseconds).map(|time| Time(seconds(time)));
    let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    match status.state() {
        cri::ContainerState::ContainerRunning => ContainerState {
            running: Some(ContainerStateRunning {
                started_at: at(status.started_at),
            }),
            ..ContainerState::default()
        },
        cri::ContainerState::ContainerExited => ContainerState {
            terminated: Some(ContainerStateTerminated {
                container_id: Some(id(inputs, instance)),
                exit_code: status.exit_code,
                reason: some(&status.reason),
                message: some(&status.message),
                // A container that failed to start reports the Unix epoch.
                started_at: at(status.started_at).or(Some(Time(Timestamp::UNIX_EPOCH))),
                finished_at: at(status.finished_at),
                signal: None,
            }),
            ..ContainerState::default()
        },
        cri::ContainerState::ContainerCreated | cri::ContainerState::ContainerUnknown => {
            wait("", "")
        }
    }
}

fn wait(reason: &str, message: &str) -> ContainerState {
    let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    ContainerState {
        waiting: Some(ContainerStateWaiting {
            reason: some(reason),
            message: some(message),
        }),
        ..ContainerState::default()
    }
}

fn id(inputs: &StatusInputs<'_>, instance: &RuntimeContainer) -> String {
    format!("{}://{}", inputs.runtime, instance.status.id)
}

fn user(user: &cri::ContainerUser) -> Option<ContainerUser> {
    let linux = user.linux.as_ref()?;
    Some(ContainerUser {
        linux: Some(LinuxContainerUser {
            uid: linux.uid,
            gid: linux.gid,
            supplemental_groups: Some(linux.supplemental_groups.clone()),
        }),
    })
}

/// `actual` are the container's mounts as the runtime reports them.
fn mounts(member: &Member<'_>, actual: &[cri::Mount]) -> Option<Vec<VolumeMountStatus>> {
    let mounts = member.container.volume_mounts.as_deref()?;
    let recursive = |path: &str| {
        let is_same = |instance: &&cri::Mount| {
            instance.container_path.trim_start_matches('/') == path.trim_start_matches('/')
        };
        match actual.iter().find(is_same) {
            Some(instance) if instance.recursive_read_only => "Enabled".to_owned(),
            _ => "Disabled".to_owned(),
        }
    };
    let statuses = mounts.iter().map(|mount| VolumeMountStatus {
        name: mount.name.clone(),
        mount_path: mount.mount_path.clone(),
        read_only: mount.read_only,
        recursive_read_only: (mount.read_only == Some(true)).then(|| recursive(&mount.mount_path)),
        volume_status: None,
    });
    Some(statuses.collect())
}
