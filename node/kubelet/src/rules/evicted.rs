//! The status of an evicted pod: its reason, and under node pressure its `DisruptionTarget` condition.
//!
//! A pod that exceeds its own limits gets no condition: a Job's failure policy counts that as the pod's fault.

#[cfg(test)]
mod tests;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Pod, PodCondition, PodStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::base::pod::PodExt;
use crate::rules::status::seconds;

/// The reason in the status and the Event of an evicted pod.
pub(crate) const REASON: &str = "Evicted";
/// The grace period of an evicted pod, in seconds, unless the threshold is soft.
pub(crate) const GRACE: i64 = 1;
/// How the message of an eviction under node pressure begins.
pub(crate) const NODE_LOW: &str = "The node was low on resource";
const TYPE: &str = "DisruptionTarget";
/// The condition's reason, which distinguishes the kubelet's condition from those of controllers.
pub(crate) const DISRUPTION_REASON: &str = "TerminationByKubelet";

/// Adds the condition to a status that reports such an eviction.
pub(crate) fn mark_disruption(pod: &Pod, status: &mut PodStatus, now: Timestamp) {
    let message = status.message.as_deref().unwrap_or_default();
    if status.reason.as_deref() != Some(REASON) || !message.starts_with(NODE_LOW) {
        return;
    }
    let conditions = status.conditions.get_or_insert_default();
    if (conditions.iter()).any(|it| it.reason.as_deref() == Some(DISRUPTION_REASON)) {
        return;
    }
    conditions.retain(|condition| condition.type_ != TYPE);
    conditions.push(PodCondition {
        type_: TYPE.to_owned(),
        status: "True".to_owned(),
        reason: Some(DISRUPTION_REASON.to_owned()),
        message: status.message.clone(),
        last_probe_time: None,
        last_transition_time: Some(Time(seconds(now))),
        observed_generation: pod.generation(),
    });
}
