//! The DynamicResources plugin (DRA): a node must have devices for all of the pod's ResourceClaims, and scores higher if
//! it satisfies earlier subrequests. `state::devices` and `act::claims` have the plugin's other extension points.

use super::{Check, Plugin, Scope, Unschedulable, normalize};
use crate::cluster_event::ClusterEvent;
use crate::dra::{self, Demand, Devices};
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::Pod;

/// Allocates devices.
#[derive(Clone, Copy, Debug)]
pub(super) struct DynamicResources;

impl Plugin for DynamicResources {
    fn name(&self) -> &'static str {
        dra::PLUGIN
    }

    fn prepare<'a>(
        &'a self,
        pod: &'a Pod,
        world: &'a Snapshot,
    ) -> Result<Scope<'a>, Unschedulable> {
        let devices = &world.devices;
        let Some(demand) = devices.demands.get(&pod.uid) else {
            return match pod.wants_devices {
                true => Err(Unschedulable::unresolvable(
                    "the pod's resource claims are unknown",
                )),
                false => Ok(Scope::default()),
            };
        };
        let mut attempt = devices.attempt.lock();
        attempt.prepare(devices, pod, demand).map_err(rejection)?;
        Ok(match attempt.has_claims() {
            true => Scope::each(DevicesFilter {
                devices,
                pod,
                demand,
            }),
            false => Scope::default(),
        })
    }

    fn score(&self, pod: &Pod, world: &Snapshot, hosts: &[&NodeInfo]) -> Option<Vec<i64>> {
        let attempt = pod.wants_devices.then(|| world.devices.attempt.lock())?;
        let scores = hosts.iter().map(|host| {
            attempt
                .reservation(&host.node.name)
                .map_or(0, |it| it.score())
        });
        Some(normalize(scores.collect(), false))
    }

    fn helps(&self, _: &Pod, event: &ClusterEvent<'_>, _: &Snapshot) -> bool {
        match event {
            ClusterEvent::NodeAdded(_) => true,
            ClusterEvent::NodeChanged(old, new) => {
                old.labels != new.labels || old.allocatable != new.allocatable
            }
            _ => false,
        }
    }
}

#[derive(Clone, Copy)]
struct DevicesFilter<'a> {
    devices: &'a Devices,
    pod: &'a Pod,
    demand: &'a Demand,
}

impl<'a> Check<'a> for DevicesFilter<'a> {
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable> {
        let mut attempt = self.devices.attempt.lock();
        attempt
            .filter(self.devices, self.pod, self.demand, &host.node)
            .map_err(rejection)
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(*self)
    }
}

/// Pods are not preempted for their devices.
fn rejection(cause: impl ToString) -> Unschedulable {
    Unschedulable::unresolvable(cause.to_string())
}
