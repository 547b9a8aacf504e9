//! Pod termination: stops containers gracefully, cleans up, and deletes the Pod object.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::join_all;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use reconcile::call;
use reconcile::discovery::Resource;
use reconcile::events::EventType;
use serde_json::json;
use tonic::Status;

use super::{Desired, Next, RETRY_INTERVAL, Worker, after};
use crate::observed::{RuntimeContainer, RuntimePodStatus};
use crate::plan::Cause;
use crate::pod::{Kind as Part, PodExt};
use crate::{cgroup, evict, hook, sandbox, volume};

/// The least time that a container has to end, in seconds.
const LEAST: i64 = 2;
/// The default termination grace period, in seconds.
const GRACE: i64 = 30;

impl Worker {
    /// The pod has ended and is not deleted: what is left of it is stopped, its logs stay.
    pub(super) async fn finish(&mut self, pod: &Arc<Pod>) -> Next {
        if self.is_closed {
            return Next::Wait(None);
        }
        let observed = match self.observe(pod).await {
            Ok(observed) => observed,
            Err(error) => return self.trouble(pod, &error),
        };
        if observed.is_alive() {
            let is_evicted = (self.ended.as_ref()).is_some_and(|it| it.reason == evict::REASON);
            let grace = is_evicted.then_some(evict::GRACE);
            if let Err(error) = self.stop_all(pod, &observed, grace).await {
                return self.trouble(pod, &error);
            }
            return Next::Again;
        }
        self.release_resources(pod);
        let known = self.shared.table.newest(pod.uid());
        let is_told = known.is_some_and(|(known, _)| known.is_terminal());
        // Of a pod that was not let in there is nothing to add.
        if !is_told || !observed.containers.is_empty() {
            self.update_status(pod, &observed, true);
        }
        if let Err(error) = self.clear(pod, false).await {
            tracing::warn!(pod = pod.full_name(), %error, "failed to tear down pod volumes, retrying");
            return Next::Wait(Some(after(RETRY_INTERVAL)));
        }
        self.is_closed = true;
        Next::Wait(None)
    }

    /// Handles pod deletion: removes everything from the node, then finishes the deletion on the API server.
    pub(super) async fn end(&mut self, pod: &Arc<Pod>, is_gone: bool) -> Next {
        let observed = match self.observe(pod).await {
            Ok(observed) => observed,
            Err(error) => return self.trouble(pod, &error),
        };
        if observed.is_alive() {
            let grace = grace(pod);
            let mut desired = self.desired.clone();
            // Whoever deletes a second time may give less time.
            let shorter = desired.wait_for(|now| self::grace(&now.pod) < grace);
            let stopped = tokio::select! {
                Ok(_) = shorter => return Next::Again,
                stopped = self.stop_all(pod, &observed, Some(grace)) => stopped,
            };
            return match stopped {
                Ok(()) => Next::Again,
                Err(error) => self.trouble(pod, &error),
            };
        }
        self.release_resources(pod);
        if !is_gone && !self.is_closed {
            self.update_status(pod, &observed, true);
        }
        if let Err(error) = self.clear(pod, true).await {
            tracing::warn!(pod = pod.full_name(), %error, "failed to tear down pod volumes, retrying");
            return Next::Wait(Some(after(RETRY_INTERVAL)));
        }
        if !is_gone && !self.delete_pod_object(pod).await {
            return Next::Wait(Some(after(RETRY_INTERVAL)));
        }
        for sandbox in &observed.sandboxes {
            if let Err(error) = self.shared.cri.remove_sandbox(&sandbox.id).await {
                return self.trouble(pod, &error);
            }
        }
        self.remove_files(pod).await;
        self.shared.table.remove(pod.uid());
        Next::Gone
    }

    /// Flushes the final status and deletes the Pod object. Returns false if it must be retried.
    async fn delete_pod_object(&mut self, pod: &Pod) -> bool {
        let uid = pod.uid();
        let mut desired = self.desired.clone();
        let gone = desired.wait_for(|desired: &Desired| desired.is_gone);
        tokio::select! {
            // It may be removed by force meanwhile.
            Ok(_) = gone => return true,
            () = self.shared.table.flushed(uid) => {}
        }
        let pods = Resource::core("pods", "Pod", true);
        let options = json!({
            "apiVersion": "v1",
            "kind": "DeleteOptions",
            "gracePeriodSeconds": 0,
            "preconditions": { "uid": uid },
        });
        let path = pods.object(pod.namespace(), pod.name());
        match call::delete(&self.shared.client, &path, &options).await {
            Ok(_) => true,
            Err(error) if error.is_not_found() || error.is_conflict() => true,
            Err(error) => {
                self.shared
                    .failures
                    .warn("delete the pod", pod.full_name(), error);
                false
            }
        }
    }

    /// Frees the devices and the CPU weight of a stopped pod, before the scheduler learns that it has ended.
    fn release_resources(&self, pod: &Pod) {
        self.shared.devices.release(|uid| uid == pod.uid());
        self.shared.qos.remove(&self.shared.settings, pod.uid());
    }

    /// Tears down volumes and cgroups. Termination messages are kept until the pod is deleted.
    async fn clear(&mut self, pod: &Pod, is_deleted: bool) -> std::io::Result<()> {
        self.volumes.tear_down(&self.shared, pod).await?;
        let (shared, uid) = (self.shared.clone(), pod.uid().to_owned());
        self.shared
            .cleanups
            .run(move || {
                let folder = volume::pod_folder(&shared.settings.root_dir, &uid);
                if is_deleted {
                    volume::remove(&folder)?;
                } else {
                    volume::remove(&folder.join("volume-subpaths"))?;
                    volume::remove(&folder.join("volumes"))?;
                }
                cgroup::remove(&shared.settings, &uid);
                Ok(())
            })
            .await
    }

    async fn remove_files(&self, pod: &Pod) {
        let logs = sandbox::log_directory(&self.shared.settings.pod_logs_dir, pod);
        let (shared, uid) = (self.shared.clone(), pod.uid().to_owned());
        let removed = self.shared.cleanups.run(move || {
            // Removing the sandbox may have left some behind.
            cgroup::remove(&shared.settings, &uid);
            sys::fs::remove_tree(&logs)
        });
        if let Err(error) = removed.await {
            tracing::warn!(pod = pod.full_name(), %error, "failed to remove a pod's logs");
        }
    }

    /// Stops the pod with its own grace period, or `limit` if that is shorter.
    pub(crate) async fn stop_within(
        mut self,
        pod: &Arc<Pod>,
        limit: Duration,
    ) -> Result<(), Status> {
        let observed = self.observe(pod).await?;
        let limit = i64::try_from(limit.as_secs()).unwrap_or(i64::MAX);
        self.stop_all(pod, &observed, Some(grace(pod).min(limit)))
            .await
    }

    /// Ends all containers of a pod, sidecars last and in the reverse of their order, then its sandboxes.
    pub(super) async fn stop_all(
        &self,
        pod: &Pod,
        observed: &RuntimePodStatus,
        grace: Option<i64>,
    ) -> Result<(), Status> {
        let began = Instant::now();
        let whole = grace.unwrap_or_else(|| self::grace(pod));
        let left = || whole - i64::try_from(began.elapsed().as_secs()).unwrap_or(0);
        let running = observed
            .containers
            .iter()
            .filter(|found| found.is_running());
        let is_sidecar = |found: &&RuntimeContainer| {
            pod.member(found.name())
                .is_some_and(|member| member.kind == Part::Sidecar)
        };
        let (sidecars, others): (Vec<&RuntimeContainer>, Vec<&RuntimeContainer>) =
            running.partition(is_sidecar);
        let stops = others
            .into_iter()
            .map(|found| self.stop(pod, found, left()));
        join_all(stops)
            .await
            .into_iter()
            .collect::<Result<(), _>>()?;
        for member in pod.inits().rev() {
            let name = &member.container.name;
            for found in sidecars.iter().filter(|found| found.name() == name) {
                self.stop(pod, found, left()).await?;
            }
        }
        for sandbox in &observed.sandboxes {
            self.shared.cri.stop_sandbox(&sandbox.id).await?;
        }
        Ok(())
    }

    async fn stop(&self, pod: &Pod, found: &RuntimeContainer, grace: i64) -> Result<(), Status> {
        let name = found.name();
        let message = format!("Stopping container {name}");
        self.stop_one(pod, &found.status.id, name, &message, grace)
            .await
    }

    /// Stops one container while its pod keeps running. The error is the time to retry.
    pub(super) async fn kill(
        &self,
        pod: &Pod,
        id: &str,
        name: &str,
        message: &str,
        cause: Cause,
    ) -> Result<(), Timestamp> {
        let member = pod.member(name);
        let container = member.as_ref().map(|member| &member.container);
        let probe = container.and_then(|container| match cause {
            Cause::Startup => container.startup_probe.as_ref(),
            Cause::Liveness => container.liveness_probe.as_ref(),
            Cause::Other => None,
        });
        let own = probe.and_then(|probe| probe.termination_grace_period_seconds);
        let grace = own.unwrap_or_else(|| grace(pod));
        let stopped = self.stop_one(pod, id, name, message, grace).await;
        stopped.map_err(|error| {
            tracing::warn!(pod = pod.full_name(), name, %error, "failed to stop container");
            after(RETRY_INTERVAL)
        })
    }

    async fn stop_one(
        &self,
        pod: &Pod,
        id: &str,
        name: &str,
        message: &str,
        grace: i64,
    ) -> Result<(), Status> {
        let began = Instant::now();
        if let Some(member) = pod.member(name) {
            self.container_event(pod, &member, EventType::Normal, "Killing", message);
            let lifecycle = member.container.lifecycle.as_ref();
            let handler = lifecycle.and_then(|lifecycle| lifecycle.pre_stop.as_ref());
            if let Some(handler) = handler.filter(|_| grace > 0) {
                let limit = Duration::from_secs(u64::try_from(grace).unwrap_or(0));
                let known = self.shared.table.newest(pod.uid());
                let ip = known.and_then(|(pod, _)| pod.status().pod_ip.clone());
                let ip = ip.unwrap_or_default();
                let run = hook::run(&self.shared.cri, id, &ip, &member, handler, limit);
                let outcome = tokio::time::timeout(limit, run).await;
                if outcome.is_ok_and(|outcome| !outcome.good) {
                    let text = "PreStopHook failed";
                    self.container_event(
                        pod,
                        &member,
                        EventType::Warning,
                        "FailedPreStopHook",
                        text,
                    );
                }
            }
        }
        let spent = i64::try_from(began.elapsed().as_secs()).unwrap_or(0);
        self.shared
            .cri
            .stop_container(id, grace.saturating_sub(spent).max(LEAST))
            .await
    }
}

/// The seconds that a pod has to end.
fn grace(pod: &Pod) -> i64 {
    let own = pod.spec().termination_grace_period_seconds.unwrap_or(GRACE);
    let asked = pod.metadata.deletion_grace_period_seconds;
    asked.unwrap_or(own)
}
