//! The scheduler's view of a Node: labels, taints, allocatable resources and images.

use k8s_openapi::api::core::v1::{Node as Written, Taint};
use reconcile::pod_resources;

use super::{Labels, Resources};

/// The fields of a Node that scheduling needs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Node {
    /// The node's name.
    pub name: String,
    /// The node's labels.
    pub labels: Labels,
    /// The node's taints.
    pub taints: Vec<Taint>,
    /// Whether the node is cordoned.
    pub is_unschedulable: bool,
    /// The node's allocatable resources.
    pub allocatable: Resources,
    /// The images it has, under each of their names, and their sizes in bytes.
    pub images: Vec<(String, i64)>,
}

impl From<Written> for Node {
    fn from(node: Written) -> Self {
        let spec = node.spec.unwrap_or_default();
        let status = node.status.unwrap_or_default();
        let allocatable = pod_resources::parse(status.allocatable.as_ref());
        let images = status.images.into_iter().flatten().flat_map(|image| {
            let size = image.size_bytes.unwrap_or_default();
            let names = image.names.into_iter().flatten();
            names.map(move |name| (name, size))
        });
        Self {
            name: node.metadata.name.unwrap_or_default(),
            labels: node.metadata.labels.unwrap_or_default(),
            taints: spec.taints.unwrap_or_default(),
            is_unschedulable: spec.unschedulable.unwrap_or_default(),
            allocatable: Resources::of(&allocatable),
            images: images.collect(),
        }
    }
}

impl Node {
    /// Its region and zone. The deprecated labels take precedence.
    #[must_use]
    pub(crate) fn zone(&self) -> (&str, &str) {
        let label = |old: &str, new: &str| {
            let found = self.labels.get(old).or_else(|| self.labels.get(new));
            found.map_or("", String::as_str)
        };
        (
            label(
                "failure-domain.beta.kubernetes.io/region",
                "topology.kubernetes.io/region",
            ),
            label(
                "failure-domain.beta.kubernetes.io/zone",
                "topology.kubernetes.io/zone",
            ),
        )
    }
}
