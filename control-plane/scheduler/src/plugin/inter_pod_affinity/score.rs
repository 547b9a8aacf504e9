//! InterPodAffinity score: the pod's preferred terms about existing pods, and their terms about the pod.

use std::collections::HashMap;
use std::sync::Arc;

use super::InterPodAffinity;
use crate::plugin::BEST;
use crate::snapshot::{Column, NodeInfo, Snapshot};
use crate::view::Pod;

/// The score of each topology domain, by topology key.
type Worth = HashMap<String, (Arc<Column>, Vec<i64>)>;

/// Scores nodes; `None` if no term applies.
pub(super) fn score(
    of: &InterPodAffinity,
    pod: &Pod,
    world: &Snapshot,
    hosts: &[&NodeInfo],
) -> Option<Vec<i64>> {
    let own = &pod.family.terms.preferred;
    if of.ignores_others && own.is_empty() {
        return None;
    }
    let mut worth = Worth::new();
    let mut add = |topology: &str, weight: i64, places: &[(usize, u32)]| {
        if !worth.contains_key(topology) {
            let column = world.column(topology);
            let parts = vec![0; column.bound()];
            worth.insert(topology.to_owned(), (column, parts));
        }
        if let Some((column, parts)) = worth.get_mut(topology) {
            for (slot, count) in places {
                if let Some(part) = column.value(*slot) {
                    parts[part] += weight * i64::from(*count);
                }
            }
        }
    };
    if !own.is_empty() {
        for (family, places) in world.families.all() {
            for (term, weight) in own {
                if term.selects(family, &world.namespaces) {
                    add(&term.topology, *weight, places);
                }
            }
        }
    }
    for (family, places) in world.families.wishing() {
        let needed = family.terms.near.iter().map(|term| (term, of.hard_weight));
        let wished = family
            .terms
            .preferred
            .iter()
            .map(|(term, weight)| (term, *weight));
        for (term, weight) in needed.chain(wished) {
            if weight != 0 && term.selects(&pod.family, &world.namespaces) {
                add(&term.topology, weight, places);
            }
        }
    }
    if worth.is_empty() {
        return None;
    }
    let sum = |host: &&NodeInfo| {
        let parts = worth
            .values()
            .filter_map(|(column, parts)| Some(parts[column.value(host.slot)?]));
        parts.sum()
    };
    Some(normalize(&hosts.iter().map(sum).collect::<Vec<i64>>()))
}

/// Normalizes the scores between their minimum and maximum.
#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    reason = "upstream's arithmetic"
)]
fn normalize(scores: &[i64]) -> Vec<i64> {
    let least = scores.iter().min().copied().unwrap_or(0);
    let range = scores.iter().max().copied().unwrap_or(0) - least;
    let part = |score: &i64| match range {
        0 => 0,
        range => (BEST as f64 * ((score - least) as f64 / range as f64)) as i64,
    };
    scores.iter().map(part).collect()
}
