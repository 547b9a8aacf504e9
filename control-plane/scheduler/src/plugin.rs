//! The scheduling framework's plugin interface and default plugins, with the same names and messages as in Kubernetes.
//!
//! A plugin is called in this order: PreFilter ([`Plugin::prepare`]), Filter ([`Check::fits`]) for each node, and Score
//! ([`Plugin::score`]) for the feasible nodes. For a pod that it has rejected, its queueing hint ([`Plugin::helps`])
//! says whether a cluster event may make the pod schedulable.
//!
//! Source of the rules: Kubernetes, `pkg/scheduler/framework/plugins`.

mod arguments;
mod dynamic_resources;
mod image_locality;
mod inter_pod_affinity;
mod node_affinity;
mod node_name;
mod node_ports;
mod node_resources;
mod node_unschedulable;
mod node_volume_limits;
mod pod_topology_spread;
mod taint_toleration;
#[cfg(test)]
mod tests;
pub(crate) mod volume_binding;
mod volume_restrictions;
mod volume_zone;

use std::borrow::Cow;
use std::fmt::Debug;
use std::sync::Arc;

pub(crate) use arguments::{ArgumentError, configured, warn_of_unread};
pub(crate) use inter_pod_affinity::InterPodAffinity;
pub(crate) use node_resources::Fit;
pub(crate) use pod_topology_spread::PodTopologySpread;

use crate::cluster_event::ClusterEvent;
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::Pod;

/// The maximum node score.
pub(crate) const MAX_SCORE: i64 = 100;

/// Why a plugin rejects a node, or all nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unschedulable {
    /// The same reason strings as in Kubernetes; several if, for example, several resources are insufficient.
    pub reasons: Vec<Cow<'static, str>>,
    /// Whether preemption cannot help (`UnschedulableAndUnresolvable`).
    pub is_final: bool,
}

impl Unschedulable {
    /// A rejection that preemption cannot resolve.
    pub(crate) fn unresolvable(reason: impl Into<Cow<'static, str>>) -> Self {
        Self {
            reasons: vec![reason.into()],
            is_final: true,
        }
    }

    /// A rejection that preemption may resolve.
    pub(crate) fn resolvable(reason: impl Into<Cow<'static, str>>) -> Self {
        Self {
            reasons: vec![reason.into()],
            is_final: false,
        }
    }
}

/// The result of a plugin's PreFilter for one pod.
#[derive(Default)]
pub struct Scope<'a> {
    /// The filter to run on each node; without one, all nodes pass.
    pub check: Option<Box<dyn Check<'a> + 'a>>,
    /// The names of the only nodes that can be feasible.
    pub among: Option<Vec<&'a str>>,
}

impl<'a> Scope<'a> {
    /// Runs `check` on every node.
    fn each(check: impl Check<'a> + 'a) -> Self {
        Self {
            check: Some(Box::new(check)),
            among: None,
        }
    }
}

/// A plugin's Filter, prepared for one pod.
pub trait Check<'a> {
    /// Checks whether the pod fits on the node.
    ///
    /// # Errors
    ///
    /// The reasons why it does not.
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable>;

    /// Simulates adding another pod to a node (`by` 1) or removing it (-1). Only filters with state beyond the node
    /// itself need this.
    fn count(&mut self, _other: &Pod, _host: &NodeInfo, _by: i64) {}

    /// Clones the filter, for an independent simulation.
    fn copy(&self) -> Box<dyn Check<'a> + 'a>;
}

/// A scheduling plugin.
pub trait Plugin: Debug + Send + Sync {
    /// The plugin's name in configuration files.
    fn name(&self) -> &'static str;

    /// PreFilter: prepares the filter for this pod.
    ///
    /// # Errors
    ///
    /// If no node can be feasible.
    fn prepare<'a>(
        &'a self,
        _pod: &'a Pod,
        _world: &'a Snapshot,
    ) -> Result<Scope<'a>, Unschedulable> {
        Ok(Scope::default())
    }

    /// Score: one score from 0 to [`MAX_SCORE`] for each node, in order; `None` if all are equal.
    fn score(&self, _pod: &Pod, _world: &Snapshot, _hosts: &[&NodeInfo]) -> Option<Vec<i64>> {
        None
    }

    /// Queueing hint: whether the event may make a pod schedulable that this plugin rejected.
    fn helps(&self, _pod: &Pod, _event: &ClusterEvent<'_>, _world: &Snapshot) -> bool {
        false
    }
}

/// A plugin as configured in a profile.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The plugin instance, with its arguments.
    pub plugin: Arc<dyn Plugin>,
    /// Whether its filter is enabled.
    pub filters: bool,
    /// The weight of its score; 0 disables scoring.
    pub weight: i64,
}

/// The default plugins in execution order, with their default weights.
#[must_use]
pub fn all() -> Vec<Entry> {
    let entry = |plugin: Arc<dyn Plugin>, weight| Entry {
        plugin,
        filters: true,
        weight,
    };
    vec![
        entry(Arc::new(node_name::NodeName), 0),
        entry(Arc::new(node_unschedulable::NodeUnschedulable), 0),
        entry(Arc::new(taint_toleration::TaintToleration), 3),
        entry(Arc::new(node_affinity::NodeAffinity::default()), 2),
        entry(Arc::new(node_ports::NodePorts), 0),
        entry(Arc::new(Fit::default()), 1),
        entry(Arc::new(volume_restrictions::VolumeRestrictions), 0),
        entry(Arc::new(node_volume_limits::NodeVolumeLimits), 0),
        entry(Arc::new(volume_binding::VolumeBinding), 1),
        entry(Arc::new(volume_zone::VolumeZone), 0),
        entry(Arc::new(PodTopologySpread::default()), 2),
        entry(Arc::new(InterPodAffinity::default()), 2),
        entry(Arc::new(dynamic_resources::DynamicResources), 2),
        entry(Arc::new(node_resources::Balanced::default()), 1),
        entry(Arc::new(image_locality::ImageLocality), 1),
    ]
}

/// Scales scores so that the largest is [`MAX_SCORE`]; inverts them if `reverse`.
fn normalize(mut scores: Vec<i64>, reverse: bool) -> Vec<i64> {
    let largest = scores.iter().copied().max().unwrap_or(0).max(0);
    for score in &mut scores {
        let normalized = match largest {
            0 => 0,
            _ => MAX_SCORE * *score / largest,
        };
        *score = if reverse {
            MAX_SCORE - normalized
        } else {
            normalized
        };
    }
    scores
}
