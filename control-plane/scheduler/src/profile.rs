//! Scheduling profiles: the plugins and settings that apply to the pods with a given `schedulerName`.

use crate::plugin::{self, Entry};

/// The scheduler of pods that name none.
pub(crate) const DEFAULT: &str = "default-scheduler";
/// The minimum number of feasible nodes to search for.
const MIN_NODES: usize = 100;
/// The minimum percentage of feasible nodes to search for in large clusters.
const MIN_PERCENTAGE: usize = 5;

/// A scheduling profile.
#[derive(Clone, Debug)]
pub struct Profile {
    /// The `schedulerName` that selects this profile.
    pub name: String,
    /// The plugins, in execution order.
    pub plugins: Vec<Entry>,
    /// `percentageOfNodesToScore`; 0 derives it from the cluster size.
    pub percentage: usize,
    /// Whether preemption is enabled.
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
    /// How many feasible nodes end the search.
    #[must_use]
    pub(crate) fn feasible_nodes_to_find(&self, nodes: usize) -> usize {
        if nodes < MIN_NODES {
            return nodes;
        }
        let percentage = match self.percentage {
            0 => 50_usize.saturating_sub(nodes / 125).max(MIN_PERCENTAGE),
            percentage => percentage,
        };
        (nodes * percentage / 100).clamp(MIN_NODES, nodes)
    }
}
