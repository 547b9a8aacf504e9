//! StatefulSet PVCs: builds them from `volumeClaimTemplates`, and sets their owners by the retention policy.

#[cfg(test)]
mod tests;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;

use super::pod;
use crate::owner;

/// The name of the claim that a pod of this number has by a template.
#[must_use]
pub fn name(set: &StatefulSet, template: &PersistentVolumeClaim, ordinal: i32) -> String {
    format!("{}-{}-{ordinal}", template.name_any(), set.name_any())
}

/// The claims that a pod is to have.
#[must_use]
pub fn of(set: &StatefulSet, pod: &Pod) -> Vec<PersistentVolumeClaim> {
    let spec = set.spec.clone();
    let Some(ordinal) = pod::ordinal(set, pod) else {
        return Vec::new();
    };
    let templates = spec.volume_claim_templates.unwrap_or_default().into_iter();
    let claims = templates.map(|template| {
        let mut claim = template.clone();
        claim.metadata.name = Some(name(set, &template, ordinal));
        claim.metadata.namespace = set.namespace();
        let selected = spec.selector.match_labels.clone().unwrap_or_default();
        claim.labels_mut().extend(selected);
        claim.status = None;
        claim.metadata.owner_references = wanted(set, pod).map(|owner| vec![owner]);
        claim
    });
    claims.collect()
}

/// Who a claim is to go with: the set, the pod that is too many now, or nobody.
fn wanted(set: &StatefulSet, pod: &Pod) -> Option<OwnerReference> {
    let policy = set.spec.persistent_volume_claim_retention_policy.as_ref()?;
    let deletes = |when: &Option<String>| when.as_deref() == Some("Delete");
    let ordinal = pod::ordinal(set, pod)?;
    let is_surplus = !pod::ordinals(set).contains(&ordinal);
    if is_surplus && deletes(&policy.when_scaled) {
        Some(owner::reference(pod)).filter(|owner| !owner.uid.is_empty())
    } else if deletes(&policy.when_deleted) {
        Some(owner::reference(set))
    } else {
        None
    }
}

/// The claim with the owner that it should have; `None` if it has, or if it belongs to somebody else.
#[must_use]
pub fn owned(
    set: &StatefulSet,
    pod: &Pod,
    claim: &PersistentVolumeClaim,
) -> Option<PersistentVolumeClaim> {
    let is_own = |owner: &OwnerReference| {
        let of = |kind: &str, name: String| owner.kind == kind && owner.name == name;
        of("StatefulSet", set.name_any()) || of("Pod", pod.name_any())
    };
    let known = claim.owner_references();
    let mut owners: Vec<_> = known
        .iter()
        .filter(|owner| !is_own(owner))
        .cloned()
        .collect();
    let wanted = wanted(set, pod);
    if wanted.is_some() && owners.iter().any(|owner| owner.controller == Some(true)) {
        return None;
    }
    owners.extend(wanted);
    let mut changed = claim.clone();
    changed.metadata.owner_references = Some(owners.clone()).filter(|owners| !owners.is_empty());
    (owners != known).then_some(changed)
}
