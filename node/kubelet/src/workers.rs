//! The set of pod workers: starts one for each new pod, passes updates to it, and removes it with the pod.

use std::collections::HashMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Pod;
use parking_lot::Mutex;
use reconcile::events::EventType;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;

use crate::admit::admit;
use crate::evict;
use crate::pod::PodExt;
use crate::pods::Pods as _;
use crate::shared::Shared;
use crate::status;
use crate::worker::{Desired, Worker};
use crate::worker_state::Failure;

/// The workers of all pods on this node.
pub(crate) struct Workers {
    shared: Arc<Shared>,
    /// By the ids of pods. They stay until the server has removed the pod, though the worker may be done
    /// before.
    all: Mutex<HashMap<String, Handle>>,
}

#[derive(Debug)]
struct Handle {
    desired: watch::Sender<Desired>,
    wake: Arc<Notify>,
    task: AbortHandle,
}

impl Drop for Workers {
    /// Containers go on without their kubelet.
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
        }
    }

    /// The pod is there, or is other than before.
    pub(crate) fn apply(&self, pod: &Arc<Pod>) {
        let desired = Desired {
            pod: pod.clone(),
            is_gone: false,
            ended: None,
        };
        let mut all = self.all.lock();
        if let Some(handle) = all.get(pod.uid()) {
            if !handle.task.is_finished() {
                self.shared.table.put(pod);
                handle.desired.send_if_modified(|known| {
                    let is_other = differs(&known.pod, pod);
                    // Whoever is ended stays so, whatever the server says.
                    let ended = known.ended.take();
                    *known = Desired { ended, ..desired };
                    is_other
                });
                return;
            }
            // It has cleaned up, and the server keeps the pod for somebody else.
            if pod.is_deleting() {
                return;
            }
        }
        let rejected = self.check(pod, &all).map(|why| {
            let events = &self.shared.events;
            events.pod(
                pod,
                None,
                EventType::Warning,
                &why.reason,
                why.message.clone(),
            );
            Failure {
                message: format!("Pod was rejected: {}", why.message),
                ..why
            }
        });
        self.shared.table.put(pod);
        if let Some(why) = &rejected {
            let status = status::rejected(pod, why, jiff::Timestamp::now());
            self.shared.update_status(pod.uid(), status);
        }
        let (desired, receiver) = watch::channel(desired);
        let wake = Arc::new(Notify::new());
        self.shared.devices.adopt(pod.uid(), &wake);
        evict::enforce_storage_limits(&self.shared, pod, &desired);
        let worker = Worker::new(self.shared.clone(), receiver, wake.clone(), rejected);
        let task = tokio::spawn(worker.run()).abort_handle();
        let handle = Handle {
            desired,
            wake,
            task,
        };
        all.insert(pod.uid().to_owned(), handle);
    }

    /// The server has removed the pod.
    pub(crate) fn remove(&self, pod: &Arc<Pod>) {
        self.shared.devices.expect_release(pod.uid());
        if let Some(handle) = self.all.lock().remove(pod.uid()) {
            // The worker ends by itself when it has cleaned up.
            handle.desired.send_replace(Desired {
                pod: pod.clone(),
                is_gone: true,
                ended: None,
            });
        }
    }

    /// Evicts a pod.
    pub(crate) fn end(&self, uid: &str, why: Failure) {
        if let Some(handle) = self.all.lock().get(uid) {
            handle
                .desired
                .send_modify(|desired| desired.ended = Some(why));
        }
    }

    /// Something has happened to the containers of a pod.
    pub(crate) fn wake(&self, uid: &str) {
        if let Some(handle) = self.all.lock().get(uid) {
            handle.wake.notify_one();
        }
    }

    /// Whether there are any.
    #[must_use]
    pub(crate) fn is_empty(&self) -> bool {
        self.all.lock().is_empty()
    }

    /// Why a new pod cannot run here, beside all these.
    fn check(&self, pod: &Pod, all: &HashMap<String, Handle>) -> Option<Failure> {
        // Whoever was let in before stays in.
        if pod.is_deleting() || pod.status().start_time.is_some() {
            return None;
        }
        let others = self.shared.table.all();
        // One that the server has removed takes no room any more, though its worker may not be done.
        let active = others.iter().filter(|other| {
            !other.is_terminal() && other.uid() != pod.uid() && all.contains_key(other.uid())
        });
        let node = self.shared.node();
        let node = node.map(|node| self.shared.devices.without_devices(node));
        let active: Vec<&Pod> = active.map(AsRef::as_ref).collect();
        let allocatable = &self.shared.machine.allocatable;
        admit(pod, &active, node.as_deref(), allocatable).err()
    }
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
