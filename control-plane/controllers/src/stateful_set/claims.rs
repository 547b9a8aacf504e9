//! StatefulSet PVCs: builds them from `volumeClaimTemplates`, and sets their owners by the retention policy.

#[cfg(test)]
mod tests;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;

use super::pod;
use crate::object::Metadata;
use crate::owner;

/// The name of a template's PVC for this ordinal.
#[must_use]
pub(crate) fn name(set: &StatefulSet, template: &PersistentVolumeClaim, ordinal: i32) -> String {
    format!("{}-{}-{ordinal}", template.name_any(), set.name_any())
}

/// The name of the pod that a PVC of this name belongs to, if it is one of the set's.
pub(super) fn pod_name(set: &StatefulSet, claim: &str) -> Option<String> {
    let mut templates = set.spec.volume_claim_templates.iter().flatten();
    templates.find_map(|template| {
        let rest = claim.strip_prefix(template.metadata.name.as_deref()?)?;
        let pod = rest.strip_prefix('-')?;
        let (parent, ordinal) = pod.rsplit_once('-')?;
        let is_member =
            set.metadata.name.as_deref() == Some(parent) && ordinal.parse::<u32>().is_ok();
        is_member.then(|| pod.to_owned())
    })
}

/// The PVCs that a pod needs.
pub(crate) fn for_pod(set: &StatefulSet, pod: Metadata<'_>) -> Vec<PersistentVolumeClaim> {
    let spec = &set.spec;
    let Some(ordinal) = pod::parse_ordinal(set, pod.name) else {
        return Vec::new();
    };
    let templates = spec.volume_claim_templates.iter().flatten();
    let claims = templates.map(|template| {
        let mut claim = template.clone();
        claim.metadata.name = Some(name(set, template, ordinal));
        claim.metadata.namespace = set.namespace();
        let selected = spec.selector.match_labels.clone().unwrap_or_default();
        claim.labels_mut().extend(selected);
        claim.status = None;
        claim.metadata.owner_references = wanted(set, pod).map(|owner| vec![owner]);
        claim
    });
    claims.collect()
}

/// The owner that the retention policy gives a PVC: the StatefulSet, a pod that is being scaled away, or none.
fn wanted(set: &StatefulSet, pod: Metadata<'_>) -> Option<OwnerReference> {
    let policy = set.spec.persistent_volume_claim_retention_policy.as_ref()?;
    let ordinal = pod::parse_ordinal(set, pod.name)?;
    let is_surplus = !pod::ordinals(set).contains(&ordinal);
    if is_surplus && deletes(&policy.when_scaled) {
        Some(owner::reference_to::<Pod>(pod)).filter(|owner| !owner.uid.is_empty())
    } else if deletes(&policy.when_deleted) {
        Some(owner::reference(set))
    } else {
        None
    }
}

/// The claim with the owner that it should have; `None` if it has. One with another controller gets no owner.
pub(crate) fn with_retention_owner(
    set: &StatefulSet,
    pod: Metadata<'_>,
    claim: &PersistentVolumeClaim,
) -> Option<PersistentVolumeClaim> {
    let mut owners = claim.owner_references().to_vec();
    owners.retain(|it| !is(it, "StatefulSet", &set.name_any()) && !is(it, "Pod", pod.name));
    if !owners.iter().any(|owner| owner.controller == Some(true)) {
        owners.extend(wanted(set, pod));
    }
    with_owners(claim, owners)
}

/// The claim without the owners that the policy does not allow; `None` if it has none. This is for a claim without a
/// pod, or of a set that is being deleted, which never gets a new owner.
pub(super) fn retained(
    set: &StatefulSet,
    claim: &PersistentVolumeClaim,
) -> Option<PersistentVolumeClaim> {
    let policy = set.spec.persistent_volume_claim_retention_policy.clone();
    let policy = policy.unwrap_or_default();
    let pod = pod_name(set, &claim.name_any())?;
    let mut owners = claim.owner_references().to_vec();
    owners.retain(|it| {
        (deletes(&policy.when_deleted) || !is(it, "StatefulSet", &set.name_any()))
            && (deletes(&policy.when_scaled) || !is(it, "Pod", &pod))
    });
    with_owners(claim, owners)
}

/// Whether a pod of this name owns the claim.
pub(super) fn is_owned_by_pod(claim: &PersistentVolumeClaim, pod: Metadata<'_>) -> bool {
    let mut owners = claim.owner_references().iter();
    owners.any(|owner| is(owner, "Pod", pod.name))
}

fn deletes(when: &Option<String>) -> bool {
    when.as_deref() == Some("Delete")
}

fn is(owner: &OwnerReference, kind: &str, name: &str) -> bool {
    owner.kind == kind && owner.name == name
}

/// `None` if the claim has these owners, in any order.
fn with_owners(
    claim: &PersistentVolumeClaim,
    owners: Vec<OwnerReference>,
) -> Option<PersistentVolumeClaim> {
    let known = claim.owner_references();
    if owners.len() == known.len() && owners.iter().all(|it| known.contains(it)) {
        return None;
    }
    let mut changed = claim.clone();
    changed.metadata.owner_references = Some(owners).filter(|owners| !owners.is_empty());
    Some(changed)
}
