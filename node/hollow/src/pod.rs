//! Simulated pod lifecycle on hollow nodes: the status update or deletion that each pod needs. Little is stored per
//! pod, because there may be many.

#[cfg(test)]
mod tests;

use std::net::Ipv4Addr;

use k8s_openapi::api::core::v1::Pod;
use kubelet::references;
use reconcile::informer::Key;
use serde_json::{Value, json};

use crate::node::now;

/// The first pod IP.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 128, 0, 0);
/// The number of pod IPs, after which they wrap around.
const ADDRESSES: u32 = 1 << 23;

/// What a hollow node keeps of a pod.
pub(crate) struct Summary {
    pub(crate) action: Action,
    pub(crate) references: Box<[Reference]>,
}

/// An object that a kubelet watches for a pod.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reference {
    ConfigMap(Key),
    Secret(Key),
}

/// The action that a pod needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// Nothing: it is running or has finished.
    Nothing,
    /// Report the pod as running.
    Start(Box<Start>),
    /// Delete the terminating pod.
    Delete {
        /// The pod's UID.
        uid: String,
    },
}

/// The data needed to report a pod as running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Start {
    /// The pod's UID.
    uid: String,
    /// Whether the pod uses the host network.
    has_host_address: bool,
    /// The names and images of its containers.
    containers: Vec<(String, String)>,
    /// The names and images of its init containers.
    init_containers: Vec<(String, String)>,
}

impl Summary {
    pub(crate) fn of(pod: Pod) -> Self {
        let key = |name| Key {
            name,
            ..Key::of(&pod.metadata)
        };
        let config_maps = references::config_maps(&pod)
            .into_iter()
            .map(key)
            .map(Reference::ConfigMap);
        let secrets = references::secrets(&pod)
            .into_iter()
            .map(key)
            .map(Reference::Secret);
        Self {
            references: config_maps.chain(secrets).collect(),
            action: action(pod),
        }
    }
}

fn action(pod: Pod) -> Action {
    let spec = pod.spec.unwrap_or_default();
    let uid = pod.metadata.uid.unwrap_or_default();
    if pod.metadata.deletion_timestamp.is_some() {
        return Action::Delete { uid };
    }
    let phase = pod.status.and_then(|status| status.phase);
    if phase.is_some_and(|phase| phase != "Pending") {
        return Action::Nothing;
    }
    let named = |containers: Vec<k8s_openapi::api::core::v1::Container>| {
        let containers = containers.into_iter();
        containers
            .map(|one| (one.name, one.image.unwrap_or_default()))
            .collect()
    };
    Action::Start(Box::new(Start {
        uid,
        has_host_address: spec.host_network.unwrap_or_default(),
        containers: named(spec.containers),
        init_containers: named(spec.init_containers.unwrap_or_default()),
    }))
}

/// The address of the pod that is the `count`-th to start.
pub(crate) fn address(count: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + count % ADDRESSES)
}

impl Start {
    /// The status patch of the running pod. `own` is its IP, unless it uses the host network.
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
                "initContainerStatuses": self.init_containers.iter().map(ended).collect::<Vec<_>>(),
            },
        })
    }
}
