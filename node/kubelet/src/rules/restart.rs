//! Restart policy evaluation: decides whether a container that is not running is restarted.
//!
//! A container's `restartPolicyRules` take precedence over its `restartPolicy`, and that over the pod's.

pub(crate) mod forced;

use k8s_openapi::api::core::v1::{Container, Pod};

use crate::base::observed::{RuntimeContainer, RuntimePodStatus};
use crate::base::pod::{Kind, Member, PodExt};

/// Whether a container restarts after exiting with `code`.
#[must_use]
pub(crate) fn after_exit(container: &Container, pod_policy: &str, code: i32) -> bool {
    let own = container.restart_policy.as_deref();
    if own.is_some() && action(container, code).is_some() {
        return true;
    }
    match own.unwrap_or(pod_policy) {
        "Never" => false,
        "OnFailure" => code != 0,
        _ => true,
    }
}

/// Whether a container restarts after a failed probe, or without an exit code.
#[must_use]
pub(crate) fn after_failure(container: &Container, pod_policy: &str) -> bool {
    container.restart_policy.as_deref().unwrap_or(pod_policy) != "Never"
}

/// Whether a container should be started, given its runtime status.
#[must_use]
pub(crate) fn is_due(pod: &Pod, member: &Member<'_>, observed: &RuntimePodStatus) -> bool {
    if pod.is_deleting() {
        return false;
    }
    let latest = observed.latest(&member.container.name);
    match latest {
        None => true,
        Some(_) if member.kind == Kind::Ephemeral => false,
        Some(found) if found.is_running() => false,
        Some(found) if found.has_exited() => exited(pod, member, found),
        // Created but never started, or in an unknown state: retry.
        Some(_) => true,
    }
}

fn exited(pod: &Pod, member: &Member<'_>, found: &RuntimeContainer) -> bool {
    let code = found.status.exit_code;
    match member.kind {
        _ if found.must_restart() => true,
        Kind::Init if code == 0 => false,
        _ => after_exit(&member.container, policy(pod), code),
    }
}

/// A pod's `restartPolicy`.
#[must_use]
pub(crate) fn policy(pod: &Pod) -> &str {
    pod.spec().restart_policy.as_deref().unwrap_or("Always")
}

/// The action of the first rule that matches an exit code.
fn action(container: &Container, code: i32) -> Option<&str> {
    let rules = container.restart_policy_rules.as_deref();
    let matching = rules.unwrap_or_default().iter().find(|rule| {
        rule.exit_codes.as_ref().is_some_and(|codes| {
            let named = codes.values.as_deref().unwrap_or_default().contains(&code);
            match codes.operator.as_str() {
                "In" => named,
                "NotIn" => !named,
                _ => false,
            }
        })
    });
    matching.map(|rule| rule.action.as_str())
}
