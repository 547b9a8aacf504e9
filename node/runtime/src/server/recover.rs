//! State recovery and exit monitoring: watches live shims for container exits, and reads from disk the exits that
//! happened while the server was down.

use std::sync::Arc;

use proto::cri::ContainerEventType;
use tokio::sync::watch;

use super::{Container, Error, Pod, Runtime, State, container, now, retry, shim, store};
use crate::message::{Done, End, Request, Unrecorded};
use crate::shim::files;

/// The exit code reported when a container's real one is unknown.
const UNKNOWN: i32 = 255;
/// How long containers get to exit when their network is replaced.
const MAX_GRACE_SECONDS: i64 = 30;
const GRACE_ANNOTATION: &str = "io.kubernetes.pod.terminationGracePeriod";

fn unknown_end() -> End {
    End {
        code: UNKNOWN,
        at: now(),
        out_of_memory: false,
    }
}

impl Runtime {
    /// Loads all pods and containers, and reconnects to the running shims.
    pub(super) async fn recover(self: &Arc<Self>) -> Result<(), Error> {
        self.paths.make_private()?;
        let (pods, containers) = self.paths.read()?;
        for record in containers {
            let state = match files::read(&self.paths.container(&record.id)) {
                (started, Some(end)) => State::Ended(started, end),
                (Some(running), None) => State::Running(running),
                (None, None) => State::Created,
            };
            let container = Container {
                image: self.images.find(&record.image),
                volumes: self.volumes(&record.config).unwrap_or_default(),
                state: watch::Sender::new(state),
                busy: tokio::sync::Mutex::default(),
                record: record.clone().into(),
            };
            self.containers.lock().insert(record.id, container.into());
        }
        let alive: Vec<String> = pods.iter().map(|pod| pod.id.clone()).collect();
        match self.network.collect(&alive).await {
            // A plugin may need its agent, which is a pod.
            Err(error)
                if retry::is_disk_full(&error)
                    || matches!(error, crate::network::Error::Plugin { .. }) =>
            {
                tracing::warn!(%error, "failed to release the addresses of removed pods");
            }
            result => result?,
        }
        // The next collection retries.
        if let Err(error) = self.images.collect().await {
            tracing::warn!(%error, "failed to garbage collect unused layers");
        }
        for record in pods {
            let id = record.id.clone();
            if !record.ready && self.containers_of(&id).is_empty() && record.shim == 0 {
                // Its creation was interrupted.
                self.roll_back_pod(&record).await;
                continue;
            }
            let ready = record.ready && !self.paths.stopping(&id).exists();
            let pod = Pod {
                record: record.into(),
                busy: tokio::sync::Mutex::default(),
                cpu_shares: Default::default(),
            };
            self.pods.lock().insert(id.clone(), pod.into());
            if !ready || self.watch(&id).await.is_err() {
                self.handle_shim_exit(&id).await;
            }
        }
        self.stop_outdated().await;
        self.leave_bridge().await
    }

    /// Stops the sandboxes on a built-in bridge that has been turned off, and removes it. Otherwise plugins would give
    /// the same addresses to other pods.
    async fn leave_bridge(self: &Arc<Self>) -> Result<(), Error> {
        let Some(sandboxes) = self.network.stranded() else {
            return Ok(());
        };
        self.stop_sandboxes(&sandboxes, "on the built-in bridge, which is turned off")
            .await?;
        // Before the plugin's agent mounts it.
        crate::network::netns::share_directory()?;
        Ok(self.network.clear().await?)
    }

    /// Stops the sandboxes with addresses of a former pod CIDR, and takes that off the bridge. A Node that registers
    /// again can get another one, and another node may have its former one.
    pub(super) async fn leave_former_ranges(self: &Arc<Self>) -> Result<(), Error> {
        let sandboxes = self.network.out_of_range();
        // During their grace periods they must neither get another node's traffic nor pass for its pods.
        self.network.disconnect(&sandboxes).await?;
        self.network.drop_former_ranges().await?;
        self.stop_sandboxes(&sandboxes, "whose address is not in the node's pod CIDR")
            .await?;
        // One that is still being created cannot be stopped yet. The caller retries.
        let left = self.network.out_of_range();
        match left.iter().find(|id| self.paths.pod(id).exists()) {
            Some(pod) => Err(Error::failed(format!(
                "sandbox {pod:?} is still in a former pod CIDR"
            ))),
            None => Ok(()),
        }
    }

    /// Their containers get their grace periods. `which` describes them in the log.
    pub(super) async fn stop_sandboxes(
        self: &Arc<Self>,
        sandboxes: &[String],
        which: &str,
    ) -> Result<(), Error> {
        // Otherwise the kubelet restarts the containers that exit first, and those are then killed.
        for pod in sandboxes.iter().filter(|id| self.pod(id).is_ok()) {
            self.mark_stopping(pod);
        }
        let containers = sandboxes.iter().flat_map(|id| self.containers_of(id));
        let records = Vec::from_iter(containers.map(|it| it.record.lock().clone()));
        let stops = records.iter().map(|record| {
            let grace = record
                .config
                .annotations
                .get(GRACE_ANNOTATION)
                .and_then(|it| it.parse().ok());
            self.stop_container(&record.id, grace.unwrap_or(i64::MAX).min(MAX_GRACE_SECONDS))
        });
        let stopped = futures::future::join_all(stops).await;
        let mut outcome = stopped.into_iter().collect::<Result<(), Error>>();
        for pod in sandboxes {
            let name = self.pod(pod).ok().map(|it| it.record.lock().name());
            tracing::warn!(pod, name, "stopping a pod sandbox {which}");
            outcome = outcome.and(self.stop_pod(pod).await);
        }
        outcome
    }

    /// Watches a pod's shim for container exits until the shim exits.
    pub(super) async fn watch(self: &Arc<Self>, pod: &str) -> Result<(), Error> {
        let state = self.paths.state(pod);
        let channel = shim::send_request(&state, &Request::Watch, &[]).await?;
        if channel.receive::<Done>().await?.is_none() {
            return Err(Error::failed("shim is not responding"));
        }
        // Catch up on the starts and exits from before the subscription.
        for container in self.containers_of(pod) {
            self.sync_start(&container);
        }
        self.sync_exits(pod);
        self.sync_unrecorded_exits(pod, "").await;
        for container in self.containers_of(pod) {
            if matches!(*container.state.borrow(), State::Created) {
                let runtime = self.clone();
                tokio::spawn(async move {
                    let _busy = container.busy.lock().await;
                    runtime.follow_start(&container).await;
                });
            }
        }
        let (runtime, pod) = (self.clone(), pod.to_owned());
        tokio::spawn(async move {
            while let Ok(Some((id, _))) = channel.receive::<String>().await {
                runtime.sync_exits(&pod);
                runtime.sync_unrecorded_exits(&pod, &id).await;
            }
            runtime.handle_shim_exit(&pod).await;
        });
        Ok(())
    }

    /// Waits for a start that the shim is still performing, and records it. The shim itself reports only exits.
    pub(super) async fn follow_start(&self, container: &Container) {
        let record = container.record.lock().clone();
        let probe = Request::Signal {
            container: record.id,
            signal: 0,
            all: false,
        };
        // The shim responds when the start has ended, and with an error if the container does not run.
        let response = shim::call::<()>(&self.paths.state(&record.pod), &probe).await;
        if !matches!(response, Err(shim::Error::Gone(_))) {
            self.sync_start(container);
            self.sync_unrecorded_exits(&record.pod, "").await;
        }
    }

    /// Records a start that an earlier server has requested.
    fn sync_start(&self, container: &Container) {
        let directory = self.paths.container(&container.record.lock().id);
        if let (Some(running), None) = files::read(&directory) {
            container.set_running(running);
        }
    }

    /// Records which containers of a pod have exited.
    fn sync_exits(&self, pod: &str) {
        for container in self.containers_of(pod) {
            if matches!(*container.state.borrow(), State::Ended(..)) {
                continue;
            }
            let id = container.record.lock().id.clone();
            if let (started, Some(end)) = files::read(&self.paths.container(&id)) {
                container.state.send_replace(State::Ended(started, end));
                self.emit_event(&id, pod, ContainerEventType::ContainerStoppedEvent);
            }
        }
    }

    /// Fetches the state that the shim could not write to disk. `exited` is the container whose exit the
    /// shim has just reported, or empty if reports may have been missed.
    pub(super) async fn sync_unrecorded_exits(&self, pod: &str, exited: &str) {
        let is_open =
            |container: &Container| !matches!(*container.state.borrow(), State::Ended(..));
        let mut open = self.containers_of(pod);
        open.retain(|one| is_open(one) && (exited.is_empty() || one.record.lock().id == exited));
        if open.is_empty() {
            return;
        }
        let state = self.paths.state(pod);
        // If the shim is gone, the watch ends and `handle_shim_exit` takes over.
        let unrecorded = shim::call::<Vec<Unrecorded>>(&state, &Request::Unrecorded).await;
        for Unrecorded {
            id, running, end, ..
        } in unrecorded.unwrap_or_default()
        {
            let Some(container) = self.container(&id).ok().filter(|one| is_open(one)) else {
                continue;
            };
            match end {
                Some(end) => self.record_exit(&container, Some(running), end),
                None => drop(container.state.send_replace(State::Running(running))),
            }
        }
    }

    /// Handles the exit of a pod's shim, because the pod was stopped or the shim was killed. Its containers must not
    /// keep running, since nothing reads their output any more.
    async fn handle_shim_exit(&self, pod: &str) {
        self.sync_exits(pod);
        let Ok(found) = self.pod(pod) else { return };
        let record = found.record.lock().clone();
        self.remove_sandbox(&record).await;
        for container in self.containers_of(pod) {
            self.sync_start(&container);
            self.remove_unstarted(&container).await;
            let State::Running(running) = container.state.borrow().clone() else {
                continue;
            };
            let id = container.record.lock().id.clone();
            let groups = self.tree.group(&container::group(&record, &id));
            crate::cgroup::kill(&groups).await;
            crate::cgroup::remove(&groups).await;
            self.record_exit(&container, Some(running), unknown_end());
        }
        // Wait for a concurrent stop, which updates the record itself.
        let _busy = found.busy.lock().await;
        // The PID may be reused.
        found.record.lock().shim = 0;
        let ready = std::mem::take(&mut found.record.lock().ready);
        if !ready {
            return;
        }
        let written = store::write(&self.paths.pod(pod), &*found.record.lock());
        if let Err(error) = written {
            tracing::warn!(pod, %error, "failed to record that a pod is not ready");
        }
        self.emit_event(pod, pod, ContainerEventType::ContainerStoppedEvent);
    }
}
