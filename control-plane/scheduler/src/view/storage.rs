//! The scheduler's views of PersistentVolumes, PersistentVolumeClaims and StorageClasses.

use std::collections::BTreeSet;

use api::selector::LabelSelector;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
use k8s_openapi::api::storage::v1::StorageClass;
use reconcile::pod_resources;

use super::node_affinity::Terms;
use super::{Labels, selector};

/// The deprecated annotation with a PVC's StorageClass.
const CLASS: &str = "volume.beta.kubernetes.io/storage-class";
/// The annotation with the node that a PVC is provisioned for.
pub(crate) const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// The annotation of a PVC whose binding has completed.
const IS_BOUND: &str = "pv.kubernetes.io/bind-completed";

/// A PersistentVolumeClaim.
#[derive(Clone, Debug, Default)]
pub struct Claim {
    /// The PVC's namespace.
    pub namespace: String,
    /// The PVC's name.
    pub name: String,
    /// The PVC's UID.
    pub uid: String,
    /// Its class; empty for none.
    pub class: String,
    /// `spec.volumeName`; empty for none.
    pub volume: String,
    /// Whether the binding is complete.
    pub is_bound: bool,
    /// Whether its phase is `Lost`.
    pub is_lost: bool,
    /// Whether it is being deleted.
    pub is_leaving: bool,
    /// Its selected node, if it has one.
    pub node: Option<String>,
    /// The requested storage in bytes.
    pub size: i64,
    /// The selector for PVs.
    pub selector: Option<LabelSelector>,
    /// `accessModes`.
    pub modes: BTreeSet<String>,
    /// `volumeMode`: `Filesystem` or `Block`.
    pub form: String,
    /// The UID of its controller, which for an ephemeral PVC is the pod.
    pub owner: Option<String>,
    /// `volumeAttributesClassName`; empty for none.
    pub attributes: String,
}

impl From<PersistentVolumeClaim> for Claim {
    fn from(claim: PersistentVolumeClaim) -> Self {
        let metadata = claim.metadata;
        let (spec, status) = (
            claim.spec.unwrap_or_default(),
            claim.status.unwrap_or_default(),
        );
        let annotations = metadata.annotations.unwrap_or_default();
        let requested = spec.resources.and_then(|resources| resources.requests);
        let requested = pod_resources::parse(requested.as_ref());
        let class = annotations.get(CLASS).cloned().or(spec.storage_class_name);
        let owners = metadata.owner_references.into_iter().flatten();
        let mut owners = owners.filter(|owner| owner.controller == Some(true));
        Self {
            namespace: metadata.namespace.unwrap_or_default(),
            name: metadata.name.unwrap_or_default(),
            uid: metadata.uid.unwrap_or_default(),
            class: class.unwrap_or_default(),
            is_bound: annotations.contains_key(IS_BOUND),
            volume: spec.volume_name.unwrap_or_default(),
            is_lost: status.phase.as_deref() == Some("Lost"),
            is_leaving: metadata.deletion_timestamp.is_some(),
            node: annotations.get(SELECTED_NODE).cloned(),
            size: requested
                .get("storage")
                .map_or(0, api::quantity::Quantity::value),
            selector: spec
                .selector
                .as_ref()
                .map(|written| selector(Some(written))),
            modes: spec.access_modes.into_iter().flatten().collect(),
            form: spec.volume_mode.unwrap_or_else(|| "Filesystem".to_owned()),
            owner: owners.next().map(|owner| owner.uid),
            attributes: spec.volume_attributes_class_name.unwrap_or_default(),
        }
    }
}

/// A PersistentVolume.
#[derive(Clone, Debug, Default)]
pub struct Volume {
    /// The PV's name.
    pub name: String,
    /// The PV's labels.
    pub labels: Labels,
    /// Its class; empty for none.
    pub class: String,
    /// `claimRef`: namespace, name and UID of a PVC; the UID is empty for a pre-bound PV.
    pub claim: Option<(String, String, String)>,
    /// Whether its phase is `Available`.
    pub is_available: bool,
    /// Whether it is being deleted.
    pub is_leaving: bool,
    /// Its size in bytes.
    pub size: i64,
    /// `accessModes`.
    pub modes: BTreeSet<String>,
    /// `volumeMode`: `Filesystem` or `Block`.
    pub form: String,
    /// Its required node affinity.
    pub nodes: Option<Terms>,
    /// `volumeAttributesClassName`; empty for none.
    pub attributes: String,
}

impl From<PersistentVolume> for Volume {
    fn from(volume: PersistentVolume) -> Self {
        let metadata = volume.metadata;
        let (spec, status) = (
            volume.spec.unwrap_or_default(),
            volume.status.unwrap_or_default(),
        );
        let size = pod_resources::parse(spec.capacity.as_ref());
        let old = metadata.annotations.as_ref().and_then(|all| all.get(CLASS));
        let nodes = spec
            .node_affinity
            .as_ref()
            .and_then(|of| of.required.as_ref());
        Self {
            name: metadata.name.unwrap_or_default(),
            class: old.cloned().or(spec.storage_class_name).unwrap_or_default(),
            labels: metadata.labels.unwrap_or_default(),
            claim: spec.claim_ref.map(|claim| {
                let or_empty = Option::unwrap_or_default;
                (
                    or_empty(claim.namespace),
                    or_empty(claim.name),
                    or_empty(claim.uid),
                )
            }),
            is_available: status.phase.as_deref() == Some("Available"),
            is_leaving: metadata.deletion_timestamp.is_some(),
            size: size
                .get("storage")
                .map_or(0, api::quantity::Quantity::value),
            modes: spec.access_modes.into_iter().flatten().collect(),
            form: spec.volume_mode.unwrap_or_else(|| "Filesystem".to_owned()),
            nodes: nodes.map(Terms::read),
            attributes: spec.volume_attributes_class_name.unwrap_or_default(),
        }
    }
}

impl Volume {
    /// Whether it is pre-bound or bound to a PVC.
    #[must_use]
    pub fn is_for(&self, claim: &Claim) -> bool {
        self.claim.as_ref().is_some_and(|(namespace, name, uid)| {
            *namespace == claim.namespace
                && *name == claim.name
                && (uid.is_empty() || *uid == claim.uid)
        })
    }
}

/// A StorageClass.
#[derive(Clone, Debug, Default)]
pub struct Class {
    /// The StorageClass's name.
    pub name: String,
    /// Its provisioner; empty if it has none.
    pub provisioner: String,
    /// Whether its binding mode is `WaitForFirstConsumer`.
    pub waits: bool,
    /// `allowedTopologies`: terms of labels and their allowed values. If there are any, one has to match.
    pub topologies: Vec<Vec<(String, Vec<String>)>>,
}

impl From<StorageClass> for Class {
    fn from(class: StorageClass) -> Self {
        let terms = class.allowed_topologies.into_iter().flatten();
        let provisioner = match class.provisioner.as_str() {
            "kubernetes.io/no-provisioner" => String::new(),
            _ => class.provisioner,
        };
        Self {
            name: class.metadata.name.unwrap_or_default(),
            provisioner,
            waits: class.volume_binding_mode.as_deref() == Some("WaitForFirstConsumer"),
            topologies: terms
                .map(|term| {
                    let labels = term.match_label_expressions.into_iter().flatten();
                    labels.map(|label| (label.key, label.values)).collect()
                })
                .collect(),
        }
    }
}

impl Class {
    /// Whether volumes can be provisioned for a node with these labels.
    #[must_use]
    pub fn reaches(&self, labels: &Labels) -> bool {
        let matches = |term: &Vec<(String, Vec<String>)>| {
            let mut all = term.iter();
            all.all(|(key, values)| labels.get(key).is_some_and(|value| values.contains(value)))
        };
        self.topologies.is_empty() || self.topologies.iter().any(matches)
    }
}
