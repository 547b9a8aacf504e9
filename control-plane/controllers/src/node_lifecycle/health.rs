//! Node heartbeat tracking: when a node's status or Lease last changed, and its conditions after the grace period.
//!
//! Times are taken from the local clock when a change is observed, so clock skew does not matter.

#[cfg(test)]
mod tests;

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Node, NodeCondition};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, Time};

use crate::nodes;

/// The conditions that a kubelet reports.
const KUBELET_CONDITIONS: [&str; 4] = ["Ready", "MemoryPressure", "DiskPressure", "PIDPressure"];

/// The last observed heartbeat of a node.
#[derive(Clone, Debug)]
pub(crate) struct Health {
    last_observed: Timestamp,
    heartbeat: Option<Time>,
    renewed: Option<MicroTime>,
    /// The renewal that the informer had last, which may be older than that of a live read.
    cached_renewal: Option<MicroTime>,
    /// Whether the node was ready at the last check.
    pub(crate) was_ready: bool,
}

impl Health {
    /// The health of a node that is observed for the first time.
    #[must_use]
    pub(crate) fn new(node: &Node, now: Timestamp) -> Self {
        let created = node.metadata.creation_timestamp.as_ref().map(|time| time.0);
        let has_reported = nodes::ready(node).is_some();
        Self {
            last_observed: created.filter(|_| !has_reported).unwrap_or(now),
            heartbeat: heartbeat(node),
            renewed: None,
            cached_renewal: None,
            was_ready: nodes::ready(node) == Some("True"),
        }
    }

    /// Records the node's current status and Lease.
    pub(crate) fn observe(&mut self, node: &Node, lease: Option<&Lease>, now: Timestamp) {
        let heartbeat = heartbeat(node);
        if heartbeat != self.heartbeat {
            self.heartbeat = heartbeat;
            self.last_observed = now;
        }
        let renewed = renewed(lease);
        if renewed.is_some() && renewed != self.renewed {
            self.renewed = renewed;
            self.last_observed = now;
        }
    }

    /// As [`Self::observe`], with the informer's Lease. One that has not changed since the last call is no heartbeat.
    pub(super) fn observe_cached(&mut self, node: &Node, lease: Option<&Lease>, now: Timestamp) {
        let previous = std::mem::replace(&mut self.cached_renewal, renewed(lease));
        let has_changed = previous != self.cached_renewal;
        self.observe(node, lease.filter(|_| has_changed), now);
    }

    /// Starts the grace period again, after a time in which no heartbeat could have been observed.
    pub(super) fn restart_grace(&mut self, now: Timestamp) {
        self.last_observed = now;
    }

    /// Whether the Lease has a renewal that was not observed yet.
    #[must_use]
    pub(crate) fn is_renewed(&self, lease: &Lease) -> bool {
        renewed(Some(lease)) != self.renewed
    }

    /// Whether the grace period has passed without a heartbeat.
    #[must_use]
    pub(crate) fn is_lost(&self, grace: Duration, now: Timestamp) -> bool {
        let grace = SignedDuration::try_from(grace).unwrap_or(SignedDuration::MAX);
        self.last_observed.duration_until(now) > grace
    }
}

fn heartbeat(node: &Node) -> Option<Time> {
    nodes::condition(node, "Ready")?.last_heartbeat_time.clone()
}

fn renewed(lease: Option<&Lease>) -> Option<MicroTime> {
    lease?.spec.as_ref()?.renew_time.clone()
}

/// The node with its conditions set to Unknown; `None` if they already are.
#[must_use]
pub(crate) fn unknown(node: &Node, now: Timestamp) -> Option<Node> {
    let mut changed = node.clone();
    let conditions = changed
        .status
        .get_or_insert_default()
        .conditions
        .get_or_insert_default();
    for kind in KUBELET_CONDITIONS {
        match conditions
            .iter_mut()
            .find(|condition| condition.type_ == kind)
        {
            None => conditions.push(NodeCondition {
                last_heartbeat_time: node.metadata.creation_timestamp.clone(),
                last_transition_time: Some(Time(now)),
                message: Some("Kubelet never posted node status.".to_owned()),
                reason: Some("NodeStatusNeverUpdated".to_owned()),
                status: "Unknown".to_owned(),
                type_: kind.to_owned(),
            }),
            Some(condition) if condition.status != "Unknown" => {
                condition.last_transition_time = Some(Time(now));
                condition.message = Some("Kubelet stopped posting node status.".to_owned());
                condition.reason = Some("NodeStatusUnknown".to_owned());
                "Unknown".clone_into(&mut condition.status);
            }
            Some(_) => {}
        }
    }
    (changed != *node).then_some(changed)
}
