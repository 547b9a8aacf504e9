//! Resource pools: ResourceSlices grouped by driver and pool name, of which only the newest generation counts.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, OnceLock};

use super::slice::{Device, Nodes, Slice};
use crate::view::Node;
use crate::view::resources::Amounts;

/// All ResourceSlices.
#[derive(Debug, Default)]
pub(crate) struct Pools {
    slices: HashMap<String, Arc<Slice>>,
    pools: HashMap<(String, String), Pool>,
    /// By `nodeName`, which may be empty, and by name.
    by_node: HashMap<String, BTreeMap<String, Arc<Slice>>>,
}

#[derive(Debug, Default)]
pub(super) struct Pool {
    slices: HashMap<String, Arc<Slice>>,
    summary: OnceLock<Summary>,
}

#[derive(Debug, Default)]
pub(super) struct Summary {
    generation: i64,
    pub(super) defect: Option<Defect>,
    /// By `set/counter`.
    pub(super) counters: Amounts,
}

/// Why nothing is allocated from a pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Defect {
    Incomplete,
    Invalid,
    Unsupported,
}

impl Pools {
    /// Adds, updates or removes a slice.
    pub(crate) fn set(&mut self, name: &str, slice: Option<Arc<Slice>>) {
        if let Some(old) = self.slices.remove(name) {
            if let Some(pool) = self.pools.get_mut(&old.pool) {
                pool.summary.take();
                pool.slices.remove(name);
                if pool.slices.is_empty() {
                    self.pools.remove(&old.pool);
                }
            }
            if let Some(slices) = self.by_node.get_mut(node_name(&old)) {
                slices.remove(name);
                if slices.is_empty() {
                    self.by_node.remove(node_name(&old));
                }
            }
        }
        if let Some(slice) = slice {
            let pool = self.pools.entry(slice.pool.clone()).or_default();
            pool.summary.take();
            pool.slices.insert(name.to_owned(), slice.clone());
            let slices = self
                .by_node
                .entry(node_name(&slice).to_owned())
                .or_default();
            slices.insert(name.to_owned(), slice.clone());
            self.slices.insert(name.to_owned(), slice);
        }
    }

    /// The current slices that a node can use, and the work of finding them. They are ordered by driver, pool and name,
    /// but pools whose devices have to be waited for come last.
    pub(super) fn on(&self, node: &Node) -> (Vec<(&Pool, &Slice)>, usize) {
        let (mut found, mut slow, mut work) = (Vec::new(), HashSet::new(), 0);
        let nearby = ["", node.name.as_str()].map(|name| self.by_node.get(name));
        for (name, slice) in nearby.into_iter().flatten().flatten() {
            work += 1;
            if slice.nodes.as_ref().is_some_and(|it| !it.contains(node)) {
                continue;
            }
            work += slice.devices.len();
            let mut per_device = slice.devices.iter().filter_map(|it| it.nodes.as_ref());
            let is_reachable = slice.nodes.is_some() || per_device.any(|it| it.contains(node));
            let pool = &self.pools[&slice.pool];
            if !is_reachable || slice.generation != pool.summary().generation {
                continue;
            }
            if pool.summary().defect.is_none()
                && slice
                    .devices
                    .iter()
                    .any(|it| !it.binding_conditions.is_empty())
            {
                slow.insert(&slice.pool);
            }
            found.push((name, pool, &**slice));
        }
        found.sort_by_cached_key(|&(name, _, slice)| {
            (slow.contains(&slice.pool), &slice.pool, name)
        });
        (
            found
                .into_iter()
                .map(|(_, pool, slice)| (pool, slice))
                .collect(),
            work,
        )
    }
}

impl Pool {
    pub(super) fn summary(&self) -> &Summary {
        self.summary.get_or_init(|| self.summarize())
    }

    /// The current devices, on all nodes.
    pub(super) fn devices(&self) -> impl Iterator<Item = &Device> {
        self.generation(self.summary().generation)
            .flat_map(|slice| &slice.devices)
    }

    fn generation(&self, generation: i64) -> impl Iterator<Item = &Arc<Slice>> {
        self.slices
            .values()
            .filter(move |slice| slice.generation == generation)
    }

    fn summarize(&self) -> Summary {
        let generation = self
            .slices
            .values()
            .map(|it| it.generation)
            .max()
            .unwrap_or(0);
        let slices: Vec<_> = self.generation(generation).collect();
        let (mut counters, mut sets, mut names) = (Amounts::new(), HashSet::new(), HashSet::new());
        let mut is_valid = true;
        for (name, set) in slices.iter().flat_map(|it| &it.counter_sets) {
            is_valid &= sets.insert(name);
            counters.extend(set.clone());
        }
        for device in slices.iter().flat_map(|it| &it.devices) {
            is_valid &= names.insert(&device.name)
                && device.counters.keys().all(|it| counters.contains_key(it));
        }
        let defect = if slices.iter().any(|it| it.count != slices.len() as u64) {
            Some(Defect::Incomplete)
        } else if slices.iter().any(|it| it.is_unsupported) {
            Some(Defect::Unsupported)
        } else {
            (!is_valid).then_some(Defect::Invalid)
        };
        Summary {
            generation,
            defect,
            counters,
        }
    }
}

fn node_name(slice: &Slice) -> &str {
    match &slice.nodes {
        Some(Nodes::Named(name)) => name,
        _ => "",
    }
}
