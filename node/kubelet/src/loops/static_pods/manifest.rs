//! Converts a static pod manifest to the pod that runs, and that pod to its mirror pod.

#[cfg(test)]
mod tests;

use std::path::Path;

use api::schema::builtin;
use api::{defaults, wire};
use k8s_openapi::api::core::v1::{Pod, PodStatus, Toleration};
use sha2::{Digest as _, Sha256};

use crate::base::pod::{CONFIG_SOURCE, PodExt};

/// The annotation of a mirror pod, with the UID of its static pod.
pub(crate) const MIRROR: &str = "kubernetes.io/config.mirror";
/// The annotation with the UID of a static pod.
const HASH: &str = "kubernetes.io/config.hash";
/// The annotation with the time at which the kubelet found a manifest.
const SEEN: &str = "kubernetes.io/config.seen";

/// Why a manifest is skipped.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error(transparent)]
    Read(#[from] std::io::Error),
    #[error(transparent)]
    Decode(#[from] wire::DecodeError),
    #[error(transparent)]
    Convert(#[from] serde_json::Error),
    #[error("built-in schema has no Pod type")]
    NoSchema,
    #[error("manifest kind is not Pod")]
    NotAPod,
    #[error("manifest has no metadata.name")]
    NoName,
}

/// Whether a pod is a mirror pod.
#[must_use]
pub(crate) fn is_mirror(pod: &Pod) -> bool {
    let annotations = pod.metadata.annotations.as_ref();
    annotations.is_some_and(|all| all.contains_key(MIRROR))
}

/// Decodes a static pod's manifest. The UID is a hash of it, so a changed manifest is a new pod.
pub(super) fn pod(manifest: &[u8], path: &Path, node: &str) -> Result<Pod, Error> {
    let id = builtin().named("io.k8s.api.core.v1.Pod");
    let id = id.ok_or(Error::NoSchema)?;
    let read = wire::yaml::read(builtin(), id, manifest)?;
    let mut tree = read.value;
    if tree.get("kind").and_then(serde_json::Value::as_str) != Some("Pod") {
        return Err(Error::NotAPod);
    }
    defaults::apply(id, &mut tree);
    let mut pod: Pod = serde_json::from_value(tree)?;
    if pod.name().is_empty() {
        return Err(Error::NoName);
    }
    let uid = uid(manifest, path, node);
    let metadata = &mut pod.metadata;
    metadata.name = metadata.name.take().map(|name| format!("{name}-{node}"));
    metadata
        .namespace
        .get_or_insert_with(|| "default".to_owned());
    metadata.uid = Some(uid.clone());
    let annotations = metadata.annotations.get_or_insert_default();
    annotations.insert(CONFIG_SOURCE.to_owned(), "file".to_owned());
    annotations.insert(SEEN.to_owned(), format!("{:.9}", jiff::Timestamp::now()));
    annotations.insert(HASH.to_owned(), uid);
    let spec = pod.spec.get_or_insert_default();
    spec.node_name = Some(node.to_owned());
    // Taints must not evict it, since no controller would recreate it.
    spec.tolerations.get_or_insert_default().push(Toleration {
        operator: Some("Exists".to_owned()),
        effect: Some("NoExecute".to_owned()),
        ..Toleration::default()
    });
    pod.status = Some(PodStatus {
        phase: Some("Pending".to_owned()),
        ..PodStatus::default()
    });
    Ok(pod)
}

/// The mirror pod, without its owner reference.
pub(super) fn mirror(pod: &Pod) -> Pod {
    let mut mirror_pod = pod.clone();
    let uid = mirror_pod.metadata.uid.take().unwrap_or_default();
    let annotations = mirror_pod.metadata.annotations.get_or_insert_default();
    annotations.insert(MIRROR.to_owned(), uid);
    mirror_pod.status = None;
    mirror_pod
}

/// 32 hex digits, like the UIDs of static pods in Kubernetes.
fn uid(manifest: &[u8], path: &Path, node: &str) -> String {
    let mut hasher = Sha256::new();
    for part in [
        manifest,
        path.as_os_str().as_encoded_bytes(),
        node.as_bytes(),
    ] {
        hasher.update(part.len().to_le_bytes());
        hasher.update(part);
    }
    data_encoding::HEXLOWER.encode(&hasher.finalize()[..16])
}
