//! PVs and PVCs, reduced to what provisioning needs.

use api::quantity::Quantity;
use k8s_openapi::api::core::v1::{ObjectReference, PersistentVolume, PersistentVolumeClaim};
use k8s_openapi::apimachinery::pkg::api::resource;
use kube::{Resource as _, ResourceExt as _};
use std::collections::BTreeMap;

use super::PROVISIONER;

pub(super) const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
pub(super) const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";
/// The annotation of a PV with the name of its node.
pub(super) const NODE: &str = "pintle.io/node";
const CLAIM_PROVISIONER: &str = "volume.kubernetes.io/storage-provisioner";

/// A provisioned PV.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Volume {
    pub(super) reference: ObjectReference,
    pub(super) node: String,
    pub(super) size: u64,
    /// No claim is bound to it any more, and the user has deleted it or its policy is `Delete`.
    pub(super) is_finished: bool,
    /// It is finished, and its data is not to be retained.
    pub(super) is_deletable: bool,
}

impl Volume {
    /// `None` for the volumes of others.
    pub(super) fn of(volume: PersistentVolume) -> Option<Self> {
        let annotations = volume.annotations();
        annotations
            .get(PROVISIONED_BY)
            .filter(|it| *it == PROVISIONER)?;
        let spec = volume.spec.as_ref()?;
        let phase = volume.status.as_ref().and_then(|it| it.phase.as_deref());
        let is_deleted = volume.metadata.deletion_timestamp.is_some();
        let deletes = spec.persistent_volume_reclaim_policy.as_deref() == Some("Delete");
        let is_finished = match phase {
            Some("Released") => deletes || is_deleted,
            Some("Available" | "Failed") => is_deleted,
            _ => false,
        };
        Some(Self {
            reference: volume.object_ref(&()),
            node: annotations.get(NODE)?.clone(),
            size: storage(spec.capacity.as_ref()),
            is_finished,
            is_deletable: is_finished && deletes,
        })
    }
}

/// A PVC that was handed to this provisioner.
#[derive(Debug, PartialEq)]
pub(super) struct Claim {
    pub(super) reference: ObjectReference,
    pub(super) class: String,
    pub(super) selected_node: Option<String>,
    pub(super) volume: Option<String>,
    pub(super) access_modes: Vec<String>,
    pub(super) request: u64,
    /// The size in its status; 0 until it is bound.
    pub(super) size: u64,
    /// What it needs that a local volume does not offer.
    pub(super) unsupported: Option<&'static str>,
}

impl Claim {
    /// `None` for the claims of others, and for those that are being deleted.
    pub(super) fn of(claim: PersistentVolumeClaim) -> Option<Self> {
        let annotations = claim.annotations();
        annotations
            .get(CLAIM_PROVISIONER)
            .filter(|it| *it == PROVISIONER)?;
        let spec = claim
            .spec
            .as_ref()
            .filter(|_| claim.metadata.deletion_timestamp.is_none())?;
        let access_modes = spec.access_modes.clone().unwrap_or_default();
        let unsupported = [
            (
                access_modes.iter().any(|it| it.ends_with("Many")),
                "ReadWriteMany or ReadOnlyMany",
            ),
            (
                spec.volume_mode.as_deref() == Some("Block"),
                "volumeMode Block",
            ),
            (spec.selector.is_some(), "a selector"),
            (
                spec.data_source_ref.is_some() || spec.data_source.is_some(),
                "a data source",
            ),
            (
                spec.volume_attributes_class_name
                    .as_ref()
                    .is_some_and(|it| !it.is_empty()),
                "a VolumeAttributesClass",
            ),
        ];
        let class = annotations.get("volume.beta.kubernetes.io/storage-class");
        Some(Self {
            reference: claim.object_ref(&()),
            class: class.or(spec.storage_class_name.as_ref())?.clone(),
            selected_node: annotations.get(SELECTED_NODE).cloned(),
            volume: spec.volume_name.clone().filter(|it| !it.is_empty()),
            access_modes,
            request: storage(spec.resources.as_ref().and_then(|it| it.requests.as_ref())),
            size: storage(claim.status.as_ref().and_then(|it| it.capacity.as_ref())),
            unsupported: unsupported.into_iter().find(|it| it.0).map(|it| it.1),
        })
    }
}

fn storage(resources: Option<&BTreeMap<String, resource::Quantity>>) -> u64 {
    let quantity = resources.and_then(|it| Quantity::parse(&it.get("storage")?.0).ok());
    quantity
        .and_then(|it| it.value().try_into().ok())
        .unwrap_or_default()
}
