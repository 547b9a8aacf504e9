//! Evaluates a Job's `podFailurePolicy` and `successPolicy`.

#[cfg(test)]
mod tests;

use k8s_openapi::api::batch::v1::{
    JobSpec, PodFailurePolicyOnExitCodesRequirement, PodFailurePolicyRule,
};

use super::indexes::Indexes;
use crate::object::Object as _;
use crate::pod_summary::PodSummary;

/// The `podFailurePolicy` action for a failed pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    /// The failure counts towards the backoff limit.
    Counts,
    /// It does not count.
    Ignored,
    /// The index fails without further retries.
    FailsIndex,
    /// The job has failed, for this reason.
    FailsJob(String),
}

/// The action of the first rule that a failed pod matches.
pub(crate) fn evaluate(spec: &JobSpec, pod: &PodSummary) -> Failure {
    let Some(policy) = &spec.pod_failure_policy else {
        return Failure::Counts;
    };
    for (at, rule) in policy.rules.iter().enumerate() {
        let Some(why) = matched(rule, pod) else {
            continue;
        };
        return match rule.action.as_str() {
            "Ignore" => Failure::Ignored,
            "FailIndex" => Failure::FailsIndex,
            "FailJob" => Failure::FailsJob(format!("{why} matching FailJob rule at index {at}")),
            _ => Failure::Counts,
        };
    }
    Failure::Counts
}

fn matched(rule: &PodFailurePolicyRule, pod: &PodSummary) -> Option<String> {
    let name = pod.metadata().key();
    if let Some(wanted) = &rule.on_exit_codes {
        let mut failed = pod.failed_containers.iter();
        let (container, code) = failed.find(|(name, code)| matches_exit(wanted, name, *code))?;
        return Some(format!(
            "Container {container} for pod {name} failed with exit code {code}"
        ));
    }
    let wanted = rule.on_pod_conditions.as_ref()?;
    let mut conditions = pod.conditions.iter();
    let found = conditions.find(|condition| {
        let status = |it: &Option<String>| it.clone().unwrap_or_else(|| "True".to_owned());
        let mut wanted = wanted.iter();
        wanted.any(|it| it.type_ == condition.type_ && status(&it.status) == condition.status)
    })?;
    Some(format!("Pod {name} has condition {}", found.type_))
}

/// Whether the non-zero exit code of a container meets a requirement.
fn matches_exit(
    wanted: &PodFailurePolicyOnExitCodesRequirement,
    container: &str,
    code: i32,
) -> bool {
    let matches_code = match wanted.operator.as_str() {
        "In" => wanted.values.contains(&code),
        "NotIn" => !wanted.values.contains(&code),
        _ => false,
    };
    matches_code
        && wanted
            .container_name
            .as_ref()
            .is_none_or(|name| name == container)
}

/// The message that names the first `successPolicy` rule which the succeeded indexes meet, if any.
#[must_use]
pub(crate) fn match_success_policy(spec: &JobSpec, succeeded: &Indexes) -> Option<String> {
    let policy = spec.success_policy.as_ref()?;
    let completions = spec.completions.unwrap_or_default();
    let is_met = |rule: &k8s_openapi::api::batch::v1::SuccessPolicyRule| {
        let Some(wanted) = &rule.succeeded_indexes else {
            return rule
                .succeeded_count
                .is_some_and(|count| succeeded.count() >= count);
        };
        let wanted = Indexes::parse(wanted, completions);
        let met = wanted.common(succeeded);
        wanted.count() > 0
            && (met == wanted.count() || rule.succeeded_count.is_some_and(|count| met >= count))
    };
    if succeeded.count() == 0 {
        return None;
    }
    let at = policy.rules.iter().position(is_met)?;
    Some(format!("Matched rules at index {at}"))
}
