//! PodTopologySpread score (`ScheduleAnyway`): prefers topology domains with fewer matching pods. Constraints with many
//! domains weigh more, so that zone spreading does not drown out node spreading.

use super::{HOSTNAME, Rule, has_all_keys};
use crate::plugin::MAX_SCORE;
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
    let counts = |slot| !needs_all || has_all_keys(rules, slot);
    let mut sums = vec![0.0; hosts.len()];
    let judged = hosts.iter().filter(|host| counts(host.slot)).count();
    for rule in rules {
        let column = &rule.column;
        let is_by_node = rule.constraint.topology == HOSTNAME;
        // Matching pods are counted by slot for the hostname key, and by topology domain otherwise.
        let (matching, domains) = if is_by_node {
            let slots = hosts.iter().map(|host| host.slot + 1).max().unwrap_or(0);
            let mut matching = vec![0_i64; slots];
            rule.each_counted(pod, world, |slot, count| {
                if let Some(sum) = matching.get_mut(slot) {
                    *sum += count;
                }
            });
            (matching, judged)
        } else {
            // The last domain is that of nodes without the label.
            let mut known = vec![false; column.bound() + 1];
            for host in hosts.iter().filter(|host| counts(host.slot)) {
                known[column.value(host.slot).unwrap_or(column.bound())] = true;
            }
            let mut matching = vec![0; column.bound()];
            rule.each_counted(pod, world, |slot, count| {
                let domain = column.value(slot);
                let honors = || {
                    world
                        .at(slot)
                        .is_some_and(|host| rule.honors(pod, &host.node))
                };
                if let Some(domain) = domain
                    && known[domain]
                    && counts(slot)
                    && honors()
                {
                    matching[domain] += count;
                }
            });
            (matching, known.iter().filter(|is_known| **is_known).count())
        };
        let weight = ((domains + 2) as f64).ln();
        for (sum, host) in sums.iter_mut().zip(hosts) {
            if let Some(domain) = column.value(host.slot) {
                let count = matching[if is_by_node { host.slot } else { domain }];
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
    let domain = |score: &Option<i64>| match score {
        None => 0,
        Some(_) if most == 0 => MAX_SCORE,
        Some(score) => MAX_SCORE * (most + least - score) / most,
    };
    scores.iter().map(domain).collect()
}
