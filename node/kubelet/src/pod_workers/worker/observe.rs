//! Reads a pod's sandbox and container statuses from the runtime, including termination messages.

#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap};
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::Path;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Pod;
use proto::cri;
use tonic::{Code, Status};

use super::Worker;
use crate::base::observed::{RuntimeContainer, RuntimePodStatus, order_addresses};
use crate::base::pod::PodExt;
use crate::rules::container::{MESSAGE_PATH, MESSAGE_POLICY};
use crate::rules::restart::forced;
use crate::rules::sandbox::UID;

/// The maximum size of a termination message, in bytes.
const MAX_MESSAGE_BYTES: u64 = 4096;
/// The limits of `FallbackToLogsOnError`, in bytes and lines.
const MAX_LOG_BYTES: u64 = 2048;
/// The maximum number of log lines in a termination message; see [`MAX_LOG_BYTES`].
const MAX_LOG_LINES: usize = 80;

impl Worker {
    /// Fetches the pod's runtime status, and starts or stops probes to match.
    pub(super) async fn observe(&mut self, pod: &Arc<Pod>) -> Result<RuntimePodStatus, Status> {
        drop(self.create_lock.lock().await);
        let label = HashMap::from([(UID.to_owned(), pod.uid().to_owned())]);
        let mut runtime = self.shared.cri.runtime();
        let request = cri::ListPodSandboxRequest {
            filter: Some(cri::PodSandboxFilter {
                label_selector: label.clone(),
                ..cri::PodSandboxFilter::default()
            }),
        };
        let sandboxes = runtime.list_pod_sandbox(request).await?.into_inner().items;
        let mut observed = RuntimePodStatus::default();
        for sandbox in sandboxes {
            let request = cri::PodSandboxStatusRequest {
                pod_sandbox_id: sandbox.id,
                verbose: false,
            };
            match runtime.pod_sandbox_status(request).await {
                Ok(response) => observed.sandboxes.extend(response.into_inner().status),
                Err(error) if error.code() == Code::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        let request = cri::ListContainersRequest {
            filter: Some(cri::ContainerFilter {
                label_selector: label,
                ..cri::ContainerFilter::default()
            }),
        };
        let containers = runtime
            .list_containers(request)
            .await?
            .into_inner()
            .containers;
        let ids: BTreeSet<String> = containers.iter().map(|one| one.id.clone()).collect();
        self.exits.retain(|id, _| ids.contains(id));
        for container in containers {
            if let Some(status) = self.container(&container.id).await? {
                observed.containers.push(RuntimeContainer {
                    sandbox: container.pod_sandbox_id,
                    status,
                });
            }
        }
        for sandbox in &mut observed.sandboxes {
            order_addresses(sandbox, &self.shared.machine.ips);
        }
        observed.sort();
        self.killed.retain(|id| ids.contains(id));
        if self.is_terminating {
            self.probes.terminate();
        } else {
            forced::mark(pod, &mut observed, &self.killed);
        }
        self.sync_probes(pod, &observed);
        Ok(observed)
    }

    /// Updates the probes, and clears the start failures of containers that are now running.
    fn sync_probes(&mut self, pod: &Arc<Pod>, observed: &RuntimePodStatus) {
        let ips = if pod.is_host_network() {
            self.shared.machine.ips.clone()
        } else {
            observed.ips()
        };
        let ip = ips.first().map_or("", String::as_str);
        self.probes.sync(pod, observed, ip);
        self.state.verdicts = self.probes.verdicts();
        self.state.failures.retain(|name, _| {
            let latest = observed.latest(name);
            latest.is_none_or(|found| !found.is_running())
        });
    }

    async fn container(&mut self, id: &str) -> Result<Option<cri::ContainerStatus>, Status> {
        if let Some(status) = self.exits.get(id) {
            return Ok(Some(status.clone()));
        }
        let request = cri::ContainerStatusRequest {
            container_id: id.to_owned(),
            verbose: false,
        };
        let response = match self.shared.cri.runtime().container_status(request).await {
            Ok(response) => response.into_inner().status,
            Err(error) if error.code() == Code::NotFound => None,
            Err(error) => return Err(error),
        };
        let Some(mut status) = response else {
            return Ok(None);
        };
        if status.state() == cri::ContainerState::ContainerExited {
            let written = message(&status);
            if !written.is_empty() {
                if !status.message.is_empty() {
                    status.message.push_str(": ");
                }
                status.message.push_str(&written);
            }
            self.exits.insert(id.to_owned(), status.clone());
        }
        Ok(Some(status))
    }
}

/// A container's termination message or, with `FallbackToLogsOnError`, the end of its log.
fn message(status: &cri::ContainerStatus) -> String {
    let written = message_file(status).and_then(|path| tail(path, MAX_MESSAGE_BYTES));
    let written = written.unwrap_or_default();
    let may_fall_back = status
        .annotations
        .get(MESSAGE_POLICY)
        .is_some_and(|it| it == "FallbackToLogsOnError")
        && status.exit_code != 0
        && status.reason != "ContainerCannotRun";
    if written.is_empty() && may_fall_back {
        return last_lines(&status.log_path);
    }
    written
}

/// The host's path of a container's termination message.
pub(super) fn message_file(status: &cri::ContainerStatus) -> Option<&Path> {
    let path = status
        .annotations
        .get(MESSAGE_PATH)
        .filter(|it| !it.is_empty())?;
    // The kubelet's own file is the last, and covers a volume that is mounted at the same path.
    let mount = status
        .mounts
        .iter()
        .rfind(|it| it.container_path == *path)?;
    Some(Path::new(&mount.host_path))
}

/// The end of a file.
fn tail(path: impl AsRef<Path>, max_bytes: u64) -> Option<String> {
    let mut file = beneath::open_regular(path.as_ref()).ok()?;
    let length = file.metadata().ok()?.len();
    if length > max_bytes {
        file.seek(SeekFrom::Start(length - max_bytes)).ok()?;
    }
    let mut bytes = Vec::new();
    file.take(max_bytes).read_to_end(&mut bytes).ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// The last lines of a CRI log, without their prefixes of time, stream and tag.
fn last_lines(path: &str) -> String {
    // Read extra bytes to allow for the prefixes.
    let text = tail(path, MAX_LOG_BYTES * 4).unwrap_or_default();
    let mut lines: Vec<&str> = text.lines().collect();
    if lines.len() > MAX_LOG_LINES {
        lines.drain(..lines.len() - MAX_LOG_LINES);
    }
    let mut output = String::new();
    for line in lines {
        let mut parts = line.splitn(4, ' ');
        let (tag, rest) = (parts.nth(2), parts.next());
        if let (Some(tag), Some(rest)) = (tag, rest) {
            output.push_str(rest);
            // `P` marks a partial line.
            if !tag.starts_with('P') {
                output.push('\n');
            }
        }
    }
    let max_bytes = usize::try_from(MAX_LOG_BYTES).unwrap_or(usize::MAX);
    let mut from = output.len().saturating_sub(max_bytes);
    while !output.is_char_boundary(from) {
        from += 1;
    }
    output.split_off(from)
}
