//! Deployment status conditions, with the same reasons and messages as Kubernetes.

use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{Deployment, DeploymentCondition, DeploymentStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

pub(super) const PROGRESSING: &str = "Progressing";
pub(super) const TIMED_OUT: &str = "ProgressDeadlineExceeded";
const PAUSED: &str = "DeploymentPaused";

/// `progressDeadlineSeconds`; `None` if there is no deadline.
pub(super) fn deadline(deployment: &Deployment) -> Option<i32> {
    let seconds = deployment.spec.progress_deadline_seconds?;
    (seconds != i32::MAX).then_some(seconds)
}

/// The condition of this type.
pub(super) fn find<'a>(
    status: &'a DeploymentStatus,
    kind: &str,
) -> Option<&'a DeploymentCondition> {
    let mut all = status.conditions.iter().flatten();
    all.find(|condition| condition.type_.as_deref() == Some(kind))
}

/// A condition with `now` as its times.
pub(super) fn condition(
    kind: &str,
    status: &str,
    reason: &str,
    message: impl Into<String>,
    now: Timestamp,
) -> DeploymentCondition {
    DeploymentCondition {
        last_transition_time: Some(Time(now)),
        last_update_time: Some(Time(now)),
        message: Some(message.into()),
        reason: Some(reason.to_owned()),
        status: Some(status.to_owned()),
        type_: Some(kind.to_owned()),
    }
}

/// Sets a condition, unless its status and reason are unchanged.
pub(super) fn set(status: &mut DeploymentStatus, mut new: DeploymentCondition) {
    let kind = new.type_.clone().unwrap_or_default();
    if let Some(old) = find(status, &kind)
        && old.status == new.status
    {
        if old.reason == new.reason {
            return;
        }
        new.last_transition_time
            .clone_from(&old.last_transition_time);
    }
    remove(status, &kind);
    status.conditions.get_or_insert_default().push(new);
}

/// Removes a condition.
pub(super) fn remove(status: &mut DeploymentStatus, kind: &str) {
    if let Some(all) = &mut status.conditions {
        all.retain(|condition| condition.type_.as_deref() != Some(kind));
        if all.is_empty() {
            status.conditions = None;
        }
    }
}

/// Sets the condition of a paused or resumed Deployment, so that paused time does not count towards the deadline.
pub(super) fn sync_paused(deployment: &mut Deployment, now: Timestamp) {
    if deadline(deployment).is_none() {
        return;
    }
    let is_paused = deployment.spec.paused == Some(true);
    let status = deployment.status.get_or_insert_default();
    let reason = find(status, PROGRESSING).and_then(|it| it.reason.as_deref());
    let (reason, message) = match (is_paused, reason) {
        (_, Some(TIMED_OUT)) | (true, Some(PAUSED)) => return,
        (true, _) => (PAUSED, "Deployment is paused"),
        (false, Some(PAUSED)) => ("DeploymentResumed", "Deployment is resumed"),
        (false, _) => return,
    };
    set(
        status,
        condition(PROGRESSING, "Unknown", reason, message, now),
    );
}
