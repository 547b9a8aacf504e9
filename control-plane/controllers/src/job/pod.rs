//! Job pods: building them, and reading their completion index, tracking finalizer and failure state.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::batch::v1::{Job, JobSpec};
use k8s_openapi::api::core::v1::{Container, EnvVar, EnvVarSource, ObjectFieldSelector, Pod};
use kube::ResourceExt;

use crate::pod_summary::PodSummary;
use crate::pods;

/// The tracking finalizer, which keeps a pod until it has been counted.
pub(crate) const FINALIZER: &str = "batch.kubernetes.io/job-tracking";
const INDEX: &str = "batch.kubernetes.io/job-completion-index";
const FAILURES: &str = "batch.kubernetes.io/job-index-failure-count";
const IGNORED: &str = "batch.kubernetes.io/job-index-ignored-failure-count";
const VARIABLE: &str = "JOB_COMPLETION_INDEX";
/// The API server cuts a longer `generateName`, which would lose the index.
const MAX_PREFIX: usize = 58;

/// Whether a pod waits to be counted.
pub(crate) fn has_tracking_finalizer(pod: &PodSummary) -> bool {
    pod.finalizers
        .iter()
        .any(|finalizer| finalizer == FINALIZER)
}

/// Whether a pod counts as failed. A terminating one does, unless `podReplacementPolicy` is `Failed`.
pub(crate) fn is_failed(spec: &JobSpec, pod: &PodSummary) -> bool {
    let waits = spec.pod_replacement_policy.as_deref() == Some("Failed");
    let is_deleted = pod.deletion_timestamp.is_some() && pods::phase(pod) != "Succeeded";
    pods::phase(pod) == "Failed" || (is_deleted && !waits)
}

/// When a pod finished, or the closest time that is known.
pub(crate) fn finish_time(pod: &PodSummary) -> Option<Timestamp> {
    let unready = pod
        .readiness_changed
        .filter(|_| pods::readiness(pod) == Some("False"));
    let grace = SignedDuration::from_secs(pod.deletion_grace_period_seconds);
    let deleted = pod
        .deletion_timestamp
        .map(|time| reconcile::time::sub(time, grace));
    pod.finished_at
        .or(unready)
        .or(deleted)
        .or(pod.creation_timestamp)
}

/// A new pod. `index` is set for an indexed Job, and `before` has its earlier failures under `backoffLimitPerIndex`.
#[must_use]
pub(crate) fn new(job: &Job, index: Option<i32>, before: Option<(i32, i32)>) -> Pod {
    let template = job.spec.clone().unwrap_or_default().template;
    let mut pod = pods::from_template(&template, job);
    let finalizers = pod.finalizers_mut();
    if !finalizers.iter().any(|it| it == FINALIZER) {
        finalizers.push(FINALIZER.to_owned());
    }
    let Some(index) = index else { return pod };
    let name = job.name_any();
    let suffix = format!("-{index}-");
    let start = name.get(..MAX_PREFIX - suffix.len()).unwrap_or(&name);
    pod.metadata.generate_name = Some(format!("{start}{suffix}"));
    pod.annotations_mut()
        .insert(INDEX.to_owned(), index.to_string());
    pod.labels_mut().insert(INDEX.to_owned(), index.to_string());
    if let Some((counted, ignored)) = before {
        pod.annotations_mut()
            .insert(FAILURES.to_owned(), counted.to_string());
        if ignored > 0 {
            pod.annotations_mut()
                .insert(IGNORED.to_owned(), ignored.to_string());
        }
    }
    let spec = pod.spec.get_or_insert_default();
    spec.hostname = Some(format!("{name}-{index}"));
    let before = spec.init_containers.iter_mut().flatten();
    spec.containers
        .iter_mut()
        .chain(before)
        .for_each(add_index_env);
    pod
}

/// Adds the completion index variable to a container's environment.
fn add_index_env(container: &mut Container) {
    let variables = container.env.get_or_insert_default();
    if variables.iter().any(|variable| variable.name == VARIABLE) {
        return;
    }
    variables.push(EnvVar {
        name: VARIABLE.to_owned(),
        value_from: Some(EnvVarSource {
            field_ref: Some(ObjectFieldSelector {
                api_version: None,
                field_path: format!("metadata.labels['{INDEX}']"),
            }),
            ..EnvVarSource::default()
        }),
        ..EnvVar::default()
    });
}
