//! The NodeVolumeLimits plugin: a node takes no more volumes of a CSI driver than its CSINode allows.
//!
//! Volumes are counted by the pods on the node, so one that is still being detached is not.

use std::collections::HashSet;

use super::{Check, Plugin, Scope, Unschedulable};
use crate::cluster_event::ClusterEvent;
use crate::snapshot::{NodeInfo, Snapshot, Storage};
use crate::view::Pod;

/// Rejects nodes on which the pod's CSI volumes exceed a driver's limit, or that lack a driver which must be there.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeVolumeLimits;

/// A driver, and a volume's handle or, until it is provisioned, the UID of its PVC.
type Volume<'a> = (&'a str, &'a str);

impl Plugin for NodeVolumeLimits {
    fn name(&self) -> &'static str {
        "NodeVolumeLimits"
    }

    fn prepare<'a>(
        &'a self,
        pod: &'a Pod,
        world: &'a Snapshot,
    ) -> Result<Scope<'a>, Unschedulable> {
        let storage = &world.storage;
        let wanted: Vec<Volume<'a>> = volumes(pod, storage).collect();
        if wanted.is_empty() {
            return Ok(Scope::default());
        }
        Ok(Scope::each(WithinLimits { wanted, storage }))
    }

    fn helps(&self, _: &Pod, event: &ClusterEvent<'_>, _: &Snapshot) -> bool {
        match event {
            ClusterEvent::NodeAdded(_) | ClusterEvent::Storage(_) => true,
            ClusterEvent::PodGone(gone) => !gone.claims.is_empty(),
            _ => false,
        }
    }
}

#[derive(Clone)]
struct WithinLimits<'a> {
    wanted: Vec<Volume<'a>>,
    storage: &'a Storage,
}

impl<'a> Check<'a> for WithinLimits<'a> {
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable> {
        let csi = &self.storage.csi;
        let limits = csi.limits.get(&*host.node.name);
        for (name, _) in &self.wanted {
            match limits.and_then(|limits| limits.get(*name)) {
                Some(Some(limit)) if self.exceeds(host, name, *limit) => {
                    return Err(Unschedulable::resolvable("node(s) exceed max volume count"));
                }
                None if csi.driver(name).must_be_installed => {
                    let reason = format!("{name} CSI driver is not installed on the node");
                    return Err(Unschedulable::unresolvable(reason));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(self.clone())
    }
}

impl WithinLimits<'_> {
    /// A pod that adds no volume fits even on a node that is over its limit.
    fn exceeds(&self, host: &NodeInfo, driver: &str, limit: usize) -> bool {
        let present = host.pods.iter().flat_map(|pod| volumes(pod, self.storage));
        let mut all: HashSet<Volume<'_>> = present.filter(|it| it.0 == driver).collect();
        let before = all.len();
        all.extend(self.wanted.iter().copied().filter(|it| it.0 == driver));
        all.len() > limit.max(before)
    }
}

fn volumes<'a>(pod: &'a Pod, storage: &'a Storage) -> impl Iterator<Item = Volume<'a>> {
    pod.claims.iter().filter_map(|used| {
        let claim = storage.claim(pod.namespace(), &used.name)?;
        if storage.volumes.contains_key(&claim.volume) {
            let handle = storage.csi.handles.get(&claim.volume)?;
            return Some((handle.driver.as_str(), handle.id.as_str()));
        }
        let driver = &storage.classes.get(&claim.class)?.provisioner;
        (!driver.is_empty()).then_some((driver.as_str(), claim.uid.as_str()))
    })
}
