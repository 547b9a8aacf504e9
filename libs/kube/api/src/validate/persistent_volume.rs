//! PersistentVolume (PV) validation.

use serde_json::Value;

use super::amounts::positive;
use super::meta::immutable;
use super::shown::shown;
use super::volume::{Source, block, disk, driver, path as paths, share};
use super::{diff, pod, pvc};
use crate::status::field::{Error, Path};
use crate::status::text::json;
use crate::unstructured::{is_set, items, map, text};

const SPEC: Path<'static> = Path::new("spec");
const INLINE: &str = "may not be specified in the context of inline volumes";
/// The volume sources in Kubernetes' order.
const SOURCES: &[Source] = &[
    Source::new("hostPath", paths::host),
    Source::new("gcePersistentDisk", disk::gce),
    Source::new("awsElasticBlockStore", disk::aws),
    Source::new("glusterfs", share::persistent_gluster),
    Source::new("flocker", driver::flocker),
    Source::new("nfs", share::nfs),
    Source::new("rbd", block::rbd),
    Source::new("quobyte", share::quobyte),
    Source::new("cephfs", share::ceph),
    Source::new("iscsi", block::iscsi),
    Source::new("cinder", disk::persistent_cinder),
    Source::new("fc", block::fibre),
    Source::new("flexVolume", driver::flex),
    Source::new("azureFile", share::persistent_azure),
    Source::new("vsphereVolume", disk::vsphere),
    Source::new("photonPersistentDisk", disk::photon),
    Source::new("portworxVolume", disk::portworx),
    Source::new("azureDisk", disk::azure),
    Source::new("scaleIO", driver::scale_io),
    Source::new("local", paths::of_node),
    Source::new("storageos", driver::persistent_storage_os),
    Source::new("csi", driver::persistent_csi),
];

pub(super) fn create(object: &Value) -> Vec<Error> {
    check(object, &Value::Null)
}

fn check(object: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let name = text(&object["metadata"]["name"]);
    of_spec(
        &object["spec"],
        &old["spec"],
        Some(name),
        &SPEC,
        &mut errors,
    );
    errors
}

/// Validates the inline volume spec of a VolumeAttachment, which must be a CSI volume.
pub(super) fn inline(spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    for field in ["claimRef", "capacity"] {
        if is_set(&spec[field]) {
            errors.push(Error::forbidden(&path.child(field), INLINE));
        }
    }
    if !is_set(&spec["csi"]) {
        let detail = "has to be specified in the context of inline volumes";
        errors.push(Error::required(&path.child("csi"), detail));
    }
    of_spec(spec, &Value::Null, None, path, errors);
}

/// Validates a PV spec. A spec without a name is inline.
fn of_spec(
    spec: &Value,
    old: &Value,
    name: Option<&str>,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    let at = path.child("accessModes");
    if items(&spec["accessModes"]).is_empty() {
        errors.push(Error::required(&at, ""));
    }
    pvc::access(&spec["accessModes"], &at, errors);
    let (policy, known) = (
        text(&spec["persistentVolumeReclaimPolicy"]),
        ["Delete", "Recycle", "Retain"],
    );
    let policy_at = path.child("persistentVolumeReclaimPolicy");
    if name.is_some() {
        capacity(&spec["capacity"], &path.child("capacity"), errors);
        if !policy.is_empty() && !known.contains(&policy) {
            errors.push(Error::not_supported(&policy_at, policy, known));
        }
        affinity(spec, old, path, errors);
    } else {
        if !matches!(policy, "" | "Retain") {
            let detail = "may only be Retain in the context of inline volumes";
            errors.push(Error::forbidden(&policy_at, detail));
        }
        if is_set(&spec["nodeAffinity"]) {
            errors.push(Error::forbidden(&path.child("nodeAffinity"), INLINE));
        }
    }
    source(spec, name, path, errors);
    let root = text(&spec["hostPath"]["path"]);
    if policy == "Recycle" && is_set(&spec["hostPath"]) && is_root(root) {
        let detail = "may not be 'recycle' for a hostPath mount of '/'";
        errors.push(Error::forbidden(&policy_at, detail));
    }
    if name.is_some() {
        pvc::class(spec, "storageClassName", path, errors);
        pvc::mode(spec, path, errors);
    } else {
        if !text(&spec["storageClassName"]).is_empty() {
            errors.push(Error::forbidden(&path.child("storageClassName"), INLINE));
        }
        if is_set(&spec["volumeMode"]) && spec["volumeMode"] != "Filesystem" {
            let detail =
                "may not specify volumeMode other than Filesystem in the context of inline volumes";
            errors.push(Error::forbidden(&path.child("volumeMode"), detail));
        }
    }
    // Kubernetes validates inline volumes with this feature off.
    if is_set(&spec["volumeAttributesClassName"]) && name.is_some() {
        if text(&spec["volumeAttributesClassName"]).is_empty() {
            let at = path.child("volumeAttributesClassName");
            errors.push(Error::required(&at, "an empty string is disallowed"));
        }
        pvc::class(spec, "volumeAttributesClassName", path, errors);
        if !is_set(&spec["csi"]) {
            let detail = "has to be specified when using volumeAttributesClassName";
            errors.push(Error::required(&path.child("csi"), detail));
        }
    }
}

/// Whether a path normalizes to `/`.
fn is_root(path: &str) -> bool {
    let mut depth = 0_usize;
    for step in path.split('/') {
        match step {
            "" | "." => {}
            ".." => depth = depth.saturating_sub(1),
            _ => depth += 1,
        }
    }
    path.starts_with('/') && depth == 0
}

fn capacity(capacity: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let count = map(capacity).count();
    if count == 0 {
        errors.push(Error::required(path, ""));
    }
    if count != 1 || !is_set(&capacity["storage"]) {
        let mut problem = Error::not_supported(path, capacity.clone(), ["storage"]);
        problem.shown = Some(json(capacity));
        errors.push(problem);
    }
    for (resource, value) in map(capacity) {
        let path = path.key(resource);
        errors.extend(pvc::basic(value, &path));
        errors.extend(positive(value, &path));
    }
}

fn affinity(spec: &Value, old: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (affinity, path) = (&spec["nodeAffinity"], path.child("nodeAffinity"));
    if !is_set(affinity) {
        return;
    }
    let path = path.child("required");
    if is_set(&affinity["required"]) {
        let had = pod::has_invalid_label_value(&old["nodeAffinity"]["required"]);
        pod::node_selector(&affinity["required"], had, &path, errors);
    } else {
        errors.push(Error::required(
            &path,
            "must specify required node constraints",
        ));
    }
}

fn source(spec: &Value, name: Option<&str>, path: &Path<'_>, errors: &mut Vec<Error>) {
    let mut has_one = false;
    for kind in SOURCES {
        let field = kind.field;
        let source = &spec[field];
        if !is_set(source) {
            continue;
        }
        // Kubernetes does not check `flexVolume` for an earlier source.
        if has_one && field != "flexVolume" {
            errors.push(kind.as_second(path));
            continue;
        }
        has_one = true;
        let at = path.child(kind.shown());
        if field == "iscsi" {
            block::persistent_iscsi(source, name.unwrap_or_default(), &at, errors);
        } else {
            (kind.check)(source, &at, errors);
        }
        if field == "local" && (name.is_none() || !is_set(&spec["nodeAffinity"])) {
            let at = path.child("nodeAffinity");
            errors.push(Error::required(&at, "Local volume requires node affinity"));
        }
    }
    if !has_one {
        errors.push(Error::required(path, "must specify a volume type"));
    }
}

/// Validates a PV update. The source is immutable.
pub(super) fn update(new: &Value, old: &Value) -> Vec<Error> {
    // Kubernetes validates twice, so errors repeat.
    let mut errors = check(new, old);
    errors.extend_from_within(..);
    let (spec, before) = (&new["spec"], &old["spec"]);
    let of = |spec: &Value| -> Value {
        let fields = SOURCES.iter().map(|kind| kind.field);
        let found = fields.filter(|field| is_set(&spec[*field]));
        found
            .map(|field| (field.to_owned(), spec[field].clone()))
            .collect()
    };
    let (mut now, was) = (of(spec), of(before));
    let secret = "controllerExpandSecretRef";
    if is_set(&was["csi"])
        && !is_set(&was["csi"][secret])
        && let Some(csi) = now["csi"].as_object_mut()
    {
        csi.remove(secret);
    }
    if !diff::same(&now, &was) {
        let diff = diff::of("PersistentVolumeSource", &was, &now);
        let detail = format!("spec.persistentvolumesource is immutable after creation\n{diff}");
        errors.push(Error::forbidden(
            &Path::new("spec.persistentvolumesource"),
            detail,
        ));
    }
    let path = Path::new("volumeMode");
    immutable(
        &spec["volumeMode"],
        &before["volumeMode"],
        &path,
        &mut errors,
    );
    let (affinity, was) = (&spec["nodeAffinity"], &before["nodeAffinity"]);
    if is_set(was) && !is_same_affinity(affinity, was) {
        let detail = "field is immutable, except for updating from beta label to GA";
        let shown = shown("VolumeNodeAffinity", affinity);
        errors.push(Error::invalid_shown(
            &Path::new("nodeAffinity"),
            shown,
            detail,
        ));
    }
    let class = "volumeAttributesClassName";
    if is_set(&before[class]) && !is_set(&spec[class]) {
        let detail = "update from non-nil value to nil is forbidden";
        errors.push(Error::forbidden(&SPEC.child(class), detail));
    }
    errors
}

/// Whether two node affinities are equal, apart from renamed beta labels.
fn is_same_affinity(now: &Value, was: &Value) -> bool {
    let newer = |key: &str| match key {
        "failure-domain.beta.kubernetes.io/zone" => "topology.kubernetes.io/zone",
        "failure-domain.beta.kubernetes.io/region" => "topology.kubernetes.io/region",
        "beta.kubernetes.io/os" => "kubernetes.io/os",
        "beta.kubernetes.io/arch" => "kubernetes.io/arch",
        "beta.kubernetes.io/instance-type" => "node.kubernetes.io/instance-type",
        _ => "",
    };
    let mut was = was.clone();
    let terms = was.pointer_mut("/required/nodeSelectorTerms");
    let terms = terms.and_then(Value::as_array_mut);
    for (at, term) in terms.into_iter().flatten().enumerate() {
        for list in ["matchExpressions", "matchFields"] {
            let now = &now["required"]["nodeSelectorTerms"][at][list];
            let all = term.get_mut(list).and_then(Value::as_array_mut);
            for (at, one) in all.into_iter().flatten().enumerate() {
                let key = &now[at]["key"];
                if !text(key).is_empty() && newer(text(&one["key"])) == text(key) {
                    one["key"] = key.clone();
                }
            }
        }
    }
    diff::same(now, &was)
}
