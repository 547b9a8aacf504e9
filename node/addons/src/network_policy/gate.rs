//! The gate at which new pods wait until the node has all policies that were created before them.
//!
//! A server names a pod only when it has those policies. An idle server names none, and its word that there is no policy
//! may be out of date. The pod then lists its namespace's policies, and waits for its name if there are any.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use super::kernel::Gap;
use super::model::PodInfo;
use super::received::Received;

/// How long a pod that the kubelet has announced counts without being in the informer.
const ANNOUNCED_FOR: Duration = Duration::from_secs(300);

#[derive(Default)]
pub(super) struct Gate {
    /// New pods by UID, whose status may not have their addresses yet.
    announced: HashMap<String, (Instant, Arc<PodInfo>)>,
    pub(super) waiting: Vec<Waiter>,
    /// Whether pods may come without a list.
    pub(super) waives_list: bool,
}

pub(super) struct Waiter {
    /// Whether its namespace has policies; `None` without a list.
    has_policies: Option<bool>,
    pub(super) pod: Arc<PodInfo>,
    pub(super) done: oneshot::Sender<Result<(), Gap>>,
}

impl Gate {
    /// Adds a pod. The receiver fails if the pod has to come again with a list.
    pub(super) fn enter(
        &mut self,
        pod: Arc<PodInfo>,
        has_policies: Option<bool>,
    ) -> oneshot::Receiver<Result<(), Gap>> {
        let is_reused = |old: &PodInfo| old.ips.iter().any(|ip| pod.ips.contains(ip));
        self.announced.retain(|_, (_, old)| !is_reused(old));
        self.announced
            .insert(pod.uid.clone(), (Instant::now(), pod.clone()));
        self.waiting.retain(|it| !it.done.is_closed());
        let (done, covered) = oneshot::channel();
        self.waiting.push(Waiter {
            has_policies,
            pod,
            done,
        });
        covered
    }

    /// Takes the waiting pods whose policies are all in `received`, which is `None` if the add-on is disabled.
    pub(super) fn take_due(&mut self, received: Option<&Received>) -> Vec<Waiter> {
        self.waives_list = received.is_none_or(|it| !it.is_idle);
        self.waiting
            .retain(|it| self.waives_list || it.has_policies.is_some());
        let is_due = |waiter: &mut Waiter| match received {
            None => true,
            Some(received) if received.is_idle => waiter.has_policies == Some(false),
            Some(received) => received.assignments.of(&waiter.pod).is_some(),
        };
        self.waiting.extract_if(.., is_due).collect()
    }

    /// Forgets the announced pods that are listed or expired, and returns the others.
    pub(super) fn prune(&mut self, is_listed: impl Fn(&PodInfo) -> bool) -> Vec<Arc<PodInfo>> {
        self.announced
            .retain(|_, (since, pod)| since.elapsed() < ANNOUNCED_FOR && !is_listed(pod));
        self.announced
            .values()
            .map(|(_, pod)| pod.clone())
            .collect()
    }
}
