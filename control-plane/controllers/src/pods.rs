//! Pod helpers for the workload controllers: phase, readiness and availability, creation, deletion and slow start.
//!
//! Source of the rules: Kubernetes, `pkg/controller/controller_utils.go` and `pkg/api/v1/pod`.

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::{Pod, PodTemplateSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{Client, ResourceExt};
use reconcile::Error;
use reconcile::events::{EventType, Recorder};
use serde_json::json;

use crate::owner;
use crate::pod_summary::PodSummary;
use crate::shared_informer::{Change, Grace, Kind, SharedInformer};

/// The longest valid `generateName`.
const MAX_PREFIX_LENGTH: usize = 253;

/// The phase of a pod; empty if it has none.
pub(crate) fn phase(pod: &PodSummary) -> &str {
    &pod.phase
}

/// Whether the pod is in a terminal phase.
pub(crate) fn is_finished(pod: &PodSummary) -> bool {
    matches!(phase(pod), "Succeeded" | "Failed")
}

/// Whether the pod is neither finished nor being deleted.
pub(crate) fn is_active(pod: &PodSummary) -> bool {
    !is_finished(pod) && pod.deletion_timestamp.is_none()
}

/// Whether it is being deleted and may still run.
pub(crate) fn is_terminating(pod: &PodSummary) -> bool {
    !is_finished(pod) && pod.deletion_timestamp.is_some()
}

/// The status of the condition `Ready`.
pub(crate) fn readiness(pod: &PodSummary) -> Option<&str> {
    let ready = pod.conditions.iter().find(|it| it.type_ == "Ready")?;
    Some(&ready.status)
}

/// Whether its condition `Ready` is true.
pub(crate) fn is_ready(pod: &PodSummary) -> bool {
    readiness(pod) == Some("True")
}

/// Since when it has been ready.
pub(crate) fn ready_since(pod: &PodSummary) -> Option<Timestamp> {
    pod.readiness_changed.filter(|_| is_ready(pod))
}

/// Whether the pod has been ready for `min_ready_seconds`.
pub(crate) fn is_available(pod: &PodSummary, min_ready_seconds: i32, now: Timestamp) -> bool {
    is_ready(pod) && available_in(pod, min_ready_seconds, now).is_none_or(|left| left.is_zero())
}

/// How long it takes until a ready pod is available; `None` if that is not known, or not needed.
pub(crate) fn available_in(
    pod: &PodSummary,
    min_ready_seconds: i32,
    now: Timestamp,
) -> Option<Duration> {
    if min_ready_seconds <= 0 {
        return None;
    }
    let at = reconcile::time::add(
        ready_since(pod)?,
        SignedDuration::from_secs(min_ready_seconds.into()),
    );
    Some(Duration::try_from(now.duration_until(at)).unwrap_or_default())
}

/// How long it takes until the next of these pods becomes available.
pub(crate) fn next_available_in(
    pods: &[Arc<PodSummary>],
    min_ready_seconds: Option<i32>,
    now: Timestamp,
) -> Option<Duration> {
    let seconds = min_ready_seconds?;
    let waits = pods.iter().filter_map(|it| available_in(it, seconds, now));
    waits.filter(|left| !left.is_zero()).min()
}

/// Whether a change can affect the number of its owner's pods, or how many of them are ready or available.
pub(crate) fn affects_owner(change: &Change<PodSummary>) -> bool {
    let (Some(old), Some(new)) = (&change.old, &change.new) else {
        return true;
    };
    old.labels != new.labels
        || old.owners != new.owners
        || old.deletion_timestamp.is_some() != new.deletion_timestamp.is_some()
        || is_finished(old) != is_finished(new)
        || is_ready(old) != is_ready(new)
        || ready_since(old) != ready_since(new)
}

/// The node that a pod is on; empty if it has none yet.
pub(crate) fn node(pod: &PodSummary) -> &str {
    &pod.node
}

/// The names of the PVCs that a pod's volumes refer to.
pub(crate) fn claim_names(pod: &PodSummary) -> impl Iterator<Item = String> {
    pod.claims.iter().map(|it| it.claim_name.clone())
}

/// A pod from the template of `parent`, with a `generateName`.
pub(crate) fn from_template<O: Kind>(template: &PodTemplateSpec, parent: &O) -> Pod {
    let of = template.metadata.clone().unwrap_or_default();
    let mut prefix = format!("{}-", parent.name_any());
    if prefix.len() > MAX_PREFIX_LENGTH {
        prefix = parent.name_any();
    }
    Pod {
        metadata: ObjectMeta {
            namespace: parent.namespace(),
            generate_name: Some(prefix),
            labels: of.labels,
            annotations: of.annotations,
            finalizers: of.finalizers,
            owner_references: Some(vec![owner::reference(parent)]),
            ..ObjectMeta::default()
        },
        spec: template.spec.clone(),
        status: None,
    }
}

/// Creates a pod for `parent` and emits an Event.
///
/// # Errors
///
/// If the creation fails, except in a terminating namespace, which yields `None`.
pub(crate) async fn create<O: Kind>(
    client: &Client,
    informer: &SharedInformer<PodSummary>,
    events: &Recorder,
    parent: &O,
    pod: &Pod,
) -> Result<Option<PodSummary>, Error> {
    match informer.create(client, pod).await {
        Ok(created) => {
            let message = format!("Created pod: {}", created.name);
            events.record(parent, EventType::Normal, "SuccessfulCreate", message);
            Ok(Some(created))
        }
        Err(error) if error.is_namespace_terminating() => Ok(None),
        Err(error) => {
            let message = format!("Error creating: {error}");
            events.record(parent, EventType::Warning, "FailedCreate", message);
            Err(error)
        }
    }
}

/// Deletes a pod of `parent` and emits an Event. NotFound counts as success.
///
/// # Errors
///
/// If it cannot be deleted.
pub(crate) async fn delete<O: Kind>(
    client: &Client,
    informer: &SharedInformer<PodSummary>,
    events: &Recorder,
    parent: &O,
    pod: &PodSummary,
) -> Result<(), Error> {
    match informer.delete(client, pod, Grace::Own).await {
        Ok(()) => {
            let message = format!("Deleted pod: {}", pod.name);
            events.record(parent, EventType::Normal, "SuccessfulDelete", message);
            Ok(())
        }
        Err(error) if error.is_not_found() => Ok(()),
        Err(error) => {
            let message = format!("Error deleting: {error}");
            events.record(parent, EventType::Warning, "FailedDelete", message);
            Err(error)
        }
    }
}

/// Slow start: runs `act` `count` times in batches of 1, 2, 4 and so on, so that an error common to all happens once
/// rather than `count` times.
///
/// # Errors
///
/// The first error; later batches are skipped.
pub(crate) async fn slow_start<F, Fut>(count: usize, act: F) -> Result<(), Error>
where
    F: Fn(usize) -> Fut,
    Fut: Future<Output = Result<(), Error>>,
{
    let (mut done, mut batch) = (0, 1);
    while done < count {
        let now = batch.min(count - done);
        let ended = futures::future::join_all((done..done + now).map(&act)).await;
        ended.into_iter().collect::<Result<(), Error>>()?;
        done += now;
        batch *= 2;
    }
    Ok(())
}

/// How many pods of a template one reconcile may create: `most`, or fewer if they are large. It holds them all in memory,
/// and their creation causes the next reconcile.
pub(crate) fn burst(template: &PodTemplateSpec, most: usize) -> usize {
    const BYTES: usize = 4 << 20;
    if most <= 1 {
        return most;
    }
    let size = serde_json::to_vec(template).map_or(0, |json| json.len());
    (BYTES / size.max(1)).clamp(1, most)
}

/// Patches one condition of a pod (type, status, reason, message), and its phase if `phase` is given.
///
/// # Errors
///
/// If the request fails.
pub(crate) async fn set_condition(
    client: &Client,
    informer: &SharedInformer<PodSummary>,
    pod: &PodSummary,
    condition: Option<(&str, &str, &str, &str)>,
    phase: Option<&str>,
) -> Result<PodSummary, Error> {
    let mut patch = json!({"metadata": {"uid": pod.uid}, "status": {}});
    if let Some((kind, status, reason, message)) = condition {
        let mut updated = json!({
            "type": kind,
            "status": status,
            "observedGeneration": pod.generation,
            "lastTransitionTime": crate::object::now(),
        });
        if !reason.is_empty() {
            updated["reason"] = reason.into();
            updated["message"] = message.into();
        }
        patch["status"]["conditions"] = json!([updated]);
    }
    if let Some(phase) = phase {
        patch["status"]["phase"] = phase.into();
        patch["status"]["observedGeneration"] = pod.generation.into();
    }
    informer.patch_status(client, pod, &patch).await
}
