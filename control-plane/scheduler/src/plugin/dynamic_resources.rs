//! The DynamicResources plugin (DRA). Device allocation is not implemented, so pods with ResourceClaims stay Pending
//! instead of starting without their devices.

use super::{Plugin, Scope, Unschedulable};
use crate::cluster_event::ClusterEvent;
use crate::snapshot::Snapshot;
use crate::view::Pod;

/// Rejects pods that have ResourceClaims.
#[derive(Clone, Copy, Debug)]
pub(super) struct DynamicResources;

impl Plugin for DynamicResources {
    fn name(&self) -> &'static str {
        "DynamicResources"
    }

    fn prepare<'a>(&'a self, pod: &'a Pod, _: &'a Snapshot) -> Result<Scope<'a>, Unschedulable> {
        if pod.wants_devices {
            let reason = "resource claims cannot be allocated by this scheduler";
            return Err(Unschedulable::unresolvable(reason));
        }
        Ok(Scope::default())
    }

    fn helps(&self, _: &Pod, _: &ClusterEvent<'_>, _: &Snapshot) -> bool {
        false
    }
}
