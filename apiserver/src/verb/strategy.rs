//! Runs a kind's [`Strategy`](crate::kind::strategy::Strategy) on a write, with the checks that all kinds share.

use api::status::Reason;
use api::status::field::{Error, Path};
use serde_json::Value;

use super::baseline;
use super::store::Found;
use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::{kind, object};

/// Prepares and validates an update, as far as that needs no other objects. `new` becomes the object to write.
///
/// # Errors
/// The object fails validation, or may not replace the stored one.
pub(crate) fn prepare_update(ctx: &RequestContext, new: &mut Value, old: &Found) -> Result<()> {
    check_replaces(ctx, new, &old.object)?;
    before_update(None, ctx, new, &old.object)
}

/// Makes an object canonical again after the server has changed it.
///
/// # Errors
/// A value is not of its field's type.
pub(crate) fn normalize(ctx: &RequestContext, object: &mut Value) -> Result<()> {
    if let Some((schema, id)) = ctx.endpoint.schema() {
        let result = api::wire::normalize(schema, id, object);
        result.map_err(|error| Status::bad_request(error.to_string()))?;
    }
    Ok(())
}

/// Gives an object the namespace of the path, which for a cluster-scoped resource is none.
///
/// # Errors
/// The object names another namespace.
pub(crate) fn match_namespace(ctx: &RequestContext, object: &mut Value) -> Result<()> {
    let wanted = match ctx.endpoint.namespaced {
        true => ctx.info.namespace.as_str(),
        false => "",
    };
    match object::namespace(object) {
        found if found == wanted => {}
        _ if wanted.is_empty() => object::set(object, "namespace", None),
        "" => object::set(object, "namespace", Some(wanted.into())),
        _ => {
            let why = "the namespace of the provided object does not match the namespace sent on the request";
            return Err(Status::bad_request(why));
        }
    }
    Ok(())
}

/// Checks that the object's name matches that of the path.
///
/// # Errors
/// The name differs or is missing.
pub(crate) fn match_name(ctx: &RequestContext, object: &mut Value) -> Result<()> {
    let wanted = &ctx.info.name;
    match object::name(object) {
        "" => Err(Status::bad_request(format!(
            "the name of the object ({wanted} based on URL) was undeterminable: name must be provided"
        ))),
        name if name == wanted => Ok(()),
        name => Err(Status::bad_request(format!(
            "the name of the object ({name}) does not match the name on the URL ({wanted})"
        ))),
    }
}

/// Returns whether nothing holds a terminating object any more.
#[must_use]
pub(crate) fn is_released(object: &Value) -> bool {
    let is_held = || {
        let api_version = object["apiVersion"].as_str().unwrap_or_default();
        let group = api_version.split_once('/').map_or("", |(group, _)| group);
        let strategy = kind::builtin(group, object["kind"].as_str().unwrap_or_default());
        strategy.is_some_and(|it| (it.deletion.is_held)(object))
    };
    is_past_grace_period(object) && object::finalizers(object).next().is_none() && !is_held()
}

/// Whether an object is terminating with a grace period of zero. An update cannot change that.
fn is_past_grace_period(object: &Value) -> bool {
    let grace = object["metadata"]["deletionGracePeriodSeconds"].as_i64();
    object::is_deleting(object) && grace.unwrap_or(0) == 0
}

/// Prepares and validates a new object.
pub(super) fn before_create(cache: &Cache, ctx: &RequestContext, new: &mut Value) -> Result<()> {
    let strategy = kind::of(&ctx.endpoint);
    baseline::drop_empty_lists(ctx, new, &Value::Null)?;
    (strategy.authorize)(ctx, new, None)?;
    in_storage_version(ctx, new, &Value::Null, |new, _| {
        strategy.before_create(ctx, new)
    })?;
    normalize(ctx, new)?;
    validate(Some(cache), ctx, new, None)
}

/// Checks that the user may write this content, and that the update is based on the stored version.
pub(super) fn check_replaces(ctx: &RequestContext, new: &mut Value, old: &Value) -> Result<()> {
    let strategy = kind::of(&ctx.endpoint);
    (strategy.authorize)(ctx, new, Some(old))?;
    let stored = object::metadata_str(old, "resourceVersion");
    match resource_version(new)? {
        0 if strategy.unconditional_update => {}
        0 => {
            let path = Path::new("metadata.resourceVersion");
            let error = Error::invalid(&path, 0, "must be specified for an update");
            let (group, plural) = (&ctx.endpoint.group, &ctx.endpoint.plural);
            return Err(Status::invalid(group, plural, &ctx.info.name, &[error]));
        }
        sent if stored.parse() == Ok(sent) => {}
        _ => return Err(ctx.stale()),
    }
    object::set(new, "resourceVersion", Some(stored.into()));
    Ok(())
}

pub(super) fn before_update(
    cache: Option<&Cache>,
    ctx: &RequestContext,
    new: &mut Value,
    old: &Value,
) -> Result<()> {
    let strategy = kind::of(&ctx.endpoint);
    let sent = is_past_grace_period(old).then(|| new.clone());
    baseline::drop_empty_lists(ctx, new, old)?;
    let stored = |field: &str| old["metadata"].get(field).filter(|it| !it.is_null());
    object::set(new, "generation", stored("generation").cloned());
    if !ctx.query.is_dry_run() {
        object::set(new, "selfLink", None);
    }
    in_storage_version(ctx, new, old, |new, old| {
        strategy.before_update(ctx, new, old)
    })?;
    // A client's changes of the timestamps are ignored. Those of the other two fail validation.
    for field in ["creationTimestamp", "deletionTimestamp"] {
        if let Some(value) = stored(field) {
            object::set(new, field, Some(value.clone()));
        }
    }
    for field in ["uid", "deletionGracePeriodSeconds"] {
        if new["metadata"][field].is_null() {
            object::set(new, field, stored(field).cloned());
        }
    }
    // A spec that was restored from the stored object is already canonical.
    let subresource = strategy.subresource(&ctx.info.subresource);
    let skips_spec = strategy.has_independent_spec
        && subresource.is_some_and(|it| it.preserved.contains(&"/spec"));
    let spec = new.get_mut("spec").filter(|_| skips_spec).map(Value::take);
    normalize(ctx, new)?;
    if let Some(spec) = spec {
        new["spec"] = spec;
    }
    in_storage_version(ctx, new, old, |new, old| {
        strategy.count_generation(ctx, new, old)
    })?;
    validate(cache, ctx, new, Some(old))?;
    // The update that removes the last finalizer is returned without passing through storage.
    if let Some(sent) = sent.filter(|_| is_released(new) && ctx.endpoint.custom.is_none()) {
        api::semantic::align_empty(ctx.schema()?.1, new, &sent);
    }
    Ok(())
}

/// Parses an object's resource version; 0 if it has none.
pub(super) fn resource_version(object: &Value) -> Result<u64> {
    let text = object::metadata_str(object, "resourceVersion");
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
    match text.parse() {
        _ if text.is_empty() => Ok(0),
        Ok(version) if is_number => Ok(version),
        _ => {
            let why = if is_number {
                "value out of range"
            } else {
                "invalid syntax"
            };
            let text = api::status::text::quote(text);
            let message = format!("strconv.ParseUint: parsing {text}: {why}");
            Err(Status::failure(Reason::Unknown, message))
        }
    }
}

/// Checks a `uid` or `resourceVersion` that a request names against the stored object, which may be null.
pub(super) fn check_precondition(
    cache: &Cache,
    ctx: &RequestContext,
    field: &str,
    sent: &Value,
    stored: &Value,
) -> Result<()> {
    let (sent, stored) = (
        object::metadata_str(sent, field),
        object::metadata_str(stored, field),
    );
    if sent.is_empty() || sent == stored {
        return Ok(());
    }
    let field = if field == "uid" {
        "UID"
    } else {
        "ResourceVersion"
    };
    let why = format!(
        "Precondition failed: {field} in precondition: {sent}, {field} in object meta: {stored}"
    );
    let prefix = if ctx.query.is_dry_run() {
        "/"
    } else {
        cache.prefix()
    };
    Err(storage_conflict(ctx, prefix, &why))
}

/// The conflict that Kubernetes' storage layer reports for the addressed object, whose key has this prefix.
pub(super) fn storage_conflict(ctx: &RequestContext, prefix: &str, why: &str) -> Status {
    let endpoint = &ctx.endpoint;
    let key = format!("{prefix}{}/{}", endpoint.folder, ctx.rest());
    let why = format!(
        "StorageError: invalid object, Code: 4, Key: {key}, ResourceVersion: 0, AdditionalErrorMsg: {why}"
    );
    Status::conflict(&endpoint.group, &endpoint.plural, &ctx.info.name, why)
}

/// The group by which errors name a kind: that of its storage version.
pub(super) fn kind_group(ctx: &RequestContext) -> &str {
    match ctx.endpoint.kept_as {
        Some(stored) => stored.split_once('/').map_or("", |(group, _)| group),
        None => &ctx.endpoint.group,
    }
}

/// Runs a step of the strategy on the storage version: another version may keep spec or status in annotations.
fn in_storage_version(
    ctx: &RequestContext,
    new: &mut Value,
    old: &Value,
    step: impl FnOnce(&mut Value, &Value),
) -> Result<()> {
    let endpoint = &ctx.endpoint;
    let Some(stored) = endpoint.kept_as.filter(|_| kind::of(endpoint).has_status()) else {
        step(new, old);
        return Ok(());
    };
    let convert = |object: &mut Value, version: &str| match object {
        Value::Null => Ok(()),
        object => api::versions::convert(object, version).map_err(Status::internal),
    };
    let mut old = old.clone();
    convert(&mut old, stored)?;
    convert(new, stored)?;
    step(new, &old);
    convert(new, &endpoint.api_version())
}

fn validate(
    cache: Option<&Cache>,
    ctx: &RequestContext,
    new: &Value,
    old: Option<&Value>,
) -> Result<()> {
    let strategy = kind::of(&ctx.endpoint);
    let mut errors = match (strategy.check_access, cache) {
        (Some(check_access), Some(cache)) => check_access(cache, ctx, new, old),
        _ => Vec::new(),
    };
    errors.extend((strategy.validate)(ctx, new, old));
    if !errors.is_empty() {
        let (group, kind) = (kind_group(ctx), &ctx.endpoint.kind);
        return Err(Status::invalid(group, kind, object::name(new), &errors));
    }
    for warning in (strategy.warnings)(ctx, new, old) {
        ctx.warn(warning);
    }
    Ok(())
}

#[cfg(test)]
mod tests;
