//! PVs and PVCs, reduced to what provisioning needs.

use std::collections::BTreeMap;
use std::path::Path;

use api::quantity::{Format, Quantity};
use k8s_openapi::api::core::v1::{ObjectReference, PersistentVolume, PersistentVolumeClaim};
use k8s_openapi::apimachinery::pkg::api::resource;
use kube::{Resource as _, ResourceExt as _};
use serde_json::{Value, json};

use super::disk::Disk;
use super::record::{ReclaimPolicy, Record, VolumeType};
use super::{LABEL, PROVISIONER};

/// The annotation of a PVC with the node for which it is provisioned.
pub const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// The annotation of a PV with the generation of its newest copy. Without it, that is 0.
pub const GENERATION: &str = "pintle.io/volume-generation";
/// The annotation of a restored PV with the name of the node that has the copy of its [`GENERATION`].
pub const NEWEST_COPY: &str = "pintle.io/newest-copy-on";
/// The annotation of a PV that is `true` if a project quota limits its directory.
pub const QUOTA: &str = "pintle.io/project-quota";
const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";
const CLAIM_PROVISIONER: &str = "volume.kubernetes.io/storage-provisioner";
/// The annotation of a PV with the name of its node.
const NODE: &str = "pintle.io/node";
/// The annotation of a PV with its [`VolumeType`]. Those of release a2a9516 lack it.
const TYPE: &str = "pintle.io/volume-type";
/// The annotation of a PV whose node has not yet reported its creation.
pub(super) const PENDING: &str = "pintle.io/pending-creation";
/// Keeps a PV until its data is deleted.
pub(super) const FINALIZER: &str = "pintle.io/local-volume";

/// A provisioned PV.
#[derive(Clone, Debug, PartialEq)]
pub struct Volume {
    /// The name of its node.
    pub node: String,
    /// The name of its directory there, which is the PV's unless the PV was recreated under another.
    pub directory: String,
    /// What the node records about it.
    pub record: Record,
    /// Its claim is gone.
    pub is_released: bool,
    /// It is finished, and its data is not to be retained.
    pub is_deletable: bool,
    /// Its storage may not exist yet.
    pub is_pending: bool,
    /// Its [`GENERATION`].
    pub generation: u64,
    /// Its [`NEWEST_COPY`].
    pub newest_copy: Option<String>,
    /// Its [`QUOTA`].
    pub(super) has_quota: bool,
    /// No claim is bound to it any more, and the user has deleted it or its policy is `Delete`.
    pub(super) is_finished: bool,
    /// When a server of release a2a9516 provisioned it, in Unix seconds.
    pub(super) legacy_creation: Option<i64>,
    pub(super) reference: ObjectReference,
    pub(super) claim: Option<ObjectReference>,
}

impl Volume {
    /// `None` for the volumes of others.
    #[must_use]
    pub fn of(volume: PersistentVolume) -> Option<Self> {
        let annotations = volume.annotations();
        annotations
            .get(PROVISIONED_BY)
            .filter(|it| *it == PROVISIONER)?;
        let (name, spec) = (volume.name_any(), volume.spec.as_ref()?);
        let phase = volume.status.as_ref().and_then(|it| it.phase.as_deref());
        let is_deleted = volume.metadata.deletion_timestamp.is_some();
        let deletes = spec.persistent_volume_reclaim_policy.as_deref() == Some("Delete");
        let is_finished = match phase {
            Some("Released") => deletes || is_deleted,
            Some("Available" | "Failed") => is_deleted,
            _ => false,
        };
        let claim = spec.claim_ref.as_ref();
        let is_original = name.strip_prefix("pvc-") == claim.and_then(|it| it.uid.as_deref());
        let created = volume.creation_timestamp().map(|it| it.0.as_second());
        let volume_type = annotations.get(TYPE).and_then(|it| VolumeType::parse(it));
        let path = spec.local.as_ref().map(|it| Path::new(&it.path));
        let generation = annotations.get(GENERATION).and_then(|it| it.parse().ok());
        Some(Self {
            node: annotations.get(NODE)?.clone(),
            directory: path.and_then(Disk::name_in).unwrap_or(&name).to_owned(),
            record: Record::of(&volume, volume_type.unwrap_or(VolumeType::SparseImage)),
            is_released: phase == Some("Released"),
            is_deletable: is_finished && deletes,
            is_pending: annotations.contains_key(PENDING),
            generation: generation.unwrap_or(0),
            newest_copy: annotations.get(NEWEST_COPY).cloned(),
            has_quota: annotations.get(QUOTA).is_some_and(|it| it == "true"),
            is_finished,
            legacy_creation: created.filter(|_| is_original && !annotations.contains_key(TYPE)),
            reference: ObjectReference {
                resource_version: volume.resource_version(),
                ..volume.object_ref(&())
            },
            claim: spec.claim_ref.clone(),
        })
    }
}

impl Record {
    /// The settings of any PV, for a volume of this type.
    #[must_use]
    pub fn of(volume: &PersistentVolume, volume_type: VolumeType) -> Self {
        let spec = volume.spec.clone().unwrap_or_default();
        let claim = spec
            .claim_ref
            .and_then(|it| Some(format!("{}/{}", it.namespace?, it.name?)));
        Self {
            persistent_volume: volume.name_any(),
            claim: claim.unwrap_or_default(),
            reclaim_policy: match spec.persistent_volume_reclaim_policy.as_deref() {
                Some("Delete") => ReclaimPolicy::Delete,
                _ => ReclaimPolicy::Retain,
            },
            volume_type,
            size: storage(spec.capacity.as_ref()),
            storage_class: spec.storage_class_name.unwrap_or_default(),
            access_modes: spec.access_modes.unwrap_or_default(),
        }
    }
}

/// Where a volume is.
pub struct Placement<'a> {
    /// The name of the Node.
    pub node: &'a str,
    /// Its label `kubernetes.io/hostname`.
    pub host_name: &'a str,
    /// The volume's directory on it.
    pub disk: &'a Disk,
}

/// The PV of a volume that exists, reserved for or bound to `claim`.
#[must_use]
pub fn manifest(record: &Record, placement: &Placement<'_>, claim: &ObjectReference) -> Value {
    let on_node =
        json!({"key": "kubernetes.io/hostname", "operator": "In", "values": [placement.host_name]});
    json!({
        "apiVersion": "v1", "kind": "PersistentVolume",
        "metadata": {
            "name": record.persistent_volume, "finalizers": [FINALIZER], "labels": {LABEL: "true"},
            "annotations": {PROVISIONED_BY: PROVISIONER, NODE: placement.node, TYPE: record.volume_type},
        },
        "spec": {
            "capacity": {"storage": quantity(record.size)},
            "accessModes": record.access_modes,
            "claimRef": claim,
            "storageClassName": record.storage_class,
            "persistentVolumeReclaimPolicy": record.reclaim_policy,
            "local": {"path": placement.disk.data(record.volume_type).to_string_lossy()},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}},
        },
    })
}

/// Whether the volumes of a StorageClass get a [`QUOTA`].
#[must_use]
pub fn asks_for_quota(class: &Value) -> bool {
    class["provisioner"] == PROVISIONER && class["parameters"]["type"] == "quota"
}

/// A Node as the object of an Event.
pub(super) fn node_reference(name: &str) -> ObjectReference {
    ObjectReference {
        kind: Some("Node".to_owned()),
        name: Some(name.to_owned()),
        uid: Some(name.to_owned()),
        ..ObjectReference::default()
    }
}

pub(super) fn quantity(bytes: u64) -> String {
    Quantity::new(bytes.try_into().unwrap_or(i64::MAX), Format::BinarySi).to_string()
}

/// A PVC that was handed to this provisioner, or that names a volume, which may be a local one.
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
    /// `None` for the unbound claims of others, and for those that are being deleted.
    pub(super) fn of(claim: PersistentVolumeClaim) -> Option<Self> {
        let annotations = claim.annotations();
        let spec = claim
            .spec
            .as_ref()
            .filter(|_| claim.metadata.deletion_timestamp.is_none())?;
        let volume = spec.volume_name.clone().filter(|it| !it.is_empty());
        let provisioner = annotations.get(CLAIM_PROVISIONER);
        if volume.is_none() && provisioner.is_none_or(|it| it != PROVISIONER) {
            return None;
        }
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
            volume,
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
