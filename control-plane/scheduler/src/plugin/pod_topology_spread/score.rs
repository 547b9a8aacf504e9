//! PodTopologySpread score (`ScheduleAnyway`): prefers topology domains with fewer matching pods. Constraints with many
//! domains weigh more, so that zone spreading does not drown out node spreading.

use super::{HOSTNAME, Rule, is_in_all};
use crate::plugin::BEST;
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::Pod;

/// Scores nodes by one or more constraints. With `needs_all`, nodes that lack a topology key score lowest.
#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    reason = "upstream's arithmetic"
)]
pub(super) fn score(
    pod: &Pod,
    world: &Snapshot,
    hosts: &[&NodeInfo],
    rules: &[Rule<'_>],
    needs_all: bool,
) -> Vec<i64> {
    let counts = |slot| !needs_all || is_in_all(rules, slot);
    let mut sums = vec![0.0; hosts.len()];
    let judged = hosts.iter().filter(|host| counts(host.slot)).count();
    for rule in rules {
        let column = &rule.column;
        let is_by_node = rule.constraint.topology == HOSTNAME;
        // Matching pods are counted by slot for the hostname key, and by topology domain otherwise.
        let (there, parts) = if is_by_node {
            let slots = hosts.iter().map(|host| host.slot + 1).max().unwrap_or(0);
            let mut there = vec![0_i64; slots];
            rule.each_counted(pod, world, |slot, count| {
                if let Some(sum) = there.get_mut(slot) {
                    *sum += count;
                }
            });
            (there, judged)
        } else {
            // The last domain is that of nodes without the label.
            let mut known = vec![false; column.bound() + 1];
            for host in hosts.iter().filter(|host| counts(host.slot)) {
                known[column.value(host.slot).unwrap_or(column.bound())] = true;
            }
            let mut there = vec![0; column.bound()];
            rule.each_counted(pod, world, |slot, count| {
                let part = column.value(slot);
                let honors = || {
                    world
                        .at(slot)
                        .is_some_and(|host| rule.honors(pod, &host.node))
                };
                if let Some(part) = part
                    && known[part]
                    && counts(slot)
                    && honors()
                {
                    there[part] += count;
                }
            });
            (there, known.iter().filter(|is_known| **is_known).count())
        };
        let weight = ((parts + 2) as f64).ln();
        for (sum, host) in sums.iter_mut().zip(hosts) {
            if let Some(part) = column.value(host.slot) {
                let count = there[if is_by_node { host.slot } else { part }];
                *sum += count as f64 * weight + (rule.constraint.max_skew - 1) as f64;
            }
        }
    }
    let scores = sums.iter().zip(hosts);
    let scores = scores.map(|(sum, host)| counts(host.slot).then(|| sum.round() as i64));
    normalize(&scores.collect::<Vec<_>>())
}

/// Normalizes the scores so that fewer matching pods score higher.
fn normalize(scores: &[Option<i64>]) -> Vec<i64> {
    let known = scores.iter().flatten();
    let least = known.clone().min().copied().unwrap_or(0);
    let most = known.max().copied().unwrap_or(0).max(0);
    let part = |score: &Option<i64>| match score {
        None => 0,
        Some(_) if most == 0 => BEST,
        Some(score) => BEST * (most + least - score) / most,
    };
    scores.iter().map(part).collect()
}
