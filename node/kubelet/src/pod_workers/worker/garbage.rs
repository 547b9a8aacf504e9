//! Garbage collection in a running pod: dead containers with their logs and termination messages, and dead sandboxes.

use std::collections::HashMap;
use std::path::Path;
use std::{fs, io};

use k8s_openapi::api::core::v1::Pod;

use super::Worker;
use super::observe::message_file;
use crate::base::observed::{RuntimeContainer, RuntimePodStatus, is_ready};
use crate::base::pod::PodExt;
use crate::host::pod_dir;
use crate::rules::sandbox;

/// The current instance of a container, and the one that `kubectl logs --previous` shows.
const KEPT_INSTANCES: usize = 2;

impl Worker {
    /// Removes what the pod's status no longer refers to. The next sync retries what fails.
    pub(super) async fn collect_garbage(&self, pod: &Pod, observed: &RuntimePodStatus) {
        let mut instances: HashMap<&str, usize> = HashMap::new();
        for container in &observed.containers {
            let count = instances.entry(container.name()).or_default();
            *count += 1;
            if *count > KEPT_INSTANCES && !container.is_running() {
                self.remove_container(pod, container).await;
            }
        }
        // A container that has completed would run again if it went with its sandbox.
        for sandbox in observed.sandboxes.iter().skip(1) {
            if !is_ready(sandbox)
                && observed
                    .containers
                    .iter()
                    .all(|it| it.sandbox != sandbox.id)
                && let Err(error) = self.shared.cri.remove_sandbox(&sandbox.id).await
            {
                self.shared
                    .failures
                    .warn("remove a dead sandbox", pod.full_name(), error);
            }
        }
    }

    pub(super) async fn remove_container(&self, pod: &Pod, container: &RuntimeContainer) {
        let (config, attempt) = (&self.shared.config, container.attempt());
        let logs = sandbox::log_directory(&config.pod_logs_dir, pod).join(container.name());
        let messages = pod_dir::path(&config.root_dir, pod.uid())
            .join("containers")
            .join(container.name());
        let message = message_file(&container.status).and_then(Path::file_name);
        let message = message.map(|name| messages.join(name));
        let removed = self.shared.cleanups.run(move || {
            message.map_or(Ok(()), |file| sys::fs::remove_tree(&file))?;
            remove_logs(&logs, attempt)
        });
        let failures = &self.shared.failures;
        if let Err(error) = removed.await {
            failures.warn(
                "remove the files of a dead container",
                pod.full_name(),
                error,
            );
        }
        if let Err(error) = self.shared.cri.remove_container(&container.status.id).await {
            failures.warn("remove a dead container", pod.full_name(), error);
        }
    }
}

/// Removes `<attempt>.log` and its rotated files, for all attempts up to `last`.
fn remove_logs(directory: &Path, last: u32) -> io::Result<()> {
    for entry in fs::read_dir(directory).into_iter().flatten() {
        let name = entry?.file_name();
        let attempt = name
            .to_str()
            .and_then(|it| it.split_once(".log")?.0.parse().ok());
        if attempt.is_some_and(|attempt: u32| attempt <= last) {
            fs::remove_file(directory.join(name))?;
        }
    }
    Ok(())
}
