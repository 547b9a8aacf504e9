//! The VolumeRestrictions plugin: disks that one pod per node may mount, and `ReadWriteOncePod` PVCs.

use super::{Check, Plugin, Scope, Unschedulable};
use crate::cluster_event::{ClusterEvent, Storage as Change};
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::Pod;

/// Rejects nodes with a conflicting disk, and pods whose `ReadWriteOncePod` PVC is in use.
#[derive(Clone, Copy, Debug)]
pub(super) struct VolumeRestrictions;

impl Plugin for VolumeRestrictions {
    fn name(&self) -> &'static str {
        "VolumeRestrictions"
    }

    fn prepare<'a>(
        &'a self,
        pod: &'a Pod,
        world: &'a Snapshot,
    ) -> Result<Scope<'a>, Unschedulable> {
        let (mut alone, mut users) = (Vec::new(), 0);
        // Ephemeral PVCs cannot be used by other pods.
        for claim in pod.claims.iter().filter(|claim| !claim.is_ephemeral) {
            let name = &claim.name;
            let Some(known) = world.storage.claim(pod.namespace(), name) else {
                let reason = format!("persistentvolumeclaim {name:?} not found");
                return Err(Unschedulable::unresolvable(reason));
            };
            if known.modes.contains("ReadWriteOncePod") {
                alone.push(name.as_str());
                users += i64::from(world.storage.users(pod.namespace(), name));
            }
        }
        if pod.disks.is_empty() && users == 0 {
            return Ok(Scope::default());
        }
        Ok(Scope::each(RestrictionsFilter { pod, alone, users }))
    }

    fn helps(&self, pod: &Pod, event: &ClusterEvent<'_>, _: &Snapshot) -> bool {
        let uses = |name: &str| pod.claims.iter().any(|claim| claim.name == name);
        match event {
            ClusterEvent::NodeAdded(_) => true,
            ClusterEvent::PodGone(gone) => {
                gone.namespace() == pod.namespace()
                    && (conflict(pod, gone) || gone.claims.iter().any(|claim| uses(&claim.name)))
            }
            ClusterEvent::Storage(Change::Claim(claim)) => {
                claim.namespace == pod.namespace() && uses(&claim.name)
            }
            _ => false,
        }
    }
}

fn conflict(pod: &Pod, other: &Pod) -> bool {
    let conflicts = |disk| other.disks.iter().any(|used| used.conflicts(disk));
    pod.disks.iter().any(conflicts)
}

#[derive(Clone)]
struct RestrictionsFilter<'a> {
    pod: &'a Pod,
    /// The pod's `ReadWriteOncePod` PVCs.
    alone: Vec<&'a str>,
    /// How many use them.
    users: i64,
}

impl<'a> Check<'a> for RestrictionsFilter<'a> {
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable> {
        if host.pods.iter().any(|other| conflict(self.pod, other)) {
            return Err(Unschedulable::resolvable("node(s) had no available disk"));
        }
        if self.users > 0 {
            return Err(Unschedulable::resolvable(
                "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod",
            ));
        }
        Ok(())
    }

    fn count(&mut self, other: &Pod, _: &NodeInfo, by: i64) {
        if other.namespace() != self.pod.namespace() {
            return;
        }
        let used = other
            .claims
            .iter()
            .filter(|claim| self.alone.contains(&claim.name.as_str()));
        self.users += by * i64::try_from(used.count()).unwrap_or(0);
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(self.clone())
    }
}
