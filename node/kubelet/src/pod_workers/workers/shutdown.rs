//! Graceful node shutdown: takes the node and its pods out of service, and then stops the pods within a time limit.
//!
//! Unlike Kubernetes' kubelet, this one does not fail the pods: after the reboot, their restart policies apply.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures::future::join_all;
use k8s_openapi::api::core::v1::{Node, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::{Handle, Workers};
use crate::base::pod::PodExt;
use crate::pod_workers::worker::Worker;

/// The priority of `system-cluster-critical`, below that of `system-node-critical`.
const CRITICAL: i32 = 2_000_000_000;
/// How long the API server has to learn of the shutdown. It may be gone already.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Nothing acknowledges that all proxies have dropped an endpoint. In a large cluster, they learn of it once a second.
const DRAIN_TIME: Duration = Duration::from_secs(2);

/// How far the kubelet takes its node down. It starts no pod afterwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Shutdown {
    /// The Node and its pods turn NotReady, and the pods keep running.
    Leave,
    /// Then the pods stop, within this time.
    Stop(Duration),
}

impl Shutdown {
    /// How long it takes at most, if the runtime responds.
    #[must_use]
    pub fn duration(self) -> Duration {
        match self {
            Self::Leave => REPORT_TIMEOUT,
            Self::Stop(limit) => limit.saturating_add(REPORT_TIMEOUT + DRAIN_TIME),
        }
    }
}

impl Workers {
    pub(crate) async fn shut_down(&self, order: Shutdown) {
        self.is_shut_down.store(true, Ordering::Relaxed);
        let handles: Vec<Handle> = self.all.lock().drain().map(|(_, handle)| handle).collect();
        for handle in &handles {
            handle.task.abort();
        }
        let has_served = self.leave(&handles).await;
        if let Shutdown::Stop(limit) = order {
            if has_served {
                tokio::time::sleep(DRAIN_TIME).await;
            }
            self.stop_all(handles, limit).await;
        }
    }

    /// Takes the node and its pods out of their Services. Returns whether any pod was ready.
    async fn leave(&self, handles: &[Handle]) -> bool {
        let shared = &self.shared;
        shared.pressures.shut_down();
        let mut pods = Vec::from_iter(handles.iter().map(|it| it.desired.borrow().pod.clone()));
        pods.retain(|pod| self.mark_unready(pod));
        let reported = async {
            join_all(pods.iter().map(|it| shared.table.flushed(it.uid()))).await;
            while shared.node().is_some_and(|it| is_ready(&it)) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        // Otherwise the servers miss the node's heartbeats.
        let _ = tokio::time::timeout(REPORT_TIMEOUT, reported).await;
        !pods.is_empty()
    }

    /// Critical pods, such as network and storage plugins, stop last; the last third of `limit` is kept for them.
    async fn stop_all(&self, handles: Vec<Handle>, limit: Duration) {
        let started_at = Instant::now();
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

    /// Returns whether the pod was ready.
    fn mark_unready(&self, pod: &Pod) -> bool {
        let Some((known, _)) = self.shared.table.newest(pod.uid()) else {
            return false;
        };
        let mut status = known.status().clone();
        let mut conditions = status.conditions.iter_mut().flatten();
        let Some(ready) = conditions.find(|it| it.type_ == "Ready" && it.status == "True") else {
            return false;
        };
        ready.status = "False".to_owned();
        ready.reason = Some("NodeShutdown".to_owned());
        ready.last_transition_time = Some(Time(jiff::Timestamp::now()));
        self.shared.update_status(pod.uid(), status);
        true
    }
}

fn is_ready(node: &Node) -> bool {
    let mut conditions = node
        .status
        .iter()
        .flat_map(|it| it.conditions.iter().flatten());
    conditions.any(|it| it.type_ == "Ready" && it.status == "True")
}
