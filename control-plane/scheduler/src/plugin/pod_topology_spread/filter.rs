//! PodTopologySpread filter (`DoNotSchedule`): no topology domain may exceed the emptiest one by more than `maxSkew`.

use super::{Rule, is_in_all};
use crate::plugin::{Check, Unschedulable};
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::Pod;

/// The PodTopologySpread filter for one pod.
#[derive(Clone)]
pub(super) struct SpreadFilter<'a> {
    pod: &'a Pod,
    rules: Vec<(Rule<'a>, Parts)>,
}

/// The numbers of matching pods, by topology domain.
#[derive(Clone)]
struct Parts {
    /// `None` for domains without an eligible node.
    counts: Vec<Option<i64>>,
    least: i64,
    /// 1 if the pod matches its own selector.
    own: i64,
}

impl Parts {
    fn find_least(&mut self, min_domains: usize) {
        let known = self.counts.iter().flatten();
        let least = known.clone().min().copied().unwrap_or(i64::from(i32::MAX));
        self.least = if known.count() < min_domains {
            0
        } else {
            least
        };
    }
}

impl<'a> SpreadFilter<'a> {
    pub(super) fn new(pod: &'a Pod, world: &Snapshot, rules: Vec<Rule<'a>>) -> Self {
        let parts = |rule: &Rule<'_>| {
            let mut counts = vec![None; rule.column.bound()];
            let mut counted = vec![None; 0];
            for host in world.hosts() {
                counted.resize(host.slot + 1, None);
                if is_in_all(&rules, host.slot) && rule.honors(pod, &host.node) {
                    let part = rule.column.value(host.slot);
                    counted[host.slot] = part;
                    if let Some(part) = part {
                        counts[part] = Some(0);
                    }
                }
            }
            rule.each_counted(pod, world, |slot, count| {
                let part = counted.get(slot).copied().flatten();
                if let Some(sum) = part.and_then(|part| counts[part].as_mut()) {
                    *sum += count;
                }
            });
            let mut parts = Parts {
                counts,
                least: 0,
                own: i64::from(rule.selects(&pod.family.labels)),
            };
            parts.find_least(rule.constraint.min_domains);
            parts
        };
        let parts: Vec<Parts> = rules.iter().map(parts).collect();
        Self {
            pod,
            rules: rules.into_iter().zip(parts).collect(),
        }
    }
}

impl<'a> Check<'a> for SpreadFilter<'a> {
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable> {
        for (rule, parts) in &self.rules {
            let Some(part) = rule.column.value(host.slot) else {
                return Err(Unschedulable::lasting(
                    "node(s) didn't match pod topology spread constraints (missing required label)",
                ));
            };
            let there = parts.counts[part].unwrap_or(0);
            if there + parts.own - parts.least > rule.constraint.max_skew {
                let reason = "node(s) didn't match pod topology spread constraints";
                return Err(Unschedulable::passing(reason));
            }
        }
        Ok(())
    }

    fn count(&mut self, other: &Pod, host: &NodeInfo, by: i64) {
        let is_counted = self
            .rules
            .iter()
            .all(|(rule, _)| rule.column.value(host.slot).is_some());
        if other.namespace() != self.pod.namespace() || !is_counted {
            return;
        }
        for (rule, parts) in &mut self.rules {
            if !rule.selects(&other.family.labels) || !rule.honors(self.pod, &host.node) {
                continue;
            }
            if let Some(part) = rule.column.value(host.slot) {
                *parts.counts[part].get_or_insert(0) += by;
                parts.find_least(rule.constraint.min_domains);
            }
        }
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(self.clone())
    }
}
