//! Pod termination: stops the pod, cleans up, and deletes the Pod object.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Pod;
use reconcile::call;
use reconcile::discovery::Resource;
use serde_json::json;
use tonic::Status;

use super::stop::grace;
use super::{Desired, Next, RETRY_INTERVAL, RetryAt, Worker, after};
use crate::base::observed::RuntimePodStatus;
use crate::base::pod::PodExt;
use crate::host::{cgroup, pod_dir};
use crate::rules::evicted;
use crate::rules::sandbox;

impl Worker {
    /// Stops the remains of a terminal pod that is not deleted. Its logs are kept unless it was evicted.
    pub(super) async fn finish(&mut self, pod: &Arc<Pod>) -> Next {
        if self.is_torn_down {
            return Next::Wait(None);
        }
        self.is_terminating = true;
        let observed = match self.observe(pod).await {
            Ok(observed) => observed,
            Err(error) => return self.retry_after_error(pod, &error),
        };
        if observed.is_alive() {
            return self.stop_pod(pod, &observed).await;
        }
        self.release_resources(pod);
        let unprepared = self.unprepare_claims(pod).await;
        // A rejected pod keeps its status.
        if !self.is_reported_terminal(pod) || !observed.containers.is_empty() {
            self.update_status(pod, &observed, true);
        }
        if let Err(RetryAt(retry)) = unprepared {
            return Next::Wait(Some(retry));
        }
        let known = self.shared.table.newest(pod.uid());
        let is_evicted =
            known.is_some_and(|(it, _)| it.status().reason.as_deref() == Some(evicted::REASON));
        if is_evicted && let Err(error) = self.remove_sandboxes(pod, &observed).await {
            return self.retry_after_error(pod, &error);
        }
        if let Err(error) = self.clear(pod, is_evicted).await {
            tracing::warn!(pod = pod.full_name(), %error, "failed to tear down pod volumes, retrying");
            return Next::Wait(Some(after(RETRY_INTERVAL)));
        }
        self.is_torn_down = true;
        Next::Wait(None)
    }

    /// Handles pod deletion: removes everything from the node, then finishes the deletion on the API server.
    pub(super) async fn end(&mut self, pod: &Arc<Pod>, is_removed: bool) -> Next {
        self.is_terminating = true;
        let observed = match self.observe(pod).await {
            Ok(observed) => observed,
            Err(error) => return self.retry_after_error(pod, &error),
        };
        if observed.is_alive() {
            if !is_removed && self.ended.is_none() {
                self.update_status(pod, &observed, false);
            }
            return self.stop_pod(pod, &observed).await;
        }
        self.release_resources(pod);
        let unprepared = self.unprepare_claims(pod).await;
        if !is_removed && !self.is_torn_down {
            self.update_status(pod, &observed, true);
        }
        if let Err(RetryAt(retry)) = unprepared {
            return Next::Wait(Some(retry));
        }
        if let Err(error) = self.clear(pod, true).await {
            tracing::warn!(pod = pod.full_name(), %error, "failed to tear down pod volumes, retrying");
            return Next::Wait(Some(after(RETRY_INTERVAL)));
        }
        if !is_removed && !self.delete_pod_object(pod).await {
            return Next::Wait(Some(after(RETRY_INTERVAL)));
        }
        if let Err(error) = self.remove_sandboxes(pod, &observed).await {
            return self.retry_after_error(pod, &error);
        }
        self.shared.table.remove(pod.uid());
        Next::Gone
    }

    /// Stops the pod within its grace period, which a deletion or an eviction may shorten meanwhile.
    async fn stop_pod(&self, pod: &Pod, observed: &RuntimePodStatus) -> Next {
        let mut desired = self.desired.clone();
        // Even a forced deletion leaves a second for `preStop` hooks.
        let allowed = |it: &Desired| grace(&it.pod).min(it.max_grace.unwrap_or(i64::MAX)).max(1);
        let seconds = allowed(&desired.borrow());
        let shorter = desired.wait_for(|now| allowed(now) < seconds);
        let stopped = tokio::select! {
            Ok(_) = shorter => return Next::Again,
            stopped = self.stop_all(pod, observed, Some(seconds)) => stopped,
        };
        match stopped {
            Ok(()) => Next::Again,
            Err(error) => self.retry_after_error(pod, &error),
        }
    }

    /// Flushes the final status and deletes the Pod object. Returns false if it must be retried.
    async fn delete_pod_object(&mut self, pod: &Pod) -> bool {
        let uid = pod.uid();
        let mut desired = self.desired.clone();
        let gone = desired.wait_for(|desired: &Desired| desired.is_removed);
        tokio::select! {
            // It may be force-deleted meanwhile.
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
        self.shared.qos.remove(&self.shared.config, pod.uid());
    }

    /// Tears down volumes and cgroups. Termination messages are kept until the pod is deleted or evicted.
    async fn clear(&mut self, pod: &Pod, removes_all: bool) -> std::io::Result<()> {
        self.volumes.tear_down(&self.shared, pod).await?;
        let (shared, uid) = (self.shared.clone(), pod.uid().to_owned());
        self.shared
            .cleanups
            .run(move || {
                let directory = pod_dir::path(&shared.config.root_dir, &uid);
                if removes_all {
                    pod_dir::remove(&directory)?;
                } else {
                    pod_dir::remove(&directory.join("volume-subpaths"))?;
                    pod_dir::remove(&directory.join("volumes"))?;
                }
                cgroup::remove(&shared.config, &uid);
                Ok(())
            })
            .await
    }

    /// Removes the sandboxes with their containers, and the logs.
    async fn remove_sandboxes(&self, pod: &Pod, observed: &RuntimePodStatus) -> Result<(), Status> {
        for sandbox in &observed.sandboxes {
            self.shared.cri.remove_sandbox(&sandbox.id).await?;
        }
        let logs = sandbox::log_directory(&self.shared.config.pod_logs_dir, pod);
        let (shared, uid) = (self.shared.clone(), pod.uid().to_owned());
        let removed = self.shared.cleanups.run(move || {
            // Removing the sandbox may have left cgroups behind.
            cgroup::remove(&shared.config, &uid);
            sys::fs::remove_tree(&logs)
        });
        if let Err(error) = removed.await {
            tracing::warn!(pod = pod.full_name(), %error, "failed to remove a pod's logs");
        }
        Ok(())
    }
}
