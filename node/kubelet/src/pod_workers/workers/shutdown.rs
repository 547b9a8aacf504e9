//! Graceful node shutdown: stops all pods within a time limit.
//!
//! Unlike Kubernetes' kubelet, this one does not fail the pods: after the reboot, their restart policies apply.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::{Handle, Workers};
use crate::pod::PodExt;
use crate::pod_workers::worker::Worker;

/// The priority of `system-cluster-critical`, below that of `system-node-critical`.
const CRITICAL: i32 = 2_000_000_000;

impl Workers {
    /// Stops all pods, and starts none afterwards. Critical pods, such as network and storage plugins, stop last; the
    /// last third of `limit` is kept for them.
    pub(crate) async fn shut_down(&self, limit: Duration) {
        let started_at = Instant::now();
        self.is_shut_down.store(true, Ordering::Relaxed);
        let handles: Vec<Handle> = self.all.lock().drain().map(|(_, handle)| handle).collect();
        for handle in &handles {
            handle.task.abort();
        }
        let is_critical =
            |handle: &Handle| handle.desired.borrow().pod.spec().priority >= Some(CRITICAL);
        let (critical, others): (Vec<Handle>, Vec<Handle>) =
            handles.into_iter().partition(is_critical);
        let reserved = if critical.is_empty() {
            Duration::ZERO
        } else {
            limit / 3
        };
        join_all(
            others
                .iter()
                .map(|handle| self.stop(handle, limit - reserved)),
        )
        .await;
        let left = limit.saturating_sub(started_at.elapsed()).max(reserved);
        join_all(critical.iter().map(|handle| self.stop(handle, left))).await;
    }

    async fn stop(&self, handle: &Handle, limit: Duration) {
        let pod: Arc<Pod> = handle.desired.borrow().pod.clone();
        self.mark_unready(&pod);
        let worker = Worker::new(
            self.shared.clone(),
            handle.desired.subscribe(),
            handle.wake.clone(),
            None,
        );
        if let Err(error) = worker.stop_within(&pod, limit).await {
            tracing::warn!(pod = pod.full_name(), %error, "failed to stop pod for the shutdown");
        }
    }

    /// Takes the pod out of its Services' endpoints.
    fn mark_unready(&self, pod: &Pod) {
        let Some((known, _)) = self.shared.table.newest(pod.uid()) else {
            return;
        };
        let mut status = known.status().clone();
        let mut conditions = status.conditions.iter_mut().flatten();
        let Some(ready) = conditions.find(|it| it.type_ == "Ready" && it.status == "True") else {
            return;
        };
        ready.status = "False".to_owned();
        ready.reason = Some("NodeShutdown".to_owned());
        ready.last_transition_time = Some(Time(jiff::Timestamp::now()));
        self.shared.update_status(pod.uid(), status);
    }
}
