//! CRI status and list responses for pod sandboxes and containers.

use std::collections::HashMap;

use proto::cri::{
    self, ContainerConfig, ContainerFilter, ContainerResources, ContainerState, ContainerStatus,
    ContainerUser, ImageSpec, LinuxContainerUser, LinuxPodSandboxStatus, PodIp, PodSandbox,
    PodSandboxFilter, PodSandboxNetworkStatus, PodSandboxState, PodSandboxStatus, Signal,
};

use super::{Container, Error, Runtime, State, store};
use crate::plan::mounts::namespaces;

type Labels = HashMap<String, String>;

impl Runtime {
    pub(super) fn pod_status(&self, id: &str) -> Result<PodSandboxStatus, Error> {
        let record = self.pod(id)?.record.lock().clone();
        let state = state_of(&record);
        let mut addresses = record.addresses.into_iter();
        Ok(PodSandboxStatus {
            id: record.id,
            state: state.into(),
            created_at: record.created_at,
            network: Some(PodSandboxNetworkStatus {
                ip: addresses.next().unwrap_or_default(),
                additional_ips: addresses.map(|ip| PodIp { ip }).collect(),
            }),
            linux: Some(LinuxPodSandboxStatus {
                namespaces: Some(cri::Namespace {
                    options: Some(namespaces(&record.config)),
                }),
            }),
            metadata: record.config.metadata,
            labels: record.config.labels,
            annotations: record.config.annotations,
            runtime_handler: record.handler,
        })
    }

    pub(super) fn list_pods(&self, filter: &PodSandboxFilter) -> Vec<PodSandbox> {
        let pods = self.pods.lock();
        let records = pods.values().map(|pod| pod.record.lock().clone());
        let wanted = |record: &store::Pod| {
            record.id.starts_with(&filter.id)
                && filter
                    .state
                    .as_ref()
                    .is_none_or(|wanted| wanted.state() == state_of(record))
                && matches(&filter.label_selector, &record.config.labels)
        };
        let item = |record: store::Pod| PodSandbox {
            state: state_of(&record).into(),
            id: record.id,
            metadata: record.config.metadata,
            created_at: record.created_at,
            labels: record.config.labels,
            annotations: record.config.annotations,
            runtime_handler: record.handler,
        };
        records.filter(wanted).map(item).collect()
    }

    pub(super) fn list_containers(&self, filter: &ContainerFilter) -> Vec<cri::Container> {
        let containers = self.containers.lock();
        let wanted = |container: &cri::Container| {
            container.id.starts_with(&filter.id)
                && container.pod_sandbox_id.starts_with(&filter.pod_sandbox_id)
                && filter
                    .state
                    .as_ref()
                    .is_none_or(|wanted| wanted.state() == container.state())
                && matches(&filter.label_selector, &container.labels)
        };
        let item = |container: &std::sync::Arc<Container>| {
            let record = container.record.lock().clone();
            cri::Container {
                id: record.id,
                pod_sandbox_id: record.pod,
                metadata: record.config.metadata,
                image: record.config.image,
                image_ref: record.image.clone(),
                state: state(&container.state.borrow()).into(),
                created_at: record.created_at,
                labels: record.config.labels,
                annotations: record.config.annotations,
                image_id: record.image,
            }
        };
        containers.values().map(item).filter(wanted).collect()
    }
}

impl Runtime {
    /// A container's status, with its image's names from the store, as containerd reports them.
    pub(super) fn container_status(&self, container: &Container) -> ContainerStatus {
        let mut status = container.status();
        let (tag, digest) = self.images.names(&status.image_id);
        if let Some(image) = tag {
            status.image = Some(ImageSpec {
                image,
                ..ImageSpec::default()
            });
        }
        status.image_ref = digest.unwrap_or(status.image_ref);
        let mounted = status
            .mounts
            .iter_mut()
            .filter_map(|mount| mount.image.as_mut());
        for (spec, image) in mounted.zip(&container.volumes) {
            spec.image_ref.clone_from(&image.id);
        }
        status
    }

    /// The verbose info of a sandbox's status.
    pub(super) fn pod_info(&self, id: &str) -> Result<HashMap<String, String>, Error> {
        let record = self.pod(id)?.record.lock().clone();
        let info = serde_json::json!({ "pid": record.shim, "runtimeHandler": record.handler });
        Ok(HashMap::from([("info".to_owned(), info.to_string())]))
    }
}

impl Container {
    /// The verbose info of a container's status.
    pub(super) fn info(&self) -> HashMap<String, String> {
        let pid = match &*self.state.borrow() {
            State::Running(running) => running.pid,
            _ => 0,
        };
        let info = serde_json::json!({ "pid": pid, "sandboxID": self.record.lock().pod });
        HashMap::from([("info".to_owned(), info.to_string())])
    }

    fn status(&self) -> ContainerStatus {
        let record = self.record.lock().clone();
        let state = self.state.borrow().clone();
        let image = self.image.as_ref();
        let image = image.map_or("", |image| image.config.stop_signal.as_str());
        let stop_signal = stop_signal(&record.config, image);
        let mut status = ContainerStatus {
            id: record.id,
            state: self::state(&state).into(),
            created_at: record.created_at,
            image: Some(ImageSpec {
                image: record.config.image.clone().unwrap_or_default().image,
                ..ImageSpec::default()
            }),
            image_ref: record.image.clone(),
            image_id: record.image,
            log_path: record.log,
            resources: record
                .resources
                .map(|linux| ContainerResources { linux: Some(linux) }),
            stop_signal: signal_name(stop_signal).into(),
            metadata: record.config.metadata,
            labels: record.config.labels,
            annotations: record.config.annotations,
            mounts: record.config.mounts,
            ..ContainerStatus::default()
        };
        let running = match state {
            State::Created => None,
            State::Running(running) => Some(running),
            State::Ended(running, end) => {
                status.finished_at = end.at;
                status.exit_code = end.code;
                status.reason = match (end.code, &running) {
                    (_, None) => "StartError",
                    _ if end.out_of_memory => "OOMKilled",
                    (0, _) => "Completed",
                    _ => "Error",
                }
                .to_owned();
                status.message = record.failure;
                running
            }
        };
        if let Some(running) = running {
            status.started_at = running.at;
            status.user = Some(ContainerUser {
                linux: Some(LinuxContainerUser {
                    uid: running.user.uid.into(),
                    gid: running.user.gid.into(),
                    supplemental_groups: running.user.groups.into_iter().map(i64::from).collect(),
                }),
            });
        }
        status
    }
}

fn state(state: &State) -> ContainerState {
    match state {
        State::Created => ContainerState::ContainerCreated,
        State::Running(_) => ContainerState::ContainerRunning,
        State::Ended(..) => ContainerState::ContainerExited,
    }
}

fn state_of(record: &store::Pod) -> PodSandboxState {
    match record.ready {
        true => PodSandboxState::SandboxReady,
        false => PodSandboxState::SandboxNotready,
    }
}

fn matches(selector: &Labels, labels: &Labels) -> bool {
    let mut pairs = selector.iter();
    pairs.all(|(name, value)| labels.get(name) == Some(value))
}

const REAL_TIME: std::ops::RangeInclusive<i32> = 34..=64;

/// A container's stop signal: the pod's, the image's, or `SIGTERM`.
pub(super) fn stop_signal(config: &ContainerConfig, image: &str) -> i32 {
    let wanted = match config.stop_signal() {
        Signal::RuntimeDefault => image,
        signal => signal.as_str_name().trim_start_matches("SIGNAL_"),
    };
    signal_number(wanted).unwrap_or(libc::SIGTERM)
}

/// By name, with or without `SIG`, or by number.
fn signal_number(name: &str) -> Option<i32> {
    if let Ok(number) = name.parse() {
        return Some(number);
    }
    let name = name
        .to_ascii_uppercase()
        .replace("PLUS", "+")
        .replace("MINUS", "-");
    let name = name.trim_start_matches("SIG");
    let offset = |text: &str| match text {
        "" => Some(0),
        text => text.parse::<i32>().ok(),
    };
    if let Some(rest) = name.strip_prefix("RTMIN") {
        return Some(REAL_TIME.start() + offset(rest)?);
    }
    if let Some(rest) = name.strip_prefix("RTMAX") {
        return Some(REAL_TIME.end() + offset(rest)?);
    }
    let found = SIGNALS.iter().find(|(known, _)| *known == name);
    found.map(|(_, number)| *number)
}

fn signal_name(number: i32) -> Signal {
    let found = SIGNALS.iter().find(|(_, one)| *one == number);
    let name = match (found, number) {
        (Some((name, _)), _) => (*name).to_owned(),
        (None, 34) => "RTMIN".to_owned(),
        (None, 35..=49) => format!("RTMINPLUS{}", number - 34),
        (None, 50..=63) => format!("RTMAXMINUS{}", 64 - number),
        (None, _) => "RTMAX".to_owned(),
    };
    Signal::from_str_name(&format!("SIGNAL_SIG{name}")).unwrap_or(Signal::Sigterm)
}

const SIGNALS: [(&str, i32); 34] = [
    ("ABRT", libc::SIGABRT),
    ("ALRM", libc::SIGALRM),
    ("BUS", libc::SIGBUS),
    ("CHLD", libc::SIGCHLD),
    ("CLD", libc::SIGCHLD),
    ("CONT", libc::SIGCONT),
    ("FPE", libc::SIGFPE),
    ("HUP", libc::SIGHUP),
    ("ILL", libc::SIGILL),
    ("INT", libc::SIGINT),
    ("IO", libc::SIGIO),
    ("IOT", libc::SIGABRT),
    ("KILL", libc::SIGKILL),
    ("PIPE", libc::SIGPIPE),
    ("POLL", libc::SIGIO),
    ("PROF", libc::SIGPROF),
    ("PWR", libc::SIGPWR),
    ("QUIT", libc::SIGQUIT),
    ("SEGV", libc::SIGSEGV),
    ("STKFLT", libc::SIGSTKFLT),
    ("STOP", libc::SIGSTOP),
    ("SYS", libc::SIGSYS),
    ("TERM", libc::SIGTERM),
    ("TRAP", libc::SIGTRAP),
    ("TSTP", libc::SIGTSTP),
    ("TTIN", libc::SIGTTIN),
    ("TTOU", libc::SIGTTOU),
    ("URG", libc::SIGURG),
    ("USR1", libc::SIGUSR1),
    ("USR2", libc::SIGUSR2),
    ("VTALRM", libc::SIGVTALRM),
    ("WINCH", libc::SIGWINCH),
    ("XCPU", libc::SIGXCPU),
    ("XFSZ", libc::SIGXFSZ),
];

#[cfg(test)]
mod tests;
