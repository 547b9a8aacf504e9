//! Table columns of Event, in the core group and in `events.k8s.io`.

use serde_json::Value;

use super::column::Cell::{InContext, Json, Text, With};
use super::column::{NAME, Spec, text};
use super::get::Get as _;
use super::{RowContext, age};

#[rustfmt::skip]
pub(super) const EVENT: &[Spec] = &[
    text("Last Seen", InContext(last_seen), "The time since it last happened."),
    text("Type", Text("type"), "Whether it is normal or a warning."),
    text("Reason", Text("reason"), "What happened, in one word."),
    text("Object", With(object), "The object that it happened to."),
    text("Subobject", With(subobject), "The part of the object that it happened to.").wide(),
    text("Source", With(source), "The component that reported the event.").wide(),
    text("Message", With(|it| either(it, "message", "note").trim().into()), "What happened."),
    text("First Seen", InContext(first_seen), "The time since it first happened.").wide(),
    text("Count", Json(count), "How often it happened.").wide(),
    NAME.wide(),
];

/// The string at the first of two paths that has one, since `events.k8s.io` renames some fields.
fn either<'a>(event: &'a Value, core: &str, new: &str) -> &'a str {
    match event.text(core) {
        "" => event.text(new),
        text => text,
    }
}

fn first_seen(event: &Value, context: &RowContext<'_>) -> String {
    let first = either(event, "firstTimestamp", "deprecatedFirstTimestamp");
    match age::moment(first) {
        Some(_) => age::since(first, context.now),
        None => event.since("eventTime", context),
    }
}

fn last_seen(event: &Value, context: &RowContext<'_>) -> String {
    if event.has("series") {
        return event.since("series.lastObservedTime", context);
    }
    let last = either(event, "lastTimestamp", "deprecatedLastTimestamp");
    match age::moment(last) {
        Some(_) => age::since(last, context.now),
        None => first_seen(event, context),
    }
}

fn count(event: &Value) -> Value {
    let count = match event.int("count").max(event.int("deprecatedCount")) {
        _ if event.has("series") => event.int("series.count"),
        0 => 1,
        count => count,
    };
    count.into()
}

fn object(event: &Value) -> String {
    let kind = either(event, "involvedObject.kind", "regarding.kind").to_lowercase();
    match either(event, "involvedObject.name", "regarding.name") {
        "" => kind,
        name => format!("{kind}/{name}"),
    }
}

fn subobject(event: &Value) -> String {
    either(event, "involvedObject.fieldPath", "regarding.fieldPath").into()
}

fn source(event: &Value) -> String {
    let component = match either(event, "source.component", "deprecatedSource.component") {
        "" => either(event, "reportingComponent", "reportingController"),
        component => component,
    };
    let host = match either(event, "source.host", "deprecatedSource.host") {
        "" => event.text("reportingInstance"),
        host => host,
    };
    if host.is_empty() {
        component.to_owned()
    } else {
        format!("{component}, {host}")
    }
}
