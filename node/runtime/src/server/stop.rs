//! Stopping and removing containers and pod sandboxes. All operations are idempotent, also after the object is removed.

use std::fs;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use proto::cri::{ContainerEventType, NamespaceMode};

use super::{Container, Error, Runtime, State, pod, shim, store};
use crate::message::Request;
use crate::plan::mounts::namespaces;
use crate::spec::CgroupDir;

/// How long a stop waits for a start before it kills its processes.
const START_GRACE: Duration = Duration::from_secs(2);

impl Runtime {
    /// Sends the stop signal to a container, and kills it after `seconds`.
    pub(super) async fn stop_container(&self, id: &str, seconds: i64) -> Result<(), Error> {
        let container = match self.container(id) {
            Err(error) if error.is_not_found() => return Ok(()),
            container => container?,
        };
        self.stop_one(&container, seconds).await
    }

    /// Ends a start that is under way, which its client may have given up or an earlier server may have requested.
    /// A stop that follows then leaves nothing running.
    pub(super) async fn end_start(&self, id: &str) {
        let Ok(container) = self.container(id) else {
            return;
        };
        let mut ended = pin!(self.await_start(&container));
        while tokio::time::timeout(START_GRACE, &mut ended).await.is_err() {
            // It may hang on a mount that does not respond.
            crate::cgroup::kill(&self.unstarted_groups(&container)).await;
        }
    }

    async fn await_start(&self, container: &Container) {
        let _busy = container.busy.lock().await;
        if !matches!(*container.state.borrow(), State::Created) {
            return;
        }
        self.follow_start(container).await;
        // The shims of releases up to 0.1.2 do not wait. With the built-in runtime, their start fails without its cgroup.
        self.remove_unstarted(container).await;
    }

    /// Kills the processes of a container that has not started, and removes its cgroups.
    pub(super) async fn remove_unstarted(&self, container: &Container) {
        let groups = self.unstarted_groups(container);
        crate::cgroup::kill(&groups).await;
        crate::cgroup::remove(&groups).await;
    }

    /// The cgroups of a container, or none if it has started.
    fn unstarted_groups(&self, container: &Container) -> Vec<CgroupDir> {
        let record = container.record.lock().clone();
        let is_created = matches!(*container.state.borrow(), State::Created);
        if is_created && let Ok(pod) = self.pod(&record.pod) {
            let path = super::container::group(&pod.record.lock(), &record.id);
            return self.tree.group(&path);
        }
        Vec::new()
    }

    async fn stop_one(&self, container: &Container, seconds: i64) -> Result<(), Error> {
        let running = || matches!(*container.state.borrow(), State::Running(_));
        if !running() {
            return Ok(());
        }
        let record = container.record.lock().clone();
        let state = self.paths.state(&record.pod);
        let signal = |signal: i32, all: bool| Request::Signal {
            container: record.id.clone(),
            signal,
            all,
        };
        let mut ended = container.state.subscribe();
        let mut ended = async |timeout: Duration| {
            let ended = ended.wait_for(|state| !matches!(state, State::Running(_)));
            tokio::time::timeout(timeout, ended).await.is_ok()
        };
        if let Ok(seconds @ 1..) = u64::try_from(seconds) {
            let image = container.image.as_ref();
            let image = image.map_or("", |image| image.config.stop_signal.as_str());
            let wanted = super::status::stop_signal(&record.config, image);
            // If it cannot be sent, the container has exited, or is killed below.
            let _ = shim::call::<()>(&state, &signal(wanted, false)).await;
            if ended(Duration::from_secs(seconds)).await {
                return Ok(());
            }
        }
        let _ = shim::call::<()>(&state, &signal(libc::SIGKILL, true)).await;
        if ended(Duration::from_secs(2)).await {
            return Ok(());
        }
        // The shims of releases up to 0.1.2 miss a process that has moved to a child cgroup, as systemd does.
        let _ = shim::call::<()>(&state, &signal(libc::SIGKILL, false)).await;
        match ended(Duration::from_secs(60)).await {
            true => Ok(()),
            false => Err(Error::deadline_exceeded(format!(
                "an error occurs during waiting for container {:?} to be killed",
                record.id
            ))),
        }
    }

    /// Removes a container, killing it first if it runs.
    pub(super) async fn remove_container(&self, id: &str) -> Result<(), Error> {
        let container = match self.container(id) {
            Err(error) if error.is_not_found() => return Ok(()),
            container => container?,
        };
        self.end_start(id).await;
        self.stop_one(&container, 0).await?;
        let _busy = container.busy.lock().await;
        let record = container.record.lock().clone();
        remove(vec![self.paths.container(&record.id)]).await?;
        if self.containers.lock().remove(&record.id).is_some() {
            let deleted = ContainerEventType::ContainerDeletedEvent;
            self.emit_event(&record.id, &record.pod, deleted);
        }
        Ok(())
    }

    /// Records that a pod takes no more containers, and is not ready after a restart of the server.
    pub(super) fn mark_stopping(&self, pod: &str) {
        if let Err(error) = fs::write(self.paths.stopping(pod), "") {
            tracing::warn!(pod, %error, "failed to record that a pod is stopping");
        }
    }

    /// Kills a pod's containers and tears down its network.
    pub(super) async fn stop_pod(self: &Arc<Self>, id: &str) -> Result<(), Error> {
        let pod = match self.pod(id) {
            Err(error) if error.is_not_found() => return Ok(()),
            pod => pod?,
        };
        let _busy = pod.busy.lock().await;
        let record = pod.record.lock().clone();
        // Otherwise a server that dies midway would leave a ready sandbox without a network.
        if record.ready {
            self.mark_stopping(&record.id);
        }
        for container in self.containers_of(&record.id) {
            self.stop_one(&container, 0).await?;
        }
        if namespaces(&record.config).network() != NamespaceMode::Node {
            self.detach(pod::network_of(&record)).await?;
        }
        let state = self.paths.state(&record.id);
        if let Err(error) = shim::call::<()>(&state, &Request::End).await {
            tracing::debug!(pod = record.id, %error, "shim has already exited");
        }
        pod.record.lock().shim = 0;
        if std::mem::take(&mut pod.record.lock().ready) {
            // Without this write, the next server learns the same from the missing shim.
            let written = store::write(&self.paths.pod(&record.id), &*pod.record.lock());
            if let Err(error) = written {
                tracing::warn!(pod = record.id, %error, "failed to record that a pod is stopped");
            }
            let stopped = ContainerEventType::ContainerStoppedEvent;
            self.emit_event(&record.id, &record.id, stopped);
        }
        Ok(())
    }

    /// Detaches all pods from their CNI plugins for good, while the plugins' agents are still running.
    pub(crate) async fn release_plugins(&self) -> Result<(), crate::network::Error> {
        let pods = Vec::from_iter(self.pods.lock().values().cloned());
        let pods = Vec::from_iter(pods.iter().map(|it| pod::network_of(&it.record.lock())));
        let releases = pods.iter().map(|it| self.network.release_plugins(it));
        futures::future::try_join_all(releases).await.map(drop)
    }

    /// Removes a pod and its containers, stopping them first.
    pub(super) async fn remove_pod(self: &Arc<Self>, id: &str) -> Result<(), Error> {
        self.stop_pod(id).await?;
        let pod = match self.pod(id) {
            Err(error) if error.is_not_found() => return Ok(()),
            pod => pod?,
        };
        let _busy = pod.busy.lock().await;
        let record = pod.record.lock().clone();
        for container in self.containers_of(&record.id) {
            let id = container.record.lock().id.clone();
            self.remove_container(&id).await?;
        }
        let (state, directory) = (self.paths.state(&record.id), self.paths.pod(&record.id));
        remove(vec![state, directory]).await?;
        self.remove_pod_group(&record);
        if self.pods.lock().remove(&record.id).is_some() {
            let deleted = ContainerEventType::ContainerDeletedEvent;
            self.emit_event(&record.id, &record.id, deleted);
        }
        Ok(())
    }

    /// Removes the cgroup of a pod, unless the kubelet has created it.
    pub(super) fn remove_pod_group(&self, record: &store::Pod) {
        if record.is_external {
            self.tree.remove_unified(pod::parent(&record.config));
        }
        if record.owns_group {
            // This fails harmlessly if other pods still use the cgroup.
            for group in self.tree.group(pod::parent(&record.config)) {
                let _ = fs::remove_dir(group.directory);
            }
        }
    }
}

/// Removes directories on a blocking thread.
async fn remove(directories: Vec<PathBuf>) -> Result<(), Error> {
    let remove = move || -> Result<(), Error> {
        for directory in directories {
            sys::fs::remove_tree(&directory)?;
        }
        Ok(())
    };
    let removed = tokio::task::spawn_blocking(remove).await;
    removed.map_err(Error::failed)?
}
