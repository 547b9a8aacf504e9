//! Event validation. The core group accepts what old clients send; `events.k8s.io` is stricter.
//!
//! Errors use the core group's field names in both groups, but for the reporting controller.

use super::field::{Field, IMMUTABLE};
use super::{meta, name};
use crate::status::field::Path;
use crate::unstructured::{is_set, map, text};
use crate::versions;

const SHORT_BYTES_MAX: usize = 128;
const MESSAGE_BYTES_MAX: usize = 1024;
const UNSET: &str = "needs to be unset";

/// Validates an Event of the core group.
pub(super) fn core(event: &Field<'_>) {
    in_core_form(event, |event| common(event, "reportingComponent"));
}

/// Validates an Event of `events.k8s.io`.
pub(super) fn strict(event: &Field<'_>) {
    in_core_form(event, |event| {
        common(event, "reportingController");
        if is_set(event.old) {
            update(event);
        } else {
            create(event);
        }
    });
}

fn in_core_form(event: &Field<'_>, check: impl FnOnce(&Field<'_>)) {
    let (new, old) = (
        versions::core_event(event.value),
        versions::core_event(event.old),
    );
    check(&event.holding(&new).replacing(&old));
}

fn common(event: &Field<'_>, controller_path: &str) {
    let namespace = text(&event.value["metadata"]["namespace"]);
    let involved = event.get("involvedObject.namespace");
    let has_event_time = is_set(&event.value["eventTime"]);
    let is_misplaced = match (involved.text(), has_event_time) {
        ("", false) => !matches!(namespace, "" | "default"),
        ("", true) => !matches!(namespace, "default" | "kube-system"),
        (involved, false) => involved != namespace,
        (_, true) => false,
    };
    if is_misplaced {
        involved.invalid_text("does not match event.namespace");
    }
    if has_event_time {
        let controller = event
            .get("reportingComponent")
            .at(Path::new(controller_path));
        controller.require("");
        controller.format(name::qualified);
        for name in ["reportingInstance", "action", "reason"] {
            event.get(name).require("");
            max_length(&event.get(name), SHORT_BYTES_MAX);
        }
        max_length(&event.get("message"), MESSAGE_BYTES_MAX);
    }
}

fn create(event: &Field<'_>) {
    let metadata = event.get("metadata");
    event.report(meta::create(
        metadata.value,
        true,
        name::is_subdomain_name,
        &metadata.path,
    ));
    metadata.apply(|value, _, errors| meta::standard_finalizers(value, errors));
    series(&event.get("series"));
    event.get("eventTime").require("");
    let kind = event.get("type");
    if !matches!(kind.text(), "Normal" | "Warning") {
        kind.invalid_as("", format!("has invalid value: {}", kind.text()));
    }
    for name in ["firstTimestamp", "lastTimestamp", "count"] {
        if event.get(name).is_set() {
            event.get(name).invalid_as("", UNSET);
        }
    }
    if map(&event.value["source"]).next().is_some() {
        event.get("source").invalid_as("", UNSET);
    }
}

/// Only the series may change.
fn update(event: &Field<'_>) {
    let metadata = event.get("metadata");
    metadata.apply(|value, _, errors| meta::standard_finalizers(value, errors));
    if event.get("series").is_changed() {
        series(&event.get("series"));
    }
    event.get("involvedObject").immutable("ObjectReference");
    event.get("reason").immutable_text();
    event.get("message").immutable_text();
    event.get("source").immutable("EventSource");
    event.get("firstTimestamp").immutable("");
    event.get("lastTimestamp").immutable("");
    if event.get("count").is_changed() {
        event.get("count").invalid_int(IMMUTABLE);
    }
    event.get("type").immutable_text();
    event.get("eventTime").immutable("");
    event.get("action").immutable_text();
    event.get("related").immutable("ObjectReference");
    let controller = event.get("reportingComponent");
    controller
        .at(Path::new("reportingController"))
        .immutable_text();
    event.get("reportingInstance").immutable_text();
}

fn series(series: &Field<'_>) {
    if series.is_set() {
        if series.get("count").int() < 2 {
            series.get("count").invalid_as("", "should be at least 2");
        }
        series.get("lastObservedTime").require("");
    }
}

fn max_length(field: &Field<'_>, max: usize) {
    if field.text().len() > max {
        field.invalid_as("", format!("can have at most {max} characters"));
    }
}
