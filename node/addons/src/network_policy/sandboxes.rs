//! Pod sandboxes: what really runs on the node, which the API's pods do not always show.
//!
//! A force-deleted pod runs on without an object, its policies may go with its namespace, and a pod's status may be
//! terminal or lack its addresses while it runs. None of that ends its isolation.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use async_trait::async_trait;
use reconcile::informer::Key;

use super::model::PodInfo;
use super::ruleset::{BridgePorts, Isolation, Resolved, Ruleset, Sender};

/// The container runtime, as the enforcer needs it.
#[async_trait]
pub trait Runtime: Send + Sync {
    /// The sandboxes that are ready or have a running container, except those on the host's network.
    async fn sandboxes(&self) -> anyhow::Result<Vec<Sandbox>>;
}

/// A pod's network namespace.
#[derive(Clone, Debug)]
pub struct Sandbox {
    /// The pod's namespace and name.
    pub pod: Key,
    /// The pod's UID.
    pub uid: String,
    /// Its addresses.
    pub ips: Vec<IpAddr>,
    /// The name of its port, if it has been found on a bridge.
    pub port: Option<String>,
    /// The MAC address at the other end of that port.
    pub mac: Option<[u8; 6]>,
    /// Whether a container runs in it.
    pub has_containers: bool,
}

/// The last known state of the pods that have a sandbox.
#[derive(Default)]
pub(super) struct RunningPods(Vec<Arc<PodInfo>>);

/// The runtime's last response.
#[derive(Default)]
pub(super) struct LastSandboxes(Vec<Sandbox>);

impl Sandbox {
    fn is_of(&self, pod: &PodInfo) -> bool {
        self.uid == pod.uid && self.pod.namespace == pod.namespace && self.pod.name == pod.name
    }
}

impl RunningPods {
    /// Gives the `listed` pods the addresses of their sandboxes, and adds the deleted pods that still have one.
    pub(super) fn merge(
        &mut self,
        mut listed: Vec<Arc<PodInfo>>,
        sandboxes: &[Sandbox],
    ) -> Vec<Arc<PodInfo>> {
        let before = std::mem::take(&mut self.0);
        for sandbox in sandboxes {
            let current = listed.iter().find(|it| sandbox.is_of(it));
            if let Some(pod) = current.or_else(|| before.iter().find(|it| sandbox.is_of(it))) {
                self.0.push(Arc::new(PodInfo {
                    ips: sandbox.ips.clone(),
                    is_deleted: current.is_none(),
                    ..PodInfo::clone(pod)
                }));
            }
        }
        listed.retain(|pod| {
            let has_its_address = |it: &Sandbox| it.ips.iter().any(|ip| pod.ips.contains(ip));
            !sandboxes
                .iter()
                .any(|it| it.is_of(pod) || has_its_address(it))
        });
        listed.extend(self.0.iter().cloned());
        listed
    }
}

impl LastSandboxes {
    /// `listed` is `None` while the runtime does not respond. `is_exempt` takes the name of a namespace.
    pub(super) fn ports(
        &mut self,
        isolation: &Isolation,
        listed: Option<&[Sandbox]>,
        is_exempt: impl Fn(&str) -> bool,
    ) -> Option<BridgePorts> {
        if let Some(listed) = listed {
            self.0 = listed.to_vec();
        }
        if self.0.is_empty() {
            return None;
        }
        let mut isolated = BTreeMap::new();
        let mut open = BTreeSet::new();
        let mut senders = BTreeMap::new();
        let mut is_complete = listed.is_some();
        for sandbox in &self.0 {
            let is_open = !sandbox.ips.iter().any(|ip| isolation.ingress.contains(ip));
            let Some(port) = &sandbox.port else {
                is_complete &= is_open;
                continue;
            };
            isolated.extend(sandbox.ips.iter().map(|ip| (*ip, port.clone())));
            if is_open {
                open.insert(port.clone());
            }
            // Egress policies are found by the source address.
            let is_confined = sandbox.ips.iter().any(|ip| isolation.egress.contains(ip));
            let sender = Sender {
                ips: sandbox.ips.clone(),
                mac: sandbox.mac,
                is_checked: is_confined || !is_exempt(&sandbox.pod.namespace),
            };
            senders.insert(port.clone(), sender);
        }
        isolated.retain(|ip, _| isolation.contains(*ip));
        Some(BridgePorts {
            isolated,
            only_open: (!is_complete).then_some(open),
            senders,
        })
    }
}

/// Keeps the addresses isolated that were so `before`, and whose pod has lost its object or has unknown policies, until
/// their sandbox is known to be gone. `with_object` has the addresses of the other pods.
pub(super) fn keep_isolated(
    ruleset: &mut Ruleset,
    before: &Isolation,
    with_object: &BTreeSet<IpAddr>,
    sandboxes: Option<&[Sandbox]>,
) {
    let may_run =
        |ip: &IpAddr| sandboxes.is_none_or(|all| all.iter().any(|it| it.ips.contains(ip)));
    for (policies, before) in [
        (&mut ruleset.ingress, &before.ingress),
        (&mut ruleset.egress, &before.egress),
    ] {
        let isolated: BTreeSet<IpAddr> = before
            .difference(with_object)
            .copied()
            .filter(may_run)
            .collect();
        if !isolated.is_empty() {
            policies.push(Resolved {
                policy: Key {
                    namespace: String::new(),
                    name: "deleted pods".to_owned(),
                },
                isolated,
                allowed: Vec::new(),
            });
        }
    }
}
