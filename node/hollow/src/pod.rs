//! Simulated pod lifecycle on hollow nodes: the status update or deletion that each pod needs. Little is stored per
//! pod, because there may be many.

#[cfg(test)]
mod tests;

use std::net::Ipv4Addr;

use k8s_openapi::api::core::v1::Pod;
use serde_json::{Value, json};

use crate::node::now;

/// The pods' addresses are from here on.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 128, 0, 0);
/// How many there are; then the first comes again.
const ADDRESSES: u32 = 1 << 23;

/// The action that a pod needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Due {
    /// Nothing: it runs, has ended, or is not on these nodes.
    Nothing,
    /// Report the pod as running.
    Start(Box<Start>),
    /// Delete the terminating pod.
    End {
        /// The pod's UID.
        uid: String,
    },
}

/// The data needed to report a pod as running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Start {
    /// The number of its node.
    pub(crate) node: u32,
    /// The pod's UID.
    uid: String,
    /// Whether the pod uses the host network.
    has_host_address: bool,
    /// The names and images of its containers.
    containers: Vec<(String, String)>,
    /// The names and images of its init containers.
    first: Vec<(String, String)>,
}

/// What is to be done with a pod; `number` knows the nodes.
pub(crate) fn due(pod: Pod, number: impl Fn(&str) -> Option<u32>) -> Due {
    let spec = pod.spec.unwrap_or_default();
    let Some(node) = spec.node_name.as_deref().and_then(number) else {
        return Due::Nothing;
    };
    let uid = pod.metadata.uid.unwrap_or_default();
    if pod.metadata.deletion_timestamp.is_some() {
        return Due::End { uid };
    }
    let phase = pod.status.and_then(|status| status.phase);
    if phase.is_some_and(|phase| phase != "Pending") {
        return Due::Nothing;
    }
    let named = |containers: Vec<k8s_openapi::api::core::v1::Container>| {
        let containers = containers.into_iter();
        containers
            .map(|one| (one.name, one.image.unwrap_or_default()))
            .collect()
    };
    Due::Start(Box::new(Start {
        node,
        uid,
        has_host_address: spec.host_network.unwrap_or_default(),
        containers: named(spec.containers),
        first: named(spec.init_containers.unwrap_or_default()),
    }))
}

/// The address of the pod that is the `count`-th to start.
pub(crate) fn address(count: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + count % ADDRESSES)
}

impl Start {
    /// The status of the pod once it runs, as a change; `own` is the address meant for it.
    pub(crate) fn status(&self, host: Ipv4Addr, own: Ipv4Addr) -> Value {
        let now = now();
        let address = if self.has_host_address { host } else { own };
        let condition =
            |kind: &str| json!({"type": kind, "status": "True", "lastTransitionTime": now});
        let status = |(name, image): &(String, String), state: Value, runs: bool| {
            json!({
                "name": name,
                "image": image,
                "imageID": image,
                "containerID": format!("hollow://{}/{name}", self.uid),
                "ready": true,
                "started": runs,
                "restartCount": 0,
                "state": state,
            })
        };
        let running = |one| status(one, json!({"running": {"startedAt": now}}), true);
        let ended = json!({"terminated": {
            "exitCode": 0, "reason": "Completed", "startedAt": now, "finishedAt": now,
        }});
        let ended = |one| status(one, ended.clone(), false);
        json!({
            "metadata": {"uid": self.uid},
            "status": {
                "phase": "Running",
                "startTime": now,
                "hostIP": host,
                "hostIPs": [{"ip": host}],
                "podIP": address,
                "podIPs": [{"ip": address}],
                "conditions": [
                    condition("PodReadyToStartContainers"),
                    condition("Initialized"),
                    condition("Ready"),
                    condition("ContainersReady"),
                ],
                "containerStatuses": self.containers.iter().map(running).collect::<Vec<_>>(),
                "initContainerStatuses": self.first.iter().map(ended).collect::<Vec<_>>(),
            },
        })
    }
}
