//! Job pods: building them, and reading their completion index, tracking finalizer and failure state.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::batch::v1::{Job, JobSpec};
use k8s_openapi::api::core::v1::{Container, EnvVar, EnvVarSource, ObjectFieldSelector, Pod};
use kube::ResourceExt;

use crate::pods;

/// Keeps a pod until it has been counted.
pub const FINALIZER: &str = "batch.kubernetes.io/job-tracking";
const INDEX: &str = "batch.kubernetes.io/job-completion-index";
const FAILURES: &str = "batch.kubernetes.io/job-index-failure-count";
const IGNORED: &str = "batch.kubernetes.io/job-index-ignored-failure-count";
const VARIABLE: &str = "JOB_COMPLETION_INDEX";
/// The API server cuts a longer `generateName`, which would lose the index.
const MAX_PREFIX: usize = 58;

/// Whether a pod waits to be counted.
#[must_use]
pub fn is_tracked(pod: &Pod) -> bool {
    pod.finalizers()
        .iter()
        .any(|finalizer| finalizer == FINALIZER)
}

/// The index that a pod works on.
#[must_use]
pub fn index(pod: &Pod) -> Option<i32> {
    let index = pod.annotations().get(INDEX)?.parse().ok()?;
    (index >= 0).then_some(index)
}

/// Whether a pod has failed; one that is being deleted has, unless the job waits for its end.
#[must_use]
pub fn has_failed(spec: &JobSpec, pod: &Pod) -> bool {
    let waits = spec.pod_replacement_policy.as_deref() == Some("Failed");
    let is_ending = pod.metadata.deletion_timestamp.is_some() && pods::phase(pod) != "Succeeded";
    pods::phase(pod) == "Failed" || (is_ending && !waits)
}

/// How often the index of a pod had failed before: what counts, and what does not.
#[must_use]
pub fn failures(pod: &Pod) -> (i32, i32) {
    let number = |key: &str| {
        pod.annotations()
            .get(key)
            .and_then(|text| text.parse().ok())
    };
    (
        number(FAILURES).unwrap_or_default(),
        number(IGNORED).unwrap_or_default(),
    )
}

/// When a pod ended, as far as that is known.
#[must_use]
pub fn ended(pod: &Pod) -> Option<Timestamp> {
    let status = pod.status.as_ref()?;
    let ends: Option<Vec<Timestamp>> = status
        .container_statuses
        .iter()
        .flatten()
        .map(|it| {
            Some(
                it.state
                    .as_ref()?
                    .terminated
                    .as_ref()?
                    .finished_at
                    .as_ref()?
                    .0,
            )
        })
        .collect();
    let last = ends.and_then(|ends| ends.into_iter().max());
    let ready = pods::condition(pod, "Ready").filter(|ready| ready.status == "False");
    let unready = ready
        .and_then(|ready| ready.last_transition_time.as_ref())
        .map(|time| time.0);
    let grace = pod
        .metadata
        .deletion_grace_period_seconds
        .unwrap_or_default();
    let deleted = pod.metadata.deletion_timestamp.as_ref().map(|time| time.0);
    let deleted = deleted.map(|time| reconcile::time::sub(time, SignedDuration::from_secs(grace)));
    let created = pod.metadata.creation_timestamp.as_ref().map(|time| time.0);
    last.or(unready).or(deleted).or(created)
}

/// A new pod, for an index if the job has such; `before` are the failures of that index, if they count by index.
#[must_use]
pub fn new(job: &Job, index: Option<i32>, before: Option<(i32, i32)>) -> Pod {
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
