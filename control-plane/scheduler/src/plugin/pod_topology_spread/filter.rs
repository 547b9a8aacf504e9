//! PodTopologySpread filter (`DoNotSchedule`): no topology domain may exceed the emptiest one by more than `maxSkew`.

use super::{Rule, has_all_keys};
use crate::plugin::{Check, Unschedulable};
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::Pod;

/// The PodTopologySpread filter for one pod.
#[derive(Clone)]
pub(super) struct SpreadFilter<'a> {
    pod: &'a Pod,
    rules: Vec<(Rule<'a>, Domains)>,
}

/// The numbers of matching pods, by topology domain.
#[derive(Clone)]
struct Domains {
    /// `None` for domains without an eligible node.
    counts: Vec<Option<i64>>,
    least: i64,
    /// 1 if the pod matches its own selector.
    own: i64,
}

impl Domains {
    fn find_minimum(&mut self, min_domains: usize) {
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
        let domains = |rule: &Rule<'_>| {
            let mut counts = vec![None; rule.column.bound()];
            let mut counted = vec![None; 0];
            for host in world.hosts() {
                counted.resize(host.slot + 1, None);
                if has_all_keys(&rules, host.slot) && rule.honors(pod, &host.node) {
                    let domain = rule.column.value(host.slot);
                    counted[host.slot] = domain;
                    if let Some(domain) = domain {
                        counts[domain] = Some(0);
                    }
                }
            }
            rule.each_counted(pod, world, |slot, count| {
                let domain = counted.get(slot).copied().flatten();
                if let Some(sum) = domain.and_then(|domain| counts[domain].as_mut()) {
                    *sum += count;
                }
            });
            let mut domains = Domains {
                counts,
                least: 0,
                own: i64::from(rule.selects(&pod.family.labels)),
            };
            domains.find_minimum(rule.constraint.min_domains);
            domains
        };
        let domains: Vec<Domains> = rules.iter().map(domains).collect();
        Self {
            pod,
            rules: rules.into_iter().zip(domains).collect(),
        }
    }
}

impl<'a> Check<'a> for SpreadFilter<'a> {
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable> {
        for (rule, domains) in &self.rules {
            let Some(domain) = rule.column.value(host.slot) else {
                return Err(Unschedulable::unresolvable(
                    "node(s) didn't match pod topology spread constraints (missing required label)",
                ));
            };
            let matching = domains.counts[domain].unwrap_or(0);
            if matching + domains.own - domains.least > rule.constraint.max_skew {
                let reason = "node(s) didn't match pod topology spread constraints";
                return Err(Unschedulable::resolvable(reason));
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
        for (rule, domains) in &mut self.rules {
            if !rule.selects(&other.family.labels) || !rule.honors(self.pod, &host.node) {
                continue;
            }
            if let Some(domain) = rule.column.value(host.slot) {
                *domains.counts[domain].get_or_insert(0) += by;
                domains.find_minimum(rule.constraint.min_domains);
            }
        }
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(self.clone())
    }
}
