//! API objects that a pod spec references: Secrets, ConfigMaps and others that a kubelet must fetch from the API
//! server (Kubernetes' `pkg/api/pod`).

use serde_json::Value;

use crate::admission::unstructured;

const CONTAINERS: [&str; 3] = ["initContainers", "containers", "ephemeralContainers"];

/// Volume types that reference a Secret by `secretRef`.
const BY_SECRET_REF: [&str; 7] = [
    "cephfs",
    "cinder",
    "flexVolume",
    "rbd",
    "scaleIO",
    "iscsi",
    "storageos",
];

/// Volume types that reference no API object.
const SELF_CONTAINED: [&str; 22] = [
    "awsElasticBlockStore",
    "azureDisk",
    "cephfs",
    "cinder",
    "downwardAPI",
    "emptyDir",
    "fc",
    "flexVolume",
    "flocker",
    "gcePersistentDisk",
    "gitRepo",
    "hostPath",
    "image",
    "iscsi",
    "nfs",
    "photonPersistentDisk",
    "portworxVolume",
    "quobyte",
    "rbd",
    "scaleIO",
    "storageos",
    "vsphereVolume",
];

/// Other volume types, with the name of the referenced resource for messages.
const REFERRING: [(&str, &str); 7] = [
    ("configMap", "configmaps (via configmap volumes)"),
    ("secret", "secrets (via secret volumes)"),
    ("csi", "csidrivers (via CSI volumes)"),
    ("glusterfs", "endpoints (via glusterFS volumes)"),
    ("persistentVolumeClaim", "persistentvolumeclaims"),
    (
        "ephemeral",
        "persistentvolumeclaims (via ephemeral volumes)",
    ),
    ("azureFile", "secrets (via azureFile volumes)"),
];

/// Projected volume sources, with the name of the referenced resource for messages.
const PROJECTED: [(&str, &str); 5] = [
    ("configMap", "configmaps (via projected volumes)"),
    ("secret", "secrets (via projected volumes)"),
    (
        "serviceAccountToken",
        "serviceaccounts (via projected volumes)",
    ),
    ("clusterTrustBundle", "clustertrustbundles"),
    ("podCertificate", "podcertificates"),
];

fn is_named(value: &Value, key: &str) -> bool {
    !unstructured::text(&value[key]).is_empty()
}

fn sources(volume: &Value) -> impl Iterator<Item = &Value> {
    unstructured::items(&volume["projected"]["sources"]).iter()
}

/// Whether any container has this kind of source in `envFrom` or `env`.
fn in_environment(spec: &Value, from: &str, key: &str) -> bool {
    let mut containers = CONTAINERS
        .iter()
        .flat_map(|field| unstructured::items(&spec[*field]));
    containers.any(|container| {
        unstructured::items(&container["envFrom"])
            .iter()
            .any(|source| is_named(&source[from], "name"))
            || unstructured::items(&container["env"])
                .iter()
                .any(|env| is_named(&env["valueFrom"][key], "name"))
    })
}

/// Whether a pod spec references a Secret.
#[must_use]
pub(crate) fn has_secrets(spec: &Value) -> bool {
    let by_volume = |volume: &Value| {
        is_named(&volume["azureFile"], "secretName")
            || is_named(&volume["secret"], "secretName")
            || is_named(&volume["csi"]["nodePublishSecretRef"], "name")
            || BY_SECRET_REF
                .iter()
                .any(|kind| is_named(&volume[*kind]["secretRef"], "name"))
            || sources(volume).any(|source| is_named(&source["secret"], "name"))
    };
    unstructured::items(&spec["imagePullSecrets"])
        .iter()
        .any(|secret| is_named(secret, "name"))
        || in_environment(spec, "secretRef", "secretKeyRef")
        || unstructured::items(&spec["volumes"]).iter().any(by_volume)
}

/// Whether a pod spec references a ConfigMap.
#[must_use]
pub(crate) fn has_config_maps(spec: &Value) -> bool {
    let by_volume = |volume: &Value| {
        is_named(&volume["configMap"], "name")
            || sources(volume).any(|source| is_named(&source["configMap"], "name"))
    };
    in_environment(spec, "configMapRef", "configMapKeyRef")
        || unstructured::items(&spec["volumes"]).iter().any(by_volume)
}

/// Returns the first API resource that a pod spec references, as named in messages.
///
/// # Errors
/// A volume has an unknown type.
pub(crate) fn to_api(spec: &Value) -> Result<Option<&'static str>, String> {
    if is_named(spec, "serviceAccountName") {
        return Ok(Some("serviceaccounts"));
    }
    if has_secrets(spec) {
        return Ok(Some("secrets"));
    }
    if has_config_maps(spec) {
        return Ok(Some("configmaps"));
    }
    if !unstructured::items(&spec["resourceClaims"]).is_empty() {
        return Ok(Some("resourceclaims"));
    }
    let known = |of: &Value, kinds: &[(&str, &'static str)]| {
        let found = kinds.iter().find(|(kind, _)| of[*kind].is_object());
        found.map(|(_, description)| *description)
    };
    for volume in unstructured::items(&spec["volumes"]) {
        let name = || api::status::text::quote(unstructured::text(&volume["name"]));
        if SELF_CONTAINED.iter().any(|kind| volume[*kind].is_object()) {
            continue;
        }
        if let Some(description) = known(volume, &REFERRING) {
            return Ok(Some(description));
        }
        if !volume["projected"].is_object() {
            return Err(format!("unknown volume type for volume  {}", name()));
        }
        for source in sources(volume) {
            if let Some(description) = known(source, &PROJECTED) {
                return Ok(Some(description));
            }
            if !source["downwardAPI"].is_object() {
                return Err(format!("unknown source for projected volume {}", name()));
            }
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests;
