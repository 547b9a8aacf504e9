//! Builds the CRI `ContainerConfig` for a container of a pod.

use std::collections::HashMap;

use k8s_openapi::api::core::v1::Pod;
use proto::cri;

use crate::base::budget::Budget;
use crate::base::expand::{self, expand_to_text};
use crate::base::pod::{Member, PodExt};
use crate::base::resources;
use crate::rules::env::Variables;
use crate::rules::plan::{HASH, RESOURCES, amounts_in, hash};
use crate::rules::sandbox;
use crate::rules::security::{self, ImageUser};
use crate::rules::stop_annotations;

/// The CRI label with the container's name.
pub(crate) const NAME: &str = "io.kubernetes.container.name";
/// The annotation with the path of the termination message.
pub(crate) const MESSAGE_PATH: &str = "io.kubernetes.container.terminationMessagePath";
/// The annotation that holds the container's `terminationMessagePolicy`.
pub(crate) const MESSAGE_POLICY: &str = "io.kubernetes.container.terminationMessagePolicy";
/// The annotation with the restart count.
const RESTART_COUNT: &str = "io.kubernetes.container.restartCount";
/// The annotation with the pod's termination grace period.
pub(crate) const GRACE: &str = stop_annotations::GRACE;

/// The inputs of a container's CRI config, besides the pod.
#[derive(Clone, Debug)]
pub(crate) struct ContainerInputs<'a> {
    /// The restart count.
    pub attempt: u32,
    /// The runtime's reference to the image.
    pub image: String,
    /// The image's default user.
    pub user: &'a ImageUser,
    /// The resolved environment variables.
    pub variables: &'a Variables,
    /// The container's mounts.
    pub mounts: Vec<cri::Mount>,
    /// The ID of the container whose PID namespace it joins.
    pub target: Option<&'a str>,
    /// The node's memory capacity in bytes.
    pub memory: i64,
    /// Whether the `RuntimeDefault` seccomp profile applies if none is specified.
    pub filtered: bool,
}

/// Builds the CRI config of a container. A command line that cannot be expanded stays as it is written.
#[must_use]
pub(crate) fn config(
    pod: &Pod,
    member: &Member<'_>,
    inputs: ContainerInputs<'_>,
) -> cri::ContainerConfig {
    let container = &member.container;
    let written = || [&container.command, &container.args].map(|it| it.clone().unwrap_or_default());
    let [command, args] = command_line(member, inputs.variables).unwrap_or_else(|_| written());
    let mut labels = sandbox::labels(pod);
    labels.insert(NAME.to_owned(), container.name.clone());
    cri::ContainerConfig {
        metadata: Some(cri::ContainerMetadata {
            name: container.name.clone(),
            attempt: inputs.attempt,
        }),
        image: Some(cri::ImageSpec {
            image: inputs.image,
            user_specified_image: container.image.clone().unwrap_or_default(),
            ..cri::ImageSpec::default()
        }),
        command,
        args,
        working_dir: container.working_dir.clone().unwrap_or_default(),
        envs: (inputs.variables.iter())
            .map(|(key, value)| cri::KeyValue {
                key: key.clone(),
                value: value.clone().into(),
            })
            .collect(),
        mounts: inputs.mounts,
        labels,
        annotations: annotations(pod, member, inputs.attempt),
        log_path: format!("{}/{}.log", container.name, inputs.attempt),
        stdin: container.stdin == Some(true),
        stdin_once: container.stdin_once == Some(true),
        tty: container.tty == Some(true),
        linux: Some(cri::LinuxContainerConfig {
            resources: Some(resources::of_container(pod, container, inputs.memory)),
            security_context: Some(security::of_container(
                pod,
                member,
                inputs.user,
                inputs.target,
                inputs.filtered,
            )),
        }),
        stop_signal: stop_signal(member).into(),
        ..cri::ContainerConfig::default()
    }
}

/// The command and the arguments, with their variables expanded.
pub(crate) fn command_line(
    member: &Member<'_>,
    variables: &Variables,
) -> Result<[Vec<String>; 2], expand::Error> {
    let mut budget = Budget::for_arguments();
    let lookup = |name: &str| variables.get(name).map(Vec::as_slice);
    let mut expanded = |list: &Option<Vec<String>>| {
        let list = list.iter().flatten();
        list.map(|text| expand_to_text(text, &mut budget, lookup))
            .collect::<Result<_, _>>()
    };
    Ok([
        expanded(&member.container.command)?,
        expanded(&member.container.args)?,
    ])
}

fn annotations(pod: &Pod, member: &Member<'_>, attempt: u32) -> HashMap<String, String> {
    let container = &member.container;
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    let mut all = HashMap::from([
        (HASH.to_owned(), hash(member)),
        (RESOURCES.to_owned(), amounts_in(pod, member)),
        (RESTART_COUNT.to_owned(), attempt.to_string()),
        (
            MESSAGE_PATH.to_owned(),
            text(&container.termination_message_path),
        ),
        (
            MESSAGE_POLICY.to_owned(),
            text(&container.termination_message_policy),
        ),
    ]);
    if let Some(grace) = pod.spec().termination_grace_period_seconds {
        all.insert(GRACE.to_owned(), grace.to_string());
    }
    stop_annotations::annotate(pod, member, &mut all);
    all
}

fn stop_signal(member: &Member<'_>) -> cri::Signal {
    let lifecycle = member.container.lifecycle.as_ref();
    let name = lifecycle.and_then(|lifecycle| lifecycle.stop_signal.as_deref());
    let name =
        name.map(|name| format!("SIGNAL_{}", name.replace('+', "PLUS").replace('-', "MINUS")));
    name.and_then(|name| cri::Signal::from_str_name(&name))
        .unwrap_or(cri::Signal::RuntimeDefault)
}
