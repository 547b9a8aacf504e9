//! PodDisruptionBudget enforcement for evictions.
//!
//! An eviction is charged to the budget's status before the pod is deleted, so that concurrent evictions, as
//! `kubectl drain` sends them, cannot exceed it. The disruption controller recomputes the status afterwards.

use api::selector::LabelSelector;
use api::status::{Cause, Reason};
use api::unstructured::{map, text};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::store::{self, Change};
use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::kind::condition;
use crate::object;
use crate::request_context::RequestContext;

pub(super) const RESOURCE: &str = "poddisruptionbudgets";
/// Seconds after which a client should retry while the controller has not seen the budget's spec.
const RETRY_AFTER: u32 = 10;
const NOT_NOW: &str = "does not allow evicting pods currently";
/// The most evictions that may wait for the controller to confirm them.
const MAX_DISRUPTED_PODS: usize = 2000;

/// Why a pod may be evicted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Permit {
    /// Its budget was charged, or it has none.
    Unconditional,
    /// It is pending or not ready, and so exempt for as long as that lasts.
    Exempt,
}

/// Charges the eviction of a pod to the budget that selects it, if it counts as a disruption.
///
/// # Errors
/// The budget allows no disruption now, or more than one selects the pod.
pub(super) async fn charge(cache: &Cache, ctx: &RequestContext, pod: &Value) -> Result<Permit> {
    if pod["status"]["phase"] == "Pending" {
        return Ok(Permit::Exempt);
    }
    let Some(name) = selecting(cache, ctx, pod)? else {
        return Ok(Permit::Unconditional);
    };
    let served = ctx.shared.served();
    let budgets = served.find("policy", "v1", RESOURCE);
    let budgets = budgets.ok_or_else(Status::no_such_resource)?.clone();
    let mut ctx = ctx.loopback(budgets, &ctx.info.namespace, &name);
    ctx.info.subresource = "status".to_owned();
    let (ctx, rest) = (&ctx, ctx.rest());
    let mut permit = Permit::Unconditional;
    let charged = store::update(cache, ctx, &rest, |found| {
        let stored = &found.ok_or_else(|| ctx.not_found())?.object;
        let mut budget = stored.clone();
        if is_exempt(pod, &budget) {
            permit = Permit::Exempt;
            return Ok(Change::Keep(budget));
        }
        permit = Permit::Unconditional;
        decrement(&mut budget, object::name(pod), ctx.now)?;
        Ok(Change::Write(super::managed_fields::written(
            ctx,
            Some(stored),
            budget,
        )?))
    });
    match charged.await {
        Err(status) if status.reason != Reason::NotFound => Err(status),
        _ => Ok(permit),
    }
}

/// The name of the budget that selects a pod.
fn selecting(cache: &Cache, ctx: &RequestContext, pod: &Value) -> Result<Option<String>> {
    let budgets = cache.bucket(RESOURCE).newest();
    let labels = &pod["metadata"]["labels"];
    let mut names = Vec::new();
    for entry in budgets.from(&format!("{}/", ctx.info.namespace), "") {
        let budget = entry.tree().map_err(Status::internal)?;
        // A missing or invalid selector selects nothing; an empty one selects everything.
        let selector = &budget["spec"]["selector"];
        let selects = |selector: LabelSelector| selector.matches(|key| labels[key].as_str());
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
    let is_ready = condition::find(pod, "Ready").is_some_and(|it| it["status"] == "True");
    let (current, desired) = health(budget);
    !is_ready
        && (budget["spec"]["unhealthyPodEvictionPolicy"] == "AlwaysAllow"
            || (desired > 0 && current >= desired))
}

fn decrement(budget: &mut Value, pod: &str, now: Timestamp) -> Result<()> {
    let generation = count(budget, "observedGeneration");
    if Some(generation) < budget["metadata"]["generation"].as_i64() {
        let status = violation(budget, "is still being processed by the server.");
        return Err(status.retry_after(RETRY_AFTER));
    }
    let allowed = count(budget, "disruptionsAllowed");
    if allowed < 0 {
        let why = "pdb disruptions allowed is negative";
        return Err(forbidden(budget, why, why));
    }
    if map(&budget["status"]["disruptedPods"]).count() > MAX_DISRUPTED_PODS {
        return Err(forbidden(
            budget,
            "DisruptedPods map too big - too many evictions not confirmed by PDB controller",
            "too many pending evictions not confirmed by PDB controller",
        ));
    }
    if allowed == 0 {
        return Err(violation(budget, &why_exhausted(budget)));
    }
    budget["status"]["disruptionsAllowed"] = (allowed - 1).into();
    budget["status"]["disruptedPods"][pod] = object::time(now).into();
    if allowed == 1 {
        let exhausted = json!({
            "type": "DisruptionAllowed", "status": "False", "reason": "InsufficientPods", "message": "",
            "observedGeneration": generation,
        });
        condition::set(budget, exhausted, now);
    }
    Ok(())
}

/// Explains why a budget allows no disruption. After a failed sync its counts mean nothing.
fn why_exhausted(budget: &Value) -> String {
    let (current, desired) = health(budget);
    let explanation = condition::find(budget, "DisruptionAllowed")
        .filter(|it| it["status"] == "False" && !text(&it["message"]).is_empty())
        .map(|it| (text(&it["reason"]), text(&it["message"])));
    match explanation {
        Some(("SyncFailed", message)) => format!("{NOT_NOW} because it failed sync: {message}"),
        _ if current <= desired => {
            format!("needs {desired} healthy pods and has {current} currently")
        }
        Some((reason, message)) => format!("{NOT_NOW} ({reason}): {message}"),
        None => NOT_NOW.to_owned(),
    }
}

fn violation(budget: &Value, cause: &str) -> Status {
    let message = "Cannot evict pod as it would violate the pod's disruption budget.";
    with_cause(
        Status::failure(Reason::TooManyRequests, message),
        budget,
        cause,
    )
}

fn forbidden(budget: &Value, why: &str, cause: &str) -> Status {
    let status = Status::forbidden("policy", "poddisruptionbudget", object::name(budget), why);
    with_cause(status, budget, &format!("{NOT_NOW}: {cause}"))
}

fn with_cause(mut status: Status, budget: &Value, cause: &str) -> Status {
    status.details.get_or_insert_default().causes.push(Cause {
        reason: "DisruptionBudget".to_owned(),
        message: format!("The disruption budget {} {cause}", object::name(budget)),
        field: String::new(),
    });
    status
}

/// The current and the desired number of healthy pods.
fn health(budget: &Value) -> (i64, i64) {
    (
        count(budget, "currentHealthy"),
        count(budget, "desiredHealthy"),
    )
}

fn count(budget: &Value, field: &str) -> i64 {
    budget["status"][field].as_i64().unwrap_or(0)
}
