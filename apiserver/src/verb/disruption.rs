//! PodDisruptionBudget enforcement for evictions.
//!
//! An eviction is charged to the budget's status before the pod is deleted, so that concurrent evictions, as
//! `kubectl drain` sends them, cannot exceed it. The disruption controller recomputes the status afterwards.

use api::selector::LabelSelector;
use api::status::{Cause, Reason};
use api::validate::tree::items;
use serde_json::{Value, json};

use super::deletion;
use super::store::{self, Change};
use crate::cache::{Cache, Entry};
use crate::fault::{Result, Status};
use crate::object;
use crate::request_context::RequestContext;

const RESOURCE: &str = "poddisruptionbudgets";
/// Seconds after which a client should retry while the controller has not seen the budget's spec.
const RETRY_AFTER: u32 = 10;

/// Charges the eviction of a pod to the budget that selects it, if it counts as a disruption.
///
/// # Errors
/// The budget allows no disruption now, or more than one selects the pod.
pub(super) async fn charge(cache: &Cache, ctx: &RequestContext, entry: &Entry) -> Result<()> {
    let pod = entry.tree().map_err(Status::internal)?;
    let phase = pod["status"]["phase"].as_str();
    if object::is_deleting(&pod) || matches!(phase, Some("Pending" | "Succeeded" | "Failed")) {
        return Ok(());
    }
    let Some(name) = selecting(cache, ctx, entry)? else {
        return Ok(());
    };
    let served = ctx.shared.served();
    let budgets = served.find("policy", "v1", RESOURCE);
    let budgets = budgets.ok_or_else(Status::no_such_resource)?.clone();
    let ctx = &ctx.of_own(budgets, &ctx.info.namespace, &name);
    let rest = ctx.rest();
    let charged = store::update(cache, ctx, &rest, |found| {
        let mut budget = found.ok_or_else(|| ctx.not_found())?.object.clone();
        if is_exempt(&pod, &budget) {
            return Ok(Change::Keep(budget));
        }
        decrement(
            &mut budget,
            object::name(&pod),
            deletion::time(ctx.now).into(),
        )?;
        Ok(Change::Write(budget))
    });
    match charged.await {
        Err(status) if status.reason != Reason::NotFound => Err(status),
        _ => Ok(()),
    }
}

/// The name of the budget that selects a pod.
fn selecting(cache: &Cache, ctx: &RequestContext, pod: &Entry) -> Result<Option<String>> {
    let budgets = cache.snapshot(RESOURCE);
    let mut names = Vec::new();
    for entry in budgets.from(&format!("{}/", ctx.info.namespace), "") {
        let budget = entry.tree().map_err(Status::internal)?;
        // A missing or invalid selector selects nothing; an empty one selects everything.
        let selector = &budget["spec"]["selector"];
        let selects = |selector: LabelSelector| selector.matches(|key| pod.label(key));
        if LabelSelector::from_object(selector).is_ok_and(selects) {
            names.push(object::name(&budget).to_owned());
        }
    }
    if names.len() > 1 {
        let message = "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.";
        return Err(Status::failure(Reason::Unknown, message));
    }
    Ok(names.pop())
}

/// Whether the pod is not ready, and the budget lets such a pod go without a charge.
fn is_exempt(pod: &Value, budget: &Value) -> bool {
    let conditions = items(&pod["status"]["conditions"]);
    let is_ready =
        |condition: &Value| condition["type"] == "Ready" && condition["status"] == "True";
    let (current, desired) = (
        count(budget, "currentHealthy"),
        count(budget, "desiredHealthy"),
    );
    !conditions.iter().any(is_ready)
        && (budget["spec"]["unhealthyPodEvictionPolicy"] == "AlwaysAllow"
            || (desired > 0 && current >= desired))
}

fn decrement(budget: &mut Value, pod: &str, now: Value) -> Result<()> {
    let generation = count(budget, "observedGeneration");
    if Some(generation) < budget["metadata"]["generation"].as_i64() {
        let status = violation(budget, "is still being processed by the server.");
        return Err(status.retry_after(RETRY_AFTER));
    }
    let allowed = count(budget, "disruptionsAllowed");
    if allowed < 1 {
        let (current, desired) = (
            count(budget, "currentHealthy"),
            count(budget, "desiredHealthy"),
        );
        let cause = format!("needs {desired} healthy pods and has {current} currently");
        return Err(violation(budget, &cause));
    }
    let status = &mut budget["status"];
    status["disruptionsAllowed"] = (allowed - 1).into();
    status["disruptedPods"][pod] = now.clone();
    if allowed == 1 {
        let mut conditions = items(&status["conditions"]).to_vec();
        conditions.retain(|condition| condition["type"] != "DisruptionAllowed");
        conditions.push(json!({
            "type": "DisruptionAllowed", "status": "False", "reason": "InsufficientPods", "message": "",
            "observedGeneration": generation, "lastTransitionTime": now,
        }));
        status["conditions"] = conditions.into();
    }
    Ok(())
}

fn violation(budget: &Value, cause: &str) -> Status {
    let message = "Cannot evict pod as it would violate the pod's disruption budget.";
    let mut status = Status::failure(Reason::TooManyRequests, message);
    status.details.get_or_insert_default().causes.push(Cause {
        reason: "DisruptionBudget".to_owned(),
        message: format!("The disruption budget {} {cause}", object::name(budget)),
        field: String::new(),
    });
    status
}

fn count(budget: &Value, field: &str) -> i64 {
    budget["status"][field].as_i64().unwrap_or(0)
}
