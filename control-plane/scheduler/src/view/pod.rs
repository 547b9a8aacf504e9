//! The scheduler's view of a Pod: priority, requests, constraints, host ports and images.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Container, Pod as ApiPod, PodCondition, Toleration};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;

use super::affinity::{Family, Terms};
use super::node_affinity::NodeAffinity;
use super::requests::{self, Requests};
use super::spread::Constraint;
use super::volumes::{self, Claim, Disk};

/// The type of the condition that reports whether a pod is scheduled.
pub(crate) const SCHEDULED: &str = "PodScheduled";

/// A host port that a pod uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Port {
    address: String,
    protocol: String,
    port: i32,
}

impl Port {
    /// Whether the ports conflict on one node. The wildcard address conflicts with every address.
    #[must_use]
    pub fn conflicts(&self, other: &Self) -> bool {
        let is_any = |address: &str| address == "0.0.0.0";
        self.port == other.port
            && self.protocol == other.protocol
            && (self.address == other.address || is_any(&self.address) || is_any(&other.address))
    }
}

/// The fields of a Pod that scheduling needs.
#[derive(Clone, Debug)]
pub struct Pod {
    /// `metadata.name`. The namespace is in `family`.
    pub name: String,
    /// `metadata.uid`.
    pub uid: Arc<str>,
    /// `metadata.resourceVersion`, for Events.
    pub resource_version: String,
    /// `metadata.generation`.
    pub generation: i64,
    /// The namespace, labels and pod affinity terms, which replicas share.
    pub family: Arc<Family>,
    /// Its node; empty if it has none yet.
    pub node: String,
    /// `status.nominatedNodeName`; empty for none.
    pub nominated: String,
    /// Whether the pod has terminated and holds no resources.
    pub is_over: bool,
    /// `spec.schedulerName`.
    pub scheduler: String,
    /// `spec.priority`.
    pub priority: i32,
    /// Whether its `preemptionPolicy` allows preemption.
    pub preempts: bool,
    /// Whether it is being deleted as a preemption victim.
    pub is_preempted: bool,
    /// The names of its scheduling gates.
    pub gates: Vec<String>,
    /// When it started to run.
    pub started: Option<Timestamp>,
    /// The condition [`SCHEDULED`].
    pub scheduled: Option<PodCondition>,
    /// Its resource requests.
    pub requests: Requests,
    /// Its host ports.
    pub ports: Vec<Port>,
    /// `spec.tolerations`.
    pub tolerations: Vec<Toleration>,
    /// Its `nodeSelector` and node affinity.
    pub node_affinity: NodeAffinity,
    /// Its topology spread constraints.
    pub spread: Vec<Constraint>,
    /// Its images, one for each use, with their tags.
    pub images: Vec<String>,
    /// The PVCs it uses.
    pub claims: Vec<Claim>,
    /// Its inline disk volumes.
    pub disks: Vec<Disk>,
    /// Whether it has `spec.resourceClaims`.
    pub wants_devices: bool,
    /// The ownerReference of its controller.
    pub owner: Option<OwnerReference>,
}

// The informer decodes only the fields that `partial` lists.
impl From<ApiPod> for Pod {
    fn from(mut pod: ApiPod) -> Self {
        let requests = requests::of(&pod);
        let (claims, disks) = (volumes::claims(&pod), volumes::disks(&pod));
        let images = images(&pod);
        let spec = pod.spec.take().unwrap_or_default();
        let status = pod.status.take().unwrap_or_default();
        let metadata = pod.metadata;
        let namespace = metadata.namespace.unwrap_or_default();
        let labels = metadata.labels.unwrap_or_default();
        let is_leaving = metadata.deletion_timestamp.is_some();
        let affinity = spec.affinity.as_ref();
        let constraints = spec.topology_spread_constraints.iter().flatten();
        let spread = constraints
            .map(|one| Constraint::read(one, &labels))
            .collect();
        let terms = Terms::read(affinity, &namespace, &labels);
        let conditions = status.conditions.unwrap_or_default();
        let is_preempted = is_leaving
            && conditions.iter().any(|condition| {
                condition.type_ == "DisruptionTarget"
                    && condition.status == "True"
                    && condition.reason.as_deref() == Some("PreemptionByScheduler")
            });
        let node_affinity = affinity.and_then(|affinity| affinity.node_affinity.as_ref());
        let owners = metadata.owner_references.into_iter().flatten();
        let mut owners = owners.filter(|owner| owner.controller == Some(true));
        Self {
            name: metadata.name.unwrap_or_default(),
            uid: metadata.uid.unwrap_or_default().into(),
            resource_version: metadata.resource_version.unwrap_or_default(),
            generation: metadata.generation.unwrap_or_default(),
            family: Arc::new(Family {
                namespace,
                labels,
                is_leaving,
                terms,
            }),
            nominated: status.nominated_node_name.unwrap_or_default(),
            is_over: matches!(status.phase.as_deref(), Some("Succeeded" | "Failed")),
            scheduler: spec
                .scheduler_name
                .unwrap_or_else(|| "default-scheduler".to_owned()),
            priority: spec.priority.unwrap_or_default(),
            preempts: spec.preemption_policy.as_deref() != Some("Never"),
            is_preempted,
            gates: spec
                .scheduling_gates
                .into_iter()
                .flatten()
                .map(|gate| gate.name)
                .collect(),
            started: status.start_time.map(|time| time.0),
            scheduled: conditions
                .into_iter()
                .find(|condition| condition.type_ == SCHEDULED),
            requests,
            ports: ports(
                spec.init_containers.as_deref().unwrap_or_default(),
                &spec.containers,
            ),
            node_affinity: NodeAffinity::read(spec.node_selector.as_ref(), node_affinity),
            node: spec.node_name.unwrap_or_default(),
            tolerations: spec.tolerations.unwrap_or_default(),
            spread,
            images,
            claims,
            disks,
            wants_devices: spec
                .resource_claims
                .is_some_and(|claims| !claims.is_empty()),
            owner: owners.next(),
        }
    }
}

impl Pod {
    /// The pod's namespace.
    #[must_use]
    pub fn namespace(&self) -> &str {
        &self.family.namespace
    }

    /// A copy of the pod, assigned to `node`.
    #[must_use]
    pub fn on(&self, node: &str) -> Self {
        Self {
            node: node.to_owned(),
            nominated: String::new(),
            ..self.clone()
        }
    }
}

/// The host ports of the containers and sidecars.
fn ports(first: &[Container], all: &[Container]) -> Vec<Port> {
    let staying = first
        .iter()
        .filter(|one| one.restart_policy.as_deref() == Some("Always"));
    let ports = staying
        .chain(all)
        .flat_map(|container| container.ports.iter().flatten());
    ports
        .filter_map(|port| {
            let or = |text: &Option<String>, default: &str| match text.as_deref() {
                None | Some("") => default.to_owned(),
                Some(text) => text.to_owned(),
            };
            Some(Port {
                port: port.host_port.filter(|port| *port > 0)?,
                address: or(&port.host_ip, "0.0.0.0"),
                protocol: or(&port.protocol, "TCP"),
            })
        })
        .collect()
}

/// The images of a pod: those of its containers and those that are volumes.
fn images(pod: &ApiPod) -> Vec<String> {
    let Some(spec) = &pod.spec else {
        return Vec::new();
    };
    let containers = spec
        .init_containers
        .iter()
        .flatten()
        .chain(&spec.containers);
    let containers = containers.map(|container| container.image.as_deref());
    let volumes = spec
        .volumes
        .iter()
        .flatten()
        .filter_map(|volume| volume.image.as_ref());
    let volumes = volumes.map(|image| image.reference.as_deref());
    containers
        .chain(volumes)
        .map(|name| tagged(name.unwrap_or_default()))
        .collect()
}

/// The name of an image with its tag.
fn tagged(name: &str) -> String {
    match (name.rfind(':'), name.rfind('/')) {
        (Some(colon), slash) if slash.is_none_or(|slash| colon > slash) => name.to_owned(),
        _ => format!("{name}:latest"),
    }
}
