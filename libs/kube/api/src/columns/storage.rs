//! Table columns of PersistentVolume, PersistentVolumeClaim (PVC), StorageClass and the CSI kinds.

use serde_json::Value;

use super::column::Cell::{GivenOr, InContext, Is, Json, Len, Text, With};
use super::column::{AGE, NAME, Spec, boolean, integer, named, text};
use super::get::{Get as _, joined, texts};
use super::{RowContext, age};

#[rustfmt::skip]
pub(super) const VOLUME: &[Spec] = &[
    NAME,
    text("Capacity", With(|it| it.quantity("spec.capacity.storage")), "How much the volume holds."),
    text("Access Modes", With(|it| modes(it.list("spec.accessModes"))), "How the volume can be mounted."),
    text("Reclaim Policy", Text("spec.persistentVolumeReclaimPolicy"), "The reclaim policy of the volume."),
    text("Status", With(phase), "Whether the volume is bound to a claim."),
    text("Claim", With(claim_ref), "The claim that the volume is bound to."),
    text("StorageClass", With(class), "The class of the volume."),
    text("VolumeAttributesClass", GivenOr("spec.volumeAttributesClassName", "<unset>"), "The class of the volume's attributes."),
    text("Reason", Text("status.reason"), "Why the volume is in this state."),
    AGE,
    text("VolumeMode", GivenOr("spec.volumeMode", "<unset>"), "Whether the volume has a file system.").wide(),
];

#[rustfmt::skip]
pub(super) const CLAIM: &[Spec] = &[
    NAME,
    text("Status", With(phase), "Whether the claim is bound to a volume."),
    text("Volume", Text("spec.volumeName"), "The volume that the claim is bound to."),
    text("Capacity", With(|it| if_bound(it, it.quantity("status.capacity.storage"))), "How much the volume holds."),
    text("Access Modes", With(|it| if_bound(it, modes(it.list("status.accessModes")))), "How the volume can be mounted."),
    text("StorageClass", With(class), "The class of the claim."),
    text("VolumeAttributesClass", GivenOr("spec.volumeAttributesClassName", "<unset>"), "The class of the volume's attributes."),
    AGE,
    text("VolumeMode", GivenOr("spec.volumeMode", "<unset>"), "Whether the volume has a file system.").wide(),
];

#[rustfmt::skip]
pub(super) const CLASS: &[Spec] = &[
    NAME.showing(InContext(class_name)),
    text("Provisioner", Text("provisioner"), "The provisioner of the class."),
    text("ReclaimPolicy", GivenOr("reclaimPolicy", "Delete"), "The reclaim policy of provisioned volumes."),
    text("VolumeBindingMode", GivenOr("volumeBindingMode", "Immediate"), "When a claim is bound to a volume."),
    text("AllowVolumeExpansion", Is("allowVolumeExpansion"), "Whether volumes can grow."),
    AGE,
];

#[rustfmt::skip]
pub(super) const ATTRIBUTES_CLASS: &[Spec] = &[
    NAME,
    text("DriverName", Text("driverName"), "The driver that the attributes are for."),
    AGE,
];

#[rustfmt::skip]
pub(super) const ATTACHMENT: &[Spec] = &[
    NAME,
    named("Attacher", Text("spec.attacher"), "The CSI driver that attaches the volume."),
    text("PV", Text("spec.source.persistentVolumeName"), "The volume."),
    text("Node", Text("spec.nodeName"), "The node that the volume is attached to."),
    boolean("Attached", Is("status.attached"), "Whether the volume is attached."),
    AGE,
];

#[rustfmt::skip]
pub(super) const CSI_NODE: &[Spec] = &[
    NAME,
    integer("Drivers", Len("spec.drivers"), "How many drivers are installed on the node."),
    AGE,
];

#[rustfmt::skip]
pub(super) const CSI_DRIVER: &[Spec] = &[
    NAME,
    boolean("AttachRequired", Json(attach_required), "Whether volumes are attached before they are mounted."),
    boolean("PodInfoOnMount", Is("spec.podInfoOnMount"), "Whether the driver receives pod information on mount."),
    boolean("StorageCapacity", Is("spec.storageCapacity"), "Whether the driver reports its storage capacity."),
    text("TokenRequests", With(audiences), "The audiences of tokens that the driver is given."),
    boolean("RequiresRepublish", Is("spec.requiresRepublish"), "Whether volumes are republished periodically."),
    text("Modes", With(lifecycle_modes), "The volume lifecycle modes that the driver supports."),
    AGE,
];

/// The default StorageClass: of those marked as default the newest, then the first by name.
pub(super) fn default_class(classes: &[Value]) -> Option<&str> {
    let is_marked_default = |class: &&Value| {
        let annotations = class.at("metadata.annotations");
        annotations["storageclass.kubernetes.io/is-default-class"] == "true"
            || annotations["storageclass.beta.kubernetes.io/is-default-class"] == "true"
    };
    let key = |class: &&Value| {
        let created = age::moment(class.text("metadata.creationTimestamp"));
        (
            created,
            std::cmp::Reverse(class.text("metadata.name").to_owned()),
        )
    };
    let found = classes.iter().filter(is_marked_default).max_by_key(key);
    found.map(|class| class.text("metadata.name"))
}

fn phase(object: &Value) -> String {
    if object.has("metadata.deletionTimestamp") {
        "Terminating".into()
    } else {
        object.text("status.phase").into()
    }
}

fn claim_ref(volume: &Value) -> String {
    match volume.at("spec.claimRef") {
        Value::Null => String::new(),
        claim => claim.slashed("namespace", "name"),
    }
}

fn if_bound(claim: &Value, cell: String) -> String {
    match claim.text("spec.volumeName") {
        "" => String::new(),
        _ => cell,
    }
}

/// The beta annotation takes precedence over the field.
fn class(object: &Value) -> String {
    let old = &object.at("metadata.annotations")["volume.beta.kubernetes.io/storage-class"];
    let new = object.text("spec.storageClassName");
    old.as_str().unwrap_or(new).into()
}

fn modes(modes: &[Value]) -> String {
    let short = [
        ("ReadWriteOnce", "RWO"),
        ("ReadOnlyMany", "ROX"),
        ("ReadWriteMany", "RWX"),
        ("ReadWriteOncePod", "RWOP"),
    ];
    let present = short
        .iter()
        .filter(|(long, _)| modes.iter().any(|mode| mode == long));
    let present: Vec<&str> = present.map(|(_, short)| *short).collect();
    present.join(",")
}

fn class_name(class: &Value, context: &RowContext<'_>) -> String {
    match class.text("metadata.name") {
        name if context.default_class == Some(name) => format!("{name} (default)"),
        name => name.into(),
    }
}

fn attach_required(driver: &Value) -> Value {
    let required = driver.at("spec.attachRequired").as_bool();
    required.unwrap_or(true).into()
}

fn audiences(driver: &Value) -> String {
    if driver.has("spec.tokenRequests") {
        joined(driver.list("spec.tokenRequests"), "audience")
    } else {
        "<unset>".into()
    }
}

fn lifecycle_modes(driver: &Value) -> String {
    match texts(driver.list("spec.volumeLifecycleModes")) {
        none if none.is_empty() => "<none>".into(),
        modes => modes,
    }
}
