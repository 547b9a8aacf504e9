//! Scheduling profiles: the plugins and settings that apply to the pods with a given `schedulerName`.

use crate::plugin::{self, Entry};

/// The scheduler of pods that name none.
pub const DEFAULT: &str = "default-scheduler";
/// How many nodes are always looked at, if there are so many.
const LEAST_NODES: usize = 100;
/// The least percentage of nodes that is looked at in large clusters.
const LEAST_PERCENTAGE: usize = 5;

/// See the module.
#[derive(Clone, Debug)]
pub struct Profile {
    /// The name that pods ask for.
    pub name: String,
    /// The rules, in order.
    pub plugins: Vec<Entry>,
    /// Which part of the nodes is enough to choose from; 0 lets the size of the cluster decide.
    pub percentage: usize,
    /// Whether less important pods may have to go.
    pub preempts: bool,
}

impl Default for Profile {
    fn default() -> Self {
        Self {
            name: DEFAULT.to_owned(),
            plugins: plugin::all(),
            percentage: 0,
            preempts: true,
        }
    }
}

impl Profile {
    /// How many nodes that fit are enough to choose from.
    #[must_use]
    pub fn enough(&self, nodes: usize) -> usize {
        if nodes < LEAST_NODES {
            return nodes;
        }
        let percentage = match self.percentage {
            0 => 50_usize.saturating_sub(nodes / 125).max(LEAST_PERCENTAGE),
            percentage => percentage,
        };
        (nodes * percentage / 100).clamp(LEAST_NODES, nodes)
    }
}
