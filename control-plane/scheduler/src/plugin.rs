//! The scheduling framework's plugin interface and default plugins, with the same names and messages as in Kubernetes.
//!
//! A plugin is called in this order: PreFilter ([`Plugin::prepare`]), Filter ([`Check::fits`]) for each node, and Score
//! ([`Plugin::score`]) for the feasible nodes. For a pod that it has rejected, its queueing hint ([`Plugin::helps`])
//! says whether a cluster event may make the pod schedulable.

mod arguments;
mod dynamic_resources;
mod image_locality;
mod inter_pod_affinity;
mod node_affinity;
mod node_name;
mod node_ports;
mod node_resources;
mod node_unschedulable;
mod pod_topology_spread;
mod taint_toleration;
#[cfg(test)]
mod tests;
pub mod volume_binding;
mod volume_restrictions;
mod volume_zone;

use std::borrow::Cow;
use std::fmt::Debug;
use std::sync::Arc;

pub use arguments::configured;
pub(crate) use arguments::warn_of_unread;
pub use inter_pod_affinity::InterPodAffinity;
pub use node_resources::{Fit, Ranked, Strategy};
pub use pod_topology_spread::PodTopologySpread;

use crate::news::News;
use crate::snapshot::{Host, Snapshot};
use crate::view::Pod;

/// The best that a node can be.
pub const BEST: i64 = 100;

/// Why a node, or all of them, will not do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// In upstream's words; several if several things are missing.
    pub reasons: Vec<Cow<'static, str>>,
    /// Whether it stays so even if other pods go.
    pub is_final: bool,
}

impl Refusal {
    /// It stays so even if other pods go.
    pub fn lasting(reason: impl Into<Cow<'static, str>>) -> Self {
        Self {
            reasons: vec![reason.into()],
            is_final: true,
        }
    }

    /// Other pods are in the way.
    pub fn passing(reason: impl Into<Cow<'static, str>>) -> Self {
        Self {
            reasons: vec![reason.into()],
            is_final: false,
        }
    }
}

/// What a plugin has to look at for one pod.
#[derive(Default)]
pub struct Scope<'a> {
    /// Asked of each node; without it all pass.
    pub check: Option<Box<dyn Check<'a> + 'a>>,
    /// The only nodes that can do, by name.
    pub among: Option<Vec<&'a str>>,
}

impl<'a> Scope<'a> {
    /// Each node is asked.
    fn each(check: impl Check<'a> + 'a) -> Self {
        Self {
            check: Some(Box::new(check)),
            among: None,
        }
    }
}

/// What is asked of each node for one pod.
pub trait Check<'a> {
    /// Whether the pod can go there.
    ///
    /// # Errors
    ///
    /// Why not.
    fn fits(&self, host: &Host) -> Result<(), Refusal>;

    /// Thinks of another pod as being on a node (`by` 1) or not being there (-1). Only rules that look
    /// beyond the node itself need to know.
    fn count(&mut self, _other: &Pod, _host: &Host, _by: i64) {}

    /// The same once more, for thinking of something else.
    fn copy(&self) -> Box<dyn Check<'a> + 'a>;
}

/// A rule.
pub trait Plugin: Debug + Send + Sync {
    /// Its name in configuration files.
    fn name(&self) -> &'static str;

    /// What has to be looked at for this pod.
    ///
    /// # Errors
    ///
    /// If no node will do.
    fn prepare<'a>(&'a self, _pod: &'a Pod, _world: &'a Snapshot) -> Result<Scope<'a>, Refusal> {
        Ok(Scope::default())
    }

    /// How good nodes are for this pod, from 0 to [`BEST`], in their order; nothing if all are equal.
    fn score(&self, _pod: &Pod, _world: &Snapshot, _hosts: &[&Host]) -> Option<Vec<i64>> {
        None
    }

    /// Whether something that has happened may make the pod fit that this plugin has refused.
    fn helps(&self, _pod: &Pod, _news: &News<'_>, _world: &Snapshot) -> bool {
        false
    }
}

/// A plugin and its part in decisions.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The plugin.
    pub plugin: Arc<dyn Plugin>,
    /// Whether it may refuse nodes.
    pub filters: bool,
    /// How much its opinion of nodes counts; 0 for not at all.
    pub weight: i64,
}

/// All plugins in the order in which they are asked, with their weights.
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
        entry(Arc::new(volume_binding::VolumeBinding), 1),
        entry(Arc::new(volume_zone::VolumeZone), 0),
        entry(Arc::new(PodTopologySpread::default()), 2),
        entry(Arc::new(InterPodAffinity::default()), 2),
        entry(Arc::new(dynamic_resources::DynamicResources), 0),
        entry(Arc::new(node_resources::Balanced::default()), 1),
        entry(Arc::new(image_locality::ImageLocality), 1),
    ]
}

/// Scores of any size as parts of the largest; the other way round if `reverse`.
fn normalize(mut scores: Vec<i64>, reverse: bool) -> Vec<i64> {
    let largest = scores.iter().copied().max().unwrap_or(0).max(0);
    for score in &mut scores {
        let part = match largest {
            0 => 0,
            _ => BEST * *score / largest,
        };
        *score = if reverse { BEST - part } else { part };
    }
    scores
}
