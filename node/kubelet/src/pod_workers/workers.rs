//! The set of pod workers: starts one for each new pod, passes updates to it, and removes it with the pod.

pub(crate) mod shutdown;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use k8s_openapi::api::core::v1::{Node, Pod};
use kube::Api;
use parking_lot::Mutex;
use reconcile::events::EventType;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;

use crate::base::pod::{PodExt, is_static};
use crate::base::pods::Pods as _;
use crate::base::worker_state::Failure;
use crate::pod_workers::storage_limits;
use crate::pod_workers::worker::{Desired, Worker};
use crate::rules::admit::admit;
use crate::rules::resize;
use crate::rules::status;
use crate::state::shared::Shared;

/// The workers of all pods on this node.
pub(crate) struct Workers {
    shared: Arc<Shared>,
    /// By pod UID. An entry is kept until the API server has removed the pod, even if its worker has exited.
    all: Mutex<HashMap<String, Handle>>,
    /// Whether the machine is shutting down.
    is_shut_down: AtomicBool,
    /// By UID, the new pods that do not match the cached Node. Locked after `all`.
    doubted: Mutex<HashMap<String, Arc<Pod>>>,
    has_doubts: Notify,
}

#[derive(Debug)]
struct Handle {
    desired: watch::Sender<Desired>,
    wake: Arc<Notify>,
    task: AbortHandle,
    /// The API server's pod, while its resize is not allocated.
    resizing: Option<Arc<Pod>>,
}

impl Drop for Workers {
    /// Stops the workers. Containers keep running.
    fn drop(&mut self) {
        self.all
            .lock()
            .values()
            .for_each(|handle| handle.task.abort());
    }
}

impl Workers {
    /// Creates an empty set of workers.
    #[must_use]
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self {
            shared,
            all: Mutex::default(),
            is_shut_down: AtomicBool::new(false),
            doubted: Mutex::default(),
            has_doubts: Notify::new(),
        }
    }

    /// Handles an added or updated pod.
    pub(crate) fn apply(&self, pod: &Arc<Pod>) {
        if self.is_shut_down.load(Ordering::Relaxed) {
            return;
        }
        let mut all = self.all.lock();
        if let Some(handle) = all.get(pod.uid()) {
            if !handle.task.is_finished() {
                self.update(pod, &mut all);
                self.retry_resizes(&mut all);
                return;
            }
            // The worker has cleaned up, and a finalizer keeps the pod on the API server.
            if pod.is_deleting() {
                return;
            }
        }
        let node = self.shared.node();
        // Right after a start, a pod can arrive before the Node. A static pod does not wait for the API server.
        let is_early = node.is_none() && pod.status().start_time.is_none() && !is_static(pod);
        let selects = pod.spec().node_selector.is_some() || pod.spec().affinity.is_some();
        let failure = self.check(pod, node, &all);
        let is_misplaced = |it: &Failure| it.reason == "NodeAffinity";
        if failure.as_ref().map_or(is_early && selects, is_misplaced) {
            self.doubted
                .lock()
                .insert(pod.uid().to_owned(), pod.clone());
            self.has_doubts.notify_one();
        } else {
            self.doubted.lock().remove(pod.uid());
            self.start(pod, failure, &mut all);
        }
    }

    /// Admits or rejects the doubted pods by the API server's Node. The scheduler may have seen a new label before the
    /// cache has, and a rejection is final.
    pub(crate) async fn settle_doubts(&self) {
        let nodes: Api<Node> = Api::all(self.shared.client.clone());
        loop {
            self.has_doubts.notified().await;
            let uids: Vec<String> = self.doubted.lock().keys().cloned().collect();
            let read = nodes.get(&self.shared.config.node_name).await;
            let node = read.ok().map(Arc::new).or_else(|| self.shared.node());
            let mut all = self.all.lock();
            for uid in uids {
                let pod = self.doubted.lock().remove(&uid);
                if let Some(pod) = pod.filter(|_| !self.is_shut_down.load(Ordering::Relaxed)) {
                    self.start(&pod, self.check(&pod, node.clone(), &all), &mut all);
                }
            }
        }
    }

    /// Starts the worker of a new pod, which admission may have refused.
    fn start(&self, pod: &Arc<Pod>, failure: Option<Failure>, all: &mut HashMap<String, Handle>) {
        let rejected = failure.map(|failure| {
            let events = &self.shared.events;
            events.pod(
                pod,
                None,
                EventType::Warning,
                &failure.reason,
                failure.message.clone(),
            );
            Failure {
                message: format!("Pod was rejected: {}", failure.message),
                ..failure
            }
        });
        let (allocated, pending_resize) = match pod.status().start_time {
            Some(_) => defer_resize(pod),
            None => (pod.clone(), None),
        };
        let resizing = pending_resize.is_some().then(|| pod.clone());
        self.shared.table.put(&allocated);
        if let Some(failure) = &rejected {
            let status = status::rejected(pod, failure, jiff::Timestamp::now());
            self.shared.update_status(pod.uid(), status);
        }
        let (desired, receiver) = watch::channel(Desired {
            pod: allocated,
            is_removed: false,
            ended: None,
            max_grace: None,
            pending_resize,
        });
        let wake = Arc::new(Notify::new());
        self.shared.devices.adopt(pod.uid(), &wake);
        storage_limits::enforce(&self.shared, pod, &desired);
        let worker = Worker::new(self.shared.clone(), receiver, wake.clone(), rejected);
        let task = tokio::spawn(worker.run()).abort_handle();
        let handle = Handle {
            desired,
            wake,
            task,
            resizing,
        };
        all.insert(pod.uid().to_owned(), handle);
    }

    /// Handles a pod's removal from the API server.
    pub(crate) fn remove(&self, pod: &Arc<Pod>) {
        self.shared.devices.expect_release(pod.uid());
        let mut all = self.all.lock();
        self.doubted.lock().remove(pod.uid());
        if let Some(handle) = all.remove(pod.uid()) {
            // The worker exits after cleaning up.
            handle.desired.send_modify(|it| {
                (it.pod, it.is_removed, it.pending_resize) = (pod.clone(), true, None);
            });
        }
        self.retry_resizes(&mut all);
    }

    /// All pods of the API server have been applied.
    pub(crate) fn synced(&self) {
        self.shared.table.synced().cancel();
        self.retry_resizes(&mut self.all.lock());
    }

    /// Evicts a pod, which gets at most `grace` seconds to stop.
    pub(crate) fn evict(&self, uid: &str, failure: Failure, grace: i64) {
        if let Some(handle) = self.all.lock().get(uid) {
            handle
                .desired
                .send_modify(|it| (it.ended, it.max_grace) = (Some(failure), Some(grace)));
        }
    }

    /// Triggers a sync after a container event.
    pub(crate) fn wake(&self, uid: &str) {
        if let Some(handle) = self.all.lock().get(uid) {
            handle.wake.notify_one();
        }
    }

    /// Whether there are no workers.
    #[must_use]
    pub(crate) fn is_empty(&self) -> bool {
        self.all.lock().is_empty()
    }

    /// Passes a new version of a pod to its worker.
    fn update(&self, pod: &Arc<Pod>, all: &mut HashMap<String, Handle>) {
        let Some(known) = all.get(pod.uid()).map(|it| it.desired.borrow().clone()) else {
            return;
        };
        let (allocated, pending) = self.allocate(pod, &known.pod, all);
        let reason = |it: &Option<Failure>| it.as_ref().map(|it| it.reason.clone());
        if let Some(failure) = &pending
            && (reason(&pending), pod.generation())
                != (reason(&known.pending_resize), known.pod.generation())
        {
            let (events, reason) = (&self.shared.events, format!("Resize{}", failure.reason));
            events.pod(
                pod,
                None,
                EventType::Warning,
                &reason,
                failure.message.clone(),
            );
        }
        self.shared.table.put(&allocated);
        if self.shared.table.is_outdated(pod.uid()) {
            self.shared.reports.add(pod.uid().to_owned());
        }
        let Some(handle) = all.get_mut(pod.uid()) else {
            return;
        };
        handle.resizing = pending.is_some().then(|| pod.clone());
        handle.desired.send_if_modified(|known| {
            let is_other = differs(&known.pod, &allocated)
                || known.pod.generation() != pod.generation()
                || known.pending_resize != pending;
            (known.pod, known.pending_resize) = (allocated, pending);
            is_other
        });
    }

    /// The pod with the resources that it may have, and why those are not the ones in its spec.
    fn allocate(
        &self,
        wanted: &Arc<Pod>,
        allocated: &Pod,
        all: &HashMap<String, Handle>,
    ) -> (Arc<Pod>, Option<Failure>) {
        if !resize::is_requested(wanted, allocated) {
            return (wanted.clone(), None);
        }
        let others = self.others(wanted, all);
        let others: Vec<&Pod> = others.iter().map(AsRef::as_ref).collect();
        match resize::admit(wanted, allocated, &others, &self.shared.machine.allocatable) {
            Ok(()) => (wanted.clone(), None),
            Err(failure) => (
                Arc::new(resize::without_resize(wanted, allocated)),
                Some(failure),
            ),
        }
    }

    /// Allocates the pending resizes that fit now.
    fn retry_resizes(&self, all: &mut HashMap<String, Handle>) {
        let pending = all.values().filter_map(|handle| handle.resizing.clone());
        let mut pending: Vec<Arc<Pod>> = pending.filter(|pod| !pod.is_deleting()).collect();
        pending.sort_by_key(|pod| resize::retry_order(pod));
        for pod in pending {
            self.update(&pod, all);
        }
    }

    /// The other pods that hold resources on the node.
    fn others(&self, pod: &Pod, all: &HashMap<String, Handle>) -> Vec<Arc<Pod>> {
        let mut others = self.shared.table.all();
        // A pod that the API server has removed no longer counts, even if its worker still runs.
        others.retain(|other| {
            !other.is_terminal() && other.uid() != pod.uid() && all.contains_key(other.uid())
        });
        others
    }

    /// Runs admission for a new pod, and returns the reason to reject it.
    fn check(
        &self,
        pod: &Pod,
        node: Option<Arc<Node>>,
        all: &HashMap<String, Handle>,
    ) -> Option<Failure> {
        // A pod that was admitted before stays admitted.
        if pod.is_deleting() || pod.is_terminal() || pod.status().start_time.is_some() {
            return None;
        }
        let others = self.others(pod, all);
        let node = node.map(|node| self.shared.devices.without_devices(node));
        let active: Vec<&Pod> = others.iter().map(AsRef::as_ref).collect();
        let allocatable = &self.shared.machine.allocatable;
        let (conditions, sysctls) = (
            self.shared.pressures.conditions(),
            &self.shared.config.tuning.sysctls,
        );
        admit(
            pod,
            &active,
            node.as_deref(),
            allocatable,
            &conditions,
            sysctls,
        )
        .err()
    }
}

/// Holds back a resize that an earlier kubelet has left pending or missed, until the node's other pods are known.
fn defer_resize(pod: &Arc<Pod>) -> (Arc<Pod>, Option<Failure>) {
    let reported = resize::as_reported(pod);
    if !resize::is_requested(pod, &reported) {
        return (pod.clone(), None);
    }
    let failure = Failure::new("Deferred", "The kubelet has restarted");
    (Arc::new(reported), Some(failure))
}

/// Whether an update needs a sync. The worker's own status updates do not.
fn differs(known: &Pod, now: &Pod) -> bool {
    let metadata = |pod: &Pod| {
        let metadata = &pod.metadata;
        (
            metadata.labels.clone(),
            metadata.annotations.clone(),
            metadata.deletion_timestamp.clone(),
            metadata.deletion_grace_period_seconds,
        )
    };
    let others = |pod: &Pod| {
        let mut conditions = pod.status().conditions.clone().unwrap_or_default();
        conditions.retain(|condition| !status::OWN.contains(&condition.type_.as_str()));
        conditions
    };
    known.spec != now.spec
        || metadata(known) != metadata(now)
        || others(known) != others(now)
        || (now.is_terminal() && !known.is_terminal())
}
