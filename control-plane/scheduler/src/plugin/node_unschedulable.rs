//! Nodes that are closed take only pods that tolerate the taint which says so.

use k8s_openapi::api::core::v1::Taint;
use reconcile::taints::is_tolerated;

use super::{Check, Plugin, Refusal, Scope};
use crate::news::News;
use crate::snapshot::{Host, Snapshot};
use crate::view::Pod;

/// See the module.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeUnschedulable;

impl Plugin for NodeUnschedulable {
    fn name(&self) -> &'static str {
        "NodeUnschedulable"
    }

    fn prepare<'a>(&'a self, pod: &'a Pod, _: &'a Snapshot) -> Result<Scope<'a>, Refusal> {
        if does_not_mind(pod) {
            return Ok(Scope::default());
        }
        Ok(Scope::each(IsOpen))
    }

    fn helps(&self, _: &Pod, news: &News<'_>, _: &Snapshot) -> bool {
        match news {
            News::NodeAdded(node) => !node.is_unschedulable,
            News::NodeChanged(old, new) => old.is_unschedulable && !new.is_unschedulable,
            News::Itself(_, new) => does_not_mind(new),
            _ => false,
        }
    }
}

fn does_not_mind(pod: &Pod) -> bool {
    let taint = Taint {
        key: "node.kubernetes.io/unschedulable".to_owned(),
        effect: "NoSchedule".to_owned(),
        ..Taint::default()
    };
    is_tolerated(&pod.tolerations, &taint)
}

#[derive(Clone, Copy)]
struct IsOpen;

impl<'a> Check<'a> for IsOpen {
    fn fits(&self, host: &Host) -> Result<(), Refusal> {
        if host.node.is_unschedulable {
            return Err(Refusal::lasting("node(s) were unschedulable"));
        }
        Ok(())
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(*self)
    }
}
