//! The renewal of a Lease: an update that changes only `spec.renewTime`, and no ownership of fields.
//!
//! No rule restricts that field, and an update is not rejected for what it leaves unchanged. Only admission remains.

#[cfg(test)]
mod tests;

use api::unstructured::{items, map};
use api::wire::json::{self, span};
use bytes::Bytes;
use serde_json::{Map, Value};

use crate::chain::media::Encoding;
use crate::excerpt::Outline;
use crate::object;
use crate::request_context::RequestContext;
use crate::verb::decode::{self, Expected};
use crate::verb::managed_fields;
use crate::verb::replacement::is_same_except;
use crate::verb::sections::{Attempt, Encoded};

/// Other metadata, such as a `deletionTimestamp`, can make an update do more.
const PLAIN_METADATA: [&str; 10] = [
    "annotations",
    "creationTimestamp",
    "generateName",
    "labels",
    "managedFields",
    "name",
    "namespace",
    "ownerReferences",
    "resourceVersion",
    "uid",
];

/// Returns `None` unless the body is a renewal that admission accepts.
pub(super) fn renew(attempt: &Attempt<'_>, body: &Bytes) -> Option<Encoded> {
    let excerpt = attempt.excerpt(Outline::Shown)?;
    let old = &excerpt.found.object;
    let mut new = read(attempt, old, body)?;
    // A client may ask each time for the field managers to be cleared.
    if items(&new["metadata"]["managedFields"]) == [Value::Object(Map::new())] {
        object::set(&mut new, "managedFields", None);
    }
    if !is_plain(&old["metadata"]) || !is_renewal(&new, old) {
        return None;
    }
    if let Some(entries) = object::metadata(&mut new).get_mut("managedFields") {
        update_manager(attempt.ctx, entries)?;
    }
    attempt.or_give_up(attempt.admission.admit(&mut new, Some(old)))?;
    attempt.or_give_up(attempt.admission.validate(Some(&new), Some(old)))?;
    attempt.encode(excerpt, new)
}

fn read(attempt: &Attempt<'_>, old: &Value, body: &Bytes) -> Option<Value> {
    let ctx = attempt.ctx;
    if decode::encoding(ctx) != Ok(Encoding::Json) {
        let expected = attempt.or_give_up(Expected::of(ctx))?;
        return attempt.or_give_up(decode::object(ctx, body, &expected));
    }
    if old["metadata"]["managedFields"].is_null()
        && let Some(time) = heartbeat_time(attempt.cached_json(), body)
    {
        let mut new = old.clone();
        *new.get_mut("spec")?.get_mut("renewTime")? = time;
        crate::audit::request_object(&new);
        return Some(new);
    }
    // A renewal repeats the stored kind and defaults.
    let (schema, id) = ctx.endpoint.schema()?;
    let read = attempt.or_give_up(json::read(schema, id, body))?;
    crate::audit::request_object(&read.value);
    read.problems.is_empty().then_some(read.value)
}

/// Returns the `renewTime` of a body that otherwise repeats the cached bytes and clears the field managers, as
/// Pintle's kubelet sends it. Comparing it costs much less than decoding it.
fn heartbeat_time(cached: &[u8], body: &[u8]) -> Option<Value> {
    const NAME: &[u8] = br#""name":"#;
    let name = span::find(cached, &["metadata", "name"])?;
    let former_time = span::find(cached, &["spec", "renewTime"])?;
    let time = body
        .strip_prefix(br#"{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","#)?
        .strip_prefix(cached[1..name.start].strip_suffix(NAME)?)?
        .strip_prefix(br#""managedFields":[{}],"#)?
        .strip_prefix(NAME)?
        .strip_prefix(cached.get(name.start..former_time.start)?)?
        .strip_suffix(&cached[former_time.end..])?;
    api::wire::read_micro_time(serde_json::from_slice::<&str>(time).ok()?)
}

/// Sets the time of the only field manager. `None` unless that makes this request, and already owns `renewTime`.
fn update_manager(ctx: &RequestContext, entries: &mut Value) -> Option<()> {
    let [entry] = entries.as_array_mut()?.as_mut_slice() else {
        return None;
    };
    let is_owner = entry["manager"] == managed_fields::manager(ctx)
        && entry["operation"] == "Update"
        && entry["apiVersion"] == ctx.endpoint.api_version()
        && entry["subresource"].is_null()
        && entry["fieldsV1"]["f:spec"]["f:renewTime"] == Value::Object(Map::new());
    is_owner.then(|| entry["time"] = object::time(ctx.now).into())
}

fn is_plain(metadata: &Value) -> bool {
    map(metadata).all(|(name, _)| PLAIN_METADATA.contains(&name.as_str()))
        && metadata["uid"].is_string()
        && items(&metadata["ownerReferences"]).len() <= 1
}

fn is_renewal(new: &Value, old: &Value) -> bool {
    is_same_except(new, old, "spec")
        && is_same_except(&new["spec"], &old["spec"], "renewTime")
        && new["spec"]["renewTime"].is_string()
        && new["spec"]["renewTime"] != old["spec"]["renewTime"]
}
