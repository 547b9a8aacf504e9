//! What pods use: themselves, and what their containers ask for and may take.
//!
//! Source of the rules: Kubernetes, `pkg/quota/v1/evaluator/core/pods.go` and
//! `component-helpers/resource/helpers.go`.

use api::pod_resources::{self, Field, JsonPod, Options, Resize};
use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::source::is_extended;
use super::usage::{Amounts, whole};
use reconcile::call::text;

/// What a pod uses beyond counting by `count/pods`; nothing once it has ended or should be gone.
pub(super) fn usage(pod: &Value, now: Timestamp) -> Amounts {
    let mut usage = Amounts::new();
    if has_ended(pod, now) {
        return usage;
    }
    usage.insert("pods".to_owned(), whole(1));
    for (name, amount) in total(pod, Field::Requests) {
        let plain = matches!(name.as_str(), "cpu" | "memory" | "ephemeral-storage")
            || name.starts_with("hugepages-");
        if plain || is_extended(&name) {
            usage.insert(format!("requests.{name}"), amount.clone());
        }
        if plain {
            usage.insert(name, amount);
        }
    }
    for (name, amount) in total(pod, Field::Limits) {
        if matches!(name.as_str(), "cpu" | "memory" | "ephemeral-storage") {
            usage.insert(format!("limits.{name}"), amount);
        }
    }
    usage
}

fn has_ended(pod: &Value, now: Timestamp) -> bool {
    if matches!(text(pod, "/status/phase"), "Failed" | "Succeeded") {
        return true;
    }
    let grace = pod.pointer("/metadata/deletionGracePeriodSeconds");
    let deleted: Option<Timestamp> = text(pod, "/metadata/deletionTimestamp").parse().ok();
    match (deleted, grace.and_then(Value::as_i64)) {
        (Some(deleted), Some(grace)) => {
            now.duration_since(deleted) > SignedDuration::from_secs(grace)
        }
        _ => false,
    }
}

fn total(pod: &Value, field: Field) -> Amounts {
    let options = Options {
        resize: Resize::ContainerStatus,
        ..Options::default()
    };
    pod_resources::total(&JsonPod::new(pod), field, options)
}
