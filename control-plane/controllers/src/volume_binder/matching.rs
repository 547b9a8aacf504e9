//! Finds the PersistentVolume that best matches a PersistentVolumeClaim.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use api::quantity::Quantity;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
use kube::ResourceExt;

use crate::selector::Selector;

const OLD_CLASS: &str = "volume.beta.kubernetes.io/storage-class";

/// The PVC's StorageClass; `None` if it is unset, empty if it is explicitly none.
#[must_use]
pub(crate) fn class_of(claim: &PersistentVolumeClaim) -> Option<String> {
    let old = claim.annotations().get(OLD_CLASS).cloned();
    old.or_else(|| claim.spec.as_ref()?.storage_class_name.clone())
}

fn class(volume: &PersistentVolume) -> String {
    let old = volume.annotations().get(OLD_CLASS).cloned();
    let class = old.or_else(|| volume.spec.as_ref()?.storage_class_name.clone());
    class.unwrap_or_default()
}

/// Whether a PV is pre-bound or bound to a PVC.
#[must_use]
pub(crate) fn is_for(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> bool {
    let Some(wanted) = volume
        .spec
        .as_ref()
        .and_then(|spec| spec.claim_ref.as_ref())
    else {
        return false;
    };
    let uid = wanted.uid.as_deref().unwrap_or_default();
    wanted.name == claim.metadata.name
        && wanted.namespace == claim.metadata.namespace
        && (uid.is_empty() || Some(uid) == claim.metadata.uid.as_deref())
}

/// Whether a volume's `claimRef` is unset or names this claim.
pub(super) fn is_open_to(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> bool {
    let spec = volume.spec.as_ref();
    spec.is_none_or(|spec| spec.claim_ref.is_none()) || is_for(volume, claim)
}

/// The PV's capacity in bytes.
fn size(volume: &PersistentVolume) -> i64 {
    let capacity = volume.spec.as_ref().and_then(|spec| spec.capacity.as_ref());
    let storage = capacity.and_then(|capacity| capacity.get("storage"));
    storage.map_or(0, |storage| bytes(&storage.0))
}

fn bytes(text: &str) -> i64 {
    Quantity::parse(text).map_or(0, |quantity| quantity.value())
}

pub(super) fn is_too_small(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> bool {
    let resources = claim.spec.as_ref().and_then(|it| it.resources.as_ref());
    let request = resources.and_then(|it| it.requests.as_ref()?.get("storage"));
    request.is_some_and(|request| size(volume) < bytes(&request.0))
}

/// Why a volume cannot serve a claim, with the same message as in Kubernetes.
#[derive(Debug, thiserror::Error)]
pub(super) enum Mismatch {
    #[error("the volume is marked for deletion {0:?}")]
    Deleting(String),
    #[error("requested PV is too small")]
    TooSmall,
    #[error("{0} does not match")]
    Class(&'static str),
    #[error("incompatible {0}")]
    Mode(&'static str),
}

/// Checks whether a volume can serve a claim. One that is reserved for the claim may be of any class.
pub(super) fn check(
    volume: &PersistentVolume,
    claim: &PersistentVolumeClaim,
) -> Result<(), Mismatch> {
    let wanted = claim.spec.clone().unwrap_or_default();
    let spec = volume.spec.clone().unwrap_or_default();
    let mode = |mode: Option<String>| mode.unwrap_or_else(|| "Filesystem".to_owned());
    let modes = spec.access_modes.unwrap_or_default();
    let needed = wanted.access_modes.unwrap_or_default();
    let mismatch = if volume.metadata.deletion_timestamp.is_some() {
        Mismatch::Deleting(volume.name_any())
    } else if is_too_small(volume, claim) {
        Mismatch::TooSmall
    } else if !is_for(volume, claim) && class(volume) != class_of(claim).unwrap_or_default() {
        Mismatch::Class("storageClassName")
    } else if wanted.volume_attributes_class_name.unwrap_or_default()
        != spec.volume_attributes_class_name.unwrap_or_default()
    {
        Mismatch::Class("volumeAttributesClassName")
    } else if mode(wanted.volume_mode) != mode(spec.volume_mode) {
        Mismatch::Mode("volumeMode")
    } else if !needed.iter().all(|mode| modes.contains(mode)) {
        Mismatch::Mode("accessMode")
    } else {
        return Ok(());
    };
    Err(mismatch)
}

/// The PV that is pre-bound to a PVC, or else the smallest match. With `is_delayed` (`WaitForFirstConsumer`), the
/// scheduler chooses among the free PVs instead.
#[must_use]
pub(crate) fn find(
    claim: &PersistentVolumeClaim,
    volumes: &[Arc<PersistentVolume>],
    is_delayed: bool,
) -> Option<Arc<PersistentVolume>> {
    let fitting = || volumes.iter().filter(|volume| check(volume, claim).is_ok());
    if let Some(own) = fitting().find(|volume| is_for(volume, claim)) {
        return Some(own.clone());
    }
    if is_delayed {
        return None;
    }
    let selector = claim.spec.as_ref().and_then(|spec| spec.selector.as_ref());
    let selector = selector.map(|selector| Selector::new(Some(selector)));
    let is_free = |volume: &&Arc<PersistentVolume>| {
        let is_taken = volume
            .spec
            .as_ref()
            .is_some_and(|spec| spec.claim_ref.is_some());
        let phase = volume
            .status
            .as_ref()
            .and_then(|status| status.phase.as_deref());
        !is_taken && phase == Some("Available")
    };
    fitting()
        .filter(is_free)
        .filter(|volume| {
            selector
                .as_ref()
                .is_none_or(|selector| selector.matches(&***volume))
        })
        .min_by_key(|volume| {
            let modes = volume
                .spec
                .as_ref()
                .and_then(|spec| spec.access_modes.as_ref());
            (modes.map_or(0, Vec::len), size(volume), volume.name_any())
        })
        .cloned()
}
