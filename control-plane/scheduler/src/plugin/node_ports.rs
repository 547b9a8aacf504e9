//! The NodePorts plugin: filters out nodes on which one of the pod's `hostPort`s is in use.

use super::{Check, Plugin, Scope, Unschedulable};
use crate::cluster_event::ClusterEvent;
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::Pod;
use crate::view::pod::Port;

/// Rejects nodes with a conflicting host port.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodePorts;

impl Plugin for NodePorts {
    fn name(&self) -> &'static str {
        "NodePorts"
    }

    fn prepare<'a>(&'a self, pod: &'a Pod, _: &'a Snapshot) -> Result<Scope<'a>, Unschedulable> {
        if pod.ports.is_empty() {
            return Ok(Scope::default());
        }
        Ok(Scope::each(PortsFilter(&pod.ports)))
    }

    fn helps(&self, pod: &Pod, event: &ClusterEvent<'_>, _: &Snapshot) -> bool {
        match event {
            ClusterEvent::NodeAdded(_) => true,
            ClusterEvent::PodGone(gone) => overlap(&pod.ports, &gone.ports),
            _ => false,
        }
    }
}

fn overlap(wanted: &[Port], taken: &[Port]) -> bool {
    wanted
        .iter()
        .any(|port| taken.iter().any(|other| port.conflicts(other)))
}

#[derive(Clone, Copy)]
struct PortsFilter<'a>(&'a [Port]);

impl<'a> Check<'a> for PortsFilter<'a> {
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable> {
        if overlap(self.0, &host.ports) {
            let reason = "node(s) didn't have free ports for the requested pod ports";
            return Err(Unschedulable::resolvable(reason));
        }
        Ok(())
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(*self)
    }
}
