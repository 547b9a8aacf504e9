//! StatefulSet pod identity: names, ordinals, labels and volumes.

use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{ControllerRevision, StatefulSet};
use k8s_openapi::api::core::v1::{PersistentVolumeClaimVolumeSource, Pod, Volume};
use kube::ResourceExt;

use super::claims;
use crate::object::Object as _;
use crate::pod_summary::PodSummary;
use crate::{history, pods};

/// The label with the name of a pod, so that a service can choose one.
const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";
const INDEX: &str = "apps.kubernetes.io/pod-index";

/// The ordinal in a pod's name, if the name belongs to this StatefulSet.
pub(crate) fn parse_ordinal(set: &StatefulSet, name: &str) -> Option<i32> {
    let (parent, number) = name.rsplit_once('-')?;
    let is_number = number.bytes().all(|byte| byte.is_ascii_digit());
    number
        .parse()
        .ok()
        .filter(|_| is_number && parent == set.metadata().name)
}

/// The ordinals of the desired pods.
#[must_use]
pub(crate) fn ordinals(set: &StatefulSet) -> std::ops::Range<i32> {
    let start = set
        .spec
        .ordinals
        .as_ref()
        .and_then(|it| it.start)
        .unwrap_or_default();
    start..start.saturating_add(set.spec.replicas.unwrap_or(1))
}

/// The name of the revision that a pod was made from.
pub(crate) fn revision_name(pod: &PodSummary) -> &str {
    pod.labels.get(history::HASH).map_or("", String::as_str)
}

/// Whether a pod is available and not terminating.
pub(crate) fn is_healthy(set: &StatefulSet, pod: &PodSummary, now: Timestamp) -> bool {
    let seconds = set.spec.min_ready_seconds;
    pod.deletion_timestamp.is_none() && pods::is_available(pod, seconds.unwrap_or_default(), now)
}

/// The pod with this ordinal and revision.
#[must_use]
pub(crate) fn new(set: &StatefulSet, revision: &ControllerRevision, ordinal: i32) -> Pod {
    let spec = set.spec.clone();
    let template = history::stored(revision).unwrap_or(spec.template);
    let mut pod = pods::from_template(&template, set);
    let name = format!("{}-{ordinal}", set.name_any());
    pod.metadata.name = Some(name.clone());
    pod.labels_mut()
        .insert(history::HASH.to_owned(), revision.name_any());
    let inner = pod.spec.get_or_insert_default();
    inner.hostname = Some(name);
    inner.subdomain = spec.service_name;
    correct(set, &mut pod);
    pod
}

/// Sets the identity labels and volumes of a pod's ordinal. An adopted pod may lack them.
pub(crate) fn correct(set: &StatefulSet, pod: &mut Pod) {
    let Some(ordinal) = parse_ordinal(set, &pod.name_any()) else {
        return;
    };
    let name = pod.name_any();
    pod.labels_mut().insert(POD_NAME.to_owned(), name);
    pod.labels_mut()
        .insert(INDEX.to_owned(), ordinal.to_string());
    let templates = set.spec.volume_claim_templates.clone().unwrap_or_default();
    let spec = pod.spec.get_or_insert_default();
    let mut volumes: Vec<Volume> = templates
        .iter()
        .map(|template| Volume {
            name: template.name_any(),
            persistent_volume_claim: Some(PersistentVolumeClaimVolumeSource {
                claim_name: claims::name(set, template, ordinal),
                read_only: None,
            }),
            ..Volume::default()
        })
        .collect();
    let others = spec.volumes.take().unwrap_or_default().into_iter();
    let is_other = |volume: &Volume| !templates.iter().any(|it| it.name_any() == volume.name);
    volumes.extend(others.filter(is_other));
    spec.volumes = Some(volumes).filter(|volumes| !volumes.is_empty());
}

/// Whether a pod has the name label and the PVCs of its ordinal.
pub(crate) fn has_identity(set: &StatefulSet, pod: &PodSummary) -> bool {
    let claims = claims::for_pod(set, pod.metadata());
    let has = |name: &str| {
        pod.claims
            .iter()
            .any(|it| it.ephemeral.is_none() && it.claim_name == name)
    };
    pod.labels.get(POD_NAME) == Some(&pod.name) && claims.iter().all(|claim| has(&claim.name_any()))
}
