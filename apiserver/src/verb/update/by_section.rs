//! The updates and patches that are [written by section](crate::verb::sections).

mod addresses;
mod lease;

use api::unstructured::map;
use api::wire::json::span;
use bytes::Bytes;
use serde_json::Value;

use super::{admit, conclude};
use crate::cache::Cache;
use crate::chain::media::Encoding;
use crate::excerpt::Outline;
use crate::fault::Result;
use crate::registry::BuiltIn;
use crate::request_context::RequestContext;
use crate::verb::admit::Admission;
use crate::verb::decode;
use crate::verb::edit::Edit;
use crate::verb::replacement::Replacement;
use crate::verb::sections::{Attempt, Encoded, Version, outlines};
use crate::verb::store::{Change, Found};

/// A body of this size cannot exceed the limit on list items.
const MAX_BODY_BYTES: usize = decode::items::MAX_ITEMS;

/// What a PUT replaces.
#[derive(Clone, Copy)]
enum Section {
    WorkloadStatus,
    Addresses(&'static addresses::List),
    RenewTime,
}

/// Tries a PUT. `None` means that it has had no effect.
pub(super) async fn replace(
    cache: &Cache,
    ctx: &RequestContext,
    admission: &Admission<'_>,
    body: &Bytes,
) -> Result<Option<Version>> {
    let section = match (ctx.endpoint.built_in, &*ctx.info.subresource) {
        (Some(BuiltIn::Deployment | BuiltIn::ReplicaSet), "status") => Section::WorkloadStatus,
        (Some(BuiltIn::EndpointSlice), "") => Section::Addresses(&addresses::OF_SLICE),
        (Some(BuiltIn::Endpoints), "") => Section::Addresses(&addresses::OF_ENDPOINTS),
        (Some(BuiltIn::Lease), "") => Section::RenewTime,
        _ => return Ok(None),
    };
    let is_readable =
        matches!(section, Section::RenewTime) || decode::encoding(ctx) == Ok(Encoding::Json);
    if body.len() > MAX_BODY_BYTES || !is_readable {
        return Ok(None);
    }
    let Some(attempt) = Attempt::begin(cache, ctx, admission).await else {
        return Ok(None);
    };
    let encoded = match section {
        Section::WorkloadStatus => Box::pin(replace_status(&attempt, body)).await,
        Section::Addresses(list) => Box::pin(replace_addresses(&attempt, list, body)).await,
        Section::RenewTime => lease::renew(&attempt, body),
    };
    let Some(encoded) = encoded else {
        return Ok(None);
    };
    if let Some(whole) = attempt.reference() {
        attempt.compare(
            &encoded,
            Box::pin(decide_replacement(&attempt, &whole, body)).await,
        );
    }
    let version = attempt.commit(encoded).await?;
    if let Some(version) = &version
        && !matches!(section, Section::RenewTime)
    {
        attempt.remember(version);
    }
    Ok(version)
}

/// Tries a patch of the status. `None` means that it has had no effect.
pub(super) async fn patch_status(
    cache: &Cache,
    ctx: &RequestContext,
    admission: &Admission<'_>,
    edit: &Edit<'_>,
) -> Result<Option<Version>> {
    let Some(outline) = patch_outline(ctx, edit) else {
        return Ok(None);
    };
    let Some(attempt) = Attempt::begin(cache, ctx, admission).await else {
        return Ok(None);
    };
    let Some(excerpt) = attempt.excerpt(outline) else {
        return Ok(None);
    };
    let new = decide(&attempt, &excerpt.found, edit).await;
    let Some(encoded) = new.and_then(|new| attempt.encode(excerpt, new)) else {
        return Ok(None);
    };
    if let Some(whole) = attempt.reference() {
        attempt.compare(&encoded, decide(&attempt, &whole, edit).await);
    }
    attempt.commit(encoded).await
}

/// Returns the outline for a patch, if that can touch nothing hidden.
fn patch_outline(ctx: &RequestContext, edit: &Edit<'_>) -> Option<Outline> {
    let Edit::Patch(document) = edit else {
        return None;
    };
    let patch = document.merged_value()?;
    let is_within = |value: &Value, names: &[&str]| {
        value.is_object() && map(value).all(|(name, _)| names.contains(&name.as_str()))
    };
    let keeps_metadata = patch
        .get("metadata")
        .is_none_or(|it| is_within(it, &["resourceVersion", "uid"]));
    if !is_within(patch, &["metadata", "status"]) || !keeps_metadata {
        return None;
    }
    let conditions = ["$setElementOrder/conditions", "conditions"];
    match ctx.endpoint.built_in? {
        BuiltIn::Pod => Some(outlines::POD_STATUS),
        BuiltIn::Deployment | BuiltIn::ReplicaSet => Some(outlines::WORKLOAD_STATUS),
        BuiltIn::Node if is_within(&patch["status"], &conditions) => {
            Some(outlines::NODE_CONDITIONS)
        }
        _ => None,
    }
}

/// A spec with the stored bytes would decode without an error, and then be ignored.
async fn replace_status(attempt: &Attempt<'_>, body: &[u8]) -> Option<Encoded> {
    let mut excerpt = attempt.excerpt(outlines::WORKLOAD_STATUS)?;
    let spec = span::find(body, &["spec"])?;
    if body[spec.clone()] != *excerpt.omitted.at("/spec")?.text()?.as_bytes() {
        return None;
    }
    let body = [&body[..spec.start], b"{}", &body[spec.end..]].concat();
    let body = Bytes::from(body);
    let replacement = attempt.or_give_up(Replacement::decode(attempt.ctx, &body))?;
    if !replacement.has_metadata_of(&excerpt.found.object) {
        return None;
    }
    let new = decide(attempt, &excerpt.found, &Edit::Replace(replacement)).await?;
    attempt.encode(excerpt, new)
}

async fn replace_addresses(
    attempt: &Attempt<'_>,
    list: &'static addresses::List,
    body: &[u8],
) -> Option<Encoded> {
    let difference = addresses::Difference::find(attempt, list, body)?;
    let new = decide_replacement(attempt, &difference.excerpt.found, &difference.body).await?;
    if !difference.is_visible_in(&new) {
        return None;
    }
    attempt.encode(difference.excerpt, new)
}

async fn decide_replacement(attempt: &Attempt<'_>, found: &Found, body: &Bytes) -> Option<Value> {
    let replacement = attempt.or_give_up(Replacement::decode(attempt.ctx, body))?;
    decide(attempt, found, &Edit::Replace(replacement)).await
}

/// Returns the object to write, unless the update does anything else. None of these kinds has an allocator.
async fn decide(attempt: &Attempt<'_>, found: &Found, edit: &Edit<'_>) -> Option<Value> {
    let &Attempt {
        cache,
        ctx,
        admission,
        ..
    } = attempt;
    let admitted = admit(cache, ctx, admission, found, edit, &mut Value::Null).await;
    let new = attempt.or_give_up(admitted)?;
    match conclude(cache, ctx, found, new, &mut None) {
        Change::Write(new) if admission.needs_charge(&new, Some(&found.object)) == Ok(false) => {
            Some(new)
        }
        _ => None,
    }
}
