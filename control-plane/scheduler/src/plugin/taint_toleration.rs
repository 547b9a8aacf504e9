//! Taints keep away pods that do not tolerate them, or make them prefer other nodes.

use reconcile::taints::is_tolerated;

use super::{Check, Plugin, Refusal, Scope, normalize};
use crate::news::News;
use crate::snapshot::{Host, Snapshot};
use crate::view::{Node, Pod};

const PREFERS_NOT: &str = "PreferNoSchedule";

/// See the module.
#[derive(Clone, Copy, Debug)]
pub(super) struct TaintToleration;

impl Plugin for TaintToleration {
    fn name(&self) -> &'static str {
        "TaintToleration"
    }

    fn prepare<'a>(&'a self, pod: &'a Pod, _: &'a Snapshot) -> Result<Scope<'a>, Refusal> {
        Ok(Scope::each(Tolerates(pod)))
    }

    fn score(&self, pod: &Pod, _: &Snapshot, hosts: &[&Host]) -> Option<Vec<i64>> {
        let counts = hosts.iter().map(|host| {
            let taints = host
                .node
                .taints
                .iter()
                .filter(|taint| taint.effect == PREFERS_NOT);
            let minded = taints
                .filter(|taint| !is_tolerated(&pod.tolerations, taint))
                .count();
            i64::try_from(minded).unwrap_or(i64::MAX)
        });
        Some(normalize(counts.collect(), true))
    }

    fn helps(&self, pod: &Pod, news: &News<'_>, _: &Snapshot) -> bool {
        match news {
            News::NodeAdded(node) => welcomes(node, pod),
            News::NodeChanged(old, new) => !welcomes(old, pod) && welcomes(new, pod),
            News::Itself(old, new) => old.tolerations.len() != new.tolerations.len(),
            _ => false,
        }
    }
}

#[derive(Clone, Copy)]
struct Tolerates<'a>(&'a Pod);

impl<'a> Check<'a> for Tolerates<'a> {
    fn fits(&self, host: &Host) -> Result<(), Refusal> {
        if welcomes(&host.node, self.0) {
            return Ok(());
        }
        Err(Refusal::lasting("node(s) had untolerated taint(s)"))
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(*self)
    }
}

/// Whether no taint of a node keeps a pod away.
pub(super) fn welcomes(node: &Node, pod: &Pod) -> bool {
    let mut taints = node.taints.iter();
    taints.all(|taint| taint.effect == PREFERS_NOT || is_tolerated(&pod.tolerations, taint))
}
