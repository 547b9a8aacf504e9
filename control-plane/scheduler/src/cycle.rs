//! The scheduling cycle: selects a node for one pod. Pure; the random source and the starting node are passed in.
//!
//! ```text
//! prepare (PreFilter) ─▶ filter, until enough nodes are feasible ─▶ score ─▶ the best, at random among ties
//! ```
//!
//! Source of the rules: Kubernetes, `pkg/scheduler`.

mod checks;
mod fit_error;
#[cfg(test)]
mod tests;

use rand::Rng as _;
use rand::rngs::StdRng;

pub(crate) use checks::Checks;
pub(crate) use fit_error::{FitError, RejectedNode};

use crate::plugin::volume_binding::{self, Bindings};
use crate::profile::Profile;
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::Pod;

/// State carried from one scheduling cycle to the next.
#[derive(Clone, Debug)]
pub struct SearchState {
    /// The index of the node at which the next search starts, so that all nodes of a large cluster are considered.
    pub start: usize,
    /// Breaks ties between nodes with equal scores.
    pub random: StdRng,
}

/// The result of a successful scheduling cycle.
#[derive(Clone, Debug)]
pub struct Placement {
    /// The name of the node.
    pub node: String,
    /// The volume bindings to make before the pod is bound.
    pub volumes: Bindings,
    /// How many nodes were evaluated.
    pub evaluated: usize,
    /// How many of them were feasible.
    pub feasible: usize,
}

/// Runs one scheduling cycle for a pod.
///
/// # Errors
///
/// If no node is feasible.
pub fn decide(
    profile: &Profile,
    pod: &Pod,
    world: &Snapshot,
    search_state: &mut SearchState,
) -> Result<Placement, Box<FitError>> {
    if world.is_empty() {
        return Err(Box::new(FitError::without_nodes()));
    }
    let checks = Checks::prepare(profile, pod, world)?;
    let placement = |host: &NodeInfo, evaluated, feasible| Placement {
        node: host.node.name.clone(),
        volumes: volume_binding::bindings(pod, &host.node, &world.storage),
        evaluated,
        feasible,
    };
    // The nominated node is tried first: preemption has made room for the pod there.
    if let Some(host) = world.nominated_node(pod)
        && checks.fits(host).is_ok()
    {
        return Ok(placement(host, 1, 1));
    }
    let (found, refused) = search(profile, world, &checks, search_state);
    let evaluated = found.len() + refused.len();
    match found[..] {
        [] => Err(Box::new(checks.fit_error(refused))),
        [only] => Ok(placement(only, evaluated, 1)),
        _ => {
            let scores = score(profile, pod, world, &found);
            let best = pick(&scores, search_state);
            Ok(placement(found[best], evaluated, found.len()))
        }
    }
}

/// Finds feasible nodes, starting where the last search ended.
fn search<'w>(
    profile: &Profile,
    world: &'w Snapshot,
    checks: &Checks<'_>,
    search_state: &mut SearchState,
) -> (Vec<&'w NodeInfo>, Vec<RejectedNode>) {
    let all = world.node_order();
    let named: Option<Vec<usize>> = checks.among().map(|names| {
        let hosts = names.iter().filter_map(|name| world.host(name));
        hosts.map(|host| host.slot).collect()
    });
    let slots = named.as_deref().unwrap_or(all);
    // In a large cluster, scoring a sample finds nearly as good a node as scoring all.
    let enough = profile.feasible_nodes_to_find(slots.len());
    let (mut found, mut refused) = (Vec::with_capacity(enough), Vec::new());
    let start = search_state.start.checked_rem(slots.len()).unwrap_or(0);
    let (before, from_start) = slots.split_at(start);
    for host in from_start
        .iter()
        .chain(before)
        .filter_map(|slot| world.at(*slot))
    {
        match checks.fits(host) {
            Ok(()) => found.push(host),
            Err((plugin, refusal)) => refused.push(RejectedNode {
                slot: host.slot,
                plugin,
                refusal,
            }),
        }
        if found.len() == enough {
            break;
        }
    }
    search_state.start = (search_state.start + found.len() + refused.len()) % all.len().max(1);
    (found, refused)
}

/// The weighted sum of all plugins' scores for each node, in order.
#[must_use]
pub(crate) fn score(
    profile: &Profile,
    pod: &Pod,
    world: &Snapshot,
    hosts: &[&NodeInfo],
) -> Vec<i64> {
    let mut sums = vec![0; hosts.len()];
    for entry in profile.plugins.iter().filter(|entry| entry.weight != 0) {
        let scores = entry.plugin.score(pod, world, hosts);
        for (sum, score) in sums.iter_mut().zip(scores.into_iter().flatten()) {
            *sum += entry.weight * score;
        }
    }
    sums
}

/// The index of the highest score.
fn pick(scores: &[i64], search_state: &mut SearchState) -> usize {
    let highest = scores.iter().max();
    let best = || (0..scores.len()).filter(|at| Some(&scores[*at]) == highest);
    let chosen = search_state.random.random_range(0..best().count().max(1));
    best().nth(chosen).unwrap_or(0)
}
