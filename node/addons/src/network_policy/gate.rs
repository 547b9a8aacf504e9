//! The gate at which new pods wait until the node has all policies that were created before them.
//!
//! A server names a pod only when it has those policies. Where it names none, the pod brings a list of its namespace's
//! policies, which is empty unless the server is an older one or the cluster's first policy is new.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use reconcile::informer::Key;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::kernel::Gap;
use super::model::PodInfo;
use super::source::Policies;

/// How long a pod that the kubelet has announced counts without being in the informer.
const ANNOUNCED_FOR: Duration = Duration::from_secs(300);

/// The policies of a namespace, with the generation that the rules must have reached.
pub(super) type Listed = Vec<(Key, i64)>;

#[derive(Default)]
pub(super) struct Gate {
    /// New pods by UID, whose status may not have their addresses yet.
    announced: HashMap<String, (Instant, Arc<PodInfo>)>,
    pub(super) waiting: Vec<Waiter>,
    /// Whether pods may come without a list.
    pub(super) waives_list: bool,
}

pub(super) struct Waiter {
    listed: Option<Listed>,
    pub(super) pod: Arc<PodInfo>,
    pub(super) done: oneshot::Sender<Result<(), Gap>>,
}

impl Gate {
    /// Adds a pod. The receiver fails if the pod has to come again with a list.
    pub(super) fn enter(
        &mut self,
        pod: Arc<PodInfo>,
        listed: Option<Listed>,
    ) -> oneshot::Receiver<Result<(), Gap>> {
        let is_reused = |old: &PodInfo| old.ips.iter().any(|ip| pod.ips.contains(ip));
        self.announced.retain(|_, (_, old)| !is_reused(old));
        self.announced
            .insert(pod.uid.clone(), (Instant::now(), pod.clone()));
        self.waiting.retain(|it| !it.done.is_closed());
        let (done, covered) = oneshot::channel();
        self.waiting.push(Waiter { listed, pod, done });
        covered
    }

    /// Takes the waiting pods whose policies are all among `policies`, which is `None` if the add-on is disabled.
    pub(super) fn take_due(&mut self, policies: Option<&Policies>) -> Vec<Waiter> {
        self.waives_list = !matches!(policies, Some(Policies::All(_)));
        self.waiting
            .retain(|it| self.waives_list || it.listed.is_some());
        let is_due = |waiter: &mut Waiter| match policies {
            None => true,
            Some(Policies::Assigned(assignments)) => assignments.of(&waiter.pod).is_some(),
            Some(Policies::All(all)) => waiter.listed.iter().flatten().all(|(key, generation)| {
                all.get(key).is_some_and(|it| it.generation >= *generation)
            }),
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
