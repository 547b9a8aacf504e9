//! Registry strategies (`PrepareForCreate`, `PrepareForUpdate` and validation): the fields that the server sets or
//! preserves before a write, and what it rejects. The validation rules themselves are pure and live in the `api` crate.

mod subresources;

use api::status::Reason;
use api::status::field::{Error, Path};
use api::validate::pod::prepare;
use api::validate::warning::warnings;
use api::validate::{self, Subject, meta, name};
use serde_json::Value;

use super::store::Found;
use super::write_policy;
use crate::aggregate;
use crate::authz::rbac::GROUP;
use crate::authz::rbac::escalation::Refused;
use crate::custom::{self, Custom};
use crate::fault::{Result, Status};
use crate::kind::{pod, service};
use crate::object;
use crate::request_context::RequestContext;

/// Prepares and validates a new object (`PrepareForCreate`).
///
/// # Errors
/// The object fails validation.
pub fn prepare_create(ctx: &RequestContext, object: &mut Value) -> Result<()> {
    grant(ctx, object, None)?;
    if let Some(custom) = &ctx.endpoint.custom {
        if custom.has_status()
            && let Some(object) = object.as_object_mut()
        {
            object.remove("status");
        }
        object::set(object, "generation", Some(1.into()));
        normalize(ctx, object)?;
        let path = Path::new("metadata");
        let rule = name::is_subdomain_name;
        let mut errors = meta::create(&object["metadata"], ctx.endpoint.namespaced, rule, &path);
        errors.extend(custom::check(custom, object, None, false));
        return refuse(ctx, object, &errors);
    }
    if custom::is_crd(&ctx.endpoint) {
        api::crd::prepare(object, None);
        normalize(ctx, object)?;
        return refuse(ctx, object, &custom::validate_crd(object, None));
    }
    if splits_status(ctx) {
        object["status"] = Value::Object(serde_json::Map::new());
    }
    if aggregate::is_registration(&ctx.endpoint) {
        aggregate::prepare_create(object, ctx.now);
    }
    if is_pod(ctx) {
        pod::prepare_create(ctx, object);
    }
    pod::close_template(&ctx.endpoint, object, &Value::Null);
    if is_csr(ctx) {
        crate::kind::csr::identify(object, &ctx.user);
    }
    if service::is_service(&ctx.endpoint) {
        service::prepare_create(object);
    }
    if is_job(ctx) {
        crate::kind::job::select(object);
    }
    let counts = counts_generations(ctx, object);
    object::set(object, "generation", counts.then(|| 1.into()));
    if (&*ctx.endpoint.group, &*ctx.endpoint.kind) == ("", "Namespace") {
        object["spec"]["finalizers"] = serde_json::json!(["kubernetes"]);
        object["status"]["phase"] = "Active".into();
        label_namespace(object);
    }
    normalize(ctx, object)?;
    refuse(ctx, object, &validate::create(subject(ctx), object))?;
    warn(ctx, object, &Value::Null);
    Ok(())
}

/// Sets the label by which selectors find a namespace by name.
fn label_namespace(namespace: &mut Value) {
    let name = object::name(namespace).to_owned();
    namespace["metadata"]["labels"]["kubernetes.io/metadata.name"] = name.into();
}

/// Adds Kubernetes' warnings about a built-in object to the response.
fn warn(ctx: &RequestContext, new: &Value, old: &Value) {
    warnings(subject(ctx), new, old)
        .into_iter()
        .for_each(|warning| ctx.warn(warning));
}

/// Describes the resource and subresource being written, for validation.
fn subject(ctx: &RequestContext) -> Subject<'_> {
    Subject {
        group: &ctx.endpoint.group,
        kind: &ctx.endpoint.kind,
        namespaced: ctx.endpoint.namespaced,
        part: &ctx.info.subresource,
    }
}

/// Validates an update of a built-in object.
fn check_update(ctx: &RequestContext, new: &Value, old: &Value) -> Result<()> {
    refuse(ctx, new, &validate::update(subject(ctx), new, old))?;
    warn(ctx, new, old);
    Ok(())
}

/// Validates a custom resource.
fn check_custom(ctx: &RequestContext, custom: &Custom, new: &Value, old: &Value) -> Result<()> {
    let is_status = ctx.info.subresource == "status";
    let mut errors = meta::update(&new["metadata"], &old["metadata"], &Path::new("metadata"));
    errors.extend(custom::check(custom, new, Some(old), is_status));
    refuse(ctx, new, &errors)
}

/// Converts validation errors, if any, to an `Invalid` status.
fn refuse(ctx: &RequestContext, object: &Value, errors: &[Error]) -> Result<()> {
    if errors.is_empty() {
        return Ok(());
    }
    let endpoint = &ctx.endpoint;
    Err(Status::invalid(
        &endpoint.group,
        &endpoint.kind,
        object::name(object),
        errors,
    ))
}

/// Checks that a role or binding grants only permissions that its writer holds.
fn grant(ctx: &RequestContext, new: &Value, old: Option<&Value>) -> Result<()> {
    if &*ctx.endpoint.group != GROUP {
        return Ok(());
    }
    let refused = ctx.shared.gate.may_grant(&ctx.user, new, old);
    refused.map_err(|refused| {
        let endpoint = &ctx.endpoint;
        match refused {
            Refused::Forbidden(why) => {
                Status::forbidden(&endpoint.group, &endpoint.plural, object::name(new), why)
            }
            Refused::NoRole(why) => Status::failure(Reason::NotFound, why),
        }
    })
}

fn is_pod(ctx: &RequestContext) -> bool {
    (&*ctx.endpoint.group, &*ctx.endpoint.kind) == ("", "Pod")
}

fn is_job(ctx: &RequestContext) -> bool {
    (&*ctx.endpoint.group, &*ctx.endpoint.kind) == ("batch", "Job")
}

fn is_csr(ctx: &RequestContext) -> bool {
    (&*ctx.endpoint.group, &*ctx.endpoint.kind)
        == ("certificates.k8s.io", "CertificateSigningRequest")
}

/// Returns whether the status is written only through its subresource and kept by other writes. A Node may set its
/// status on create.
#[must_use]
pub fn splits_status(ctx: &RequestContext) -> bool {
    let is_node = (&*ctx.endpoint.group, &*ctx.endpoint.kind) == ("", "Node");
    ctx.endpoint.subresource("status").is_some() && !is_node
}

/// Returns whether a kind has a `metadata.generation`, which tracks changes to its desired state.
fn counts_generations(ctx: &RequestContext, object: &Value) -> bool {
    let uncounted = matches!(
        (&*ctx.endpoint.group, &*ctx.endpoint.kind),
        (
            "",
            "Namespace"
                | "Node"
                | "PersistentVolume"
                | "PersistentVolumeClaim"
                | "ResourceQuota"
                | "Service"
        )
    );
    !uncounted && splits_status(ctx) && object.get("spec").is_some()
}

/// Makes a tree canonical that has been changed here.
///
/// # Errors
/// A value is not of its field's shape.
pub fn normalize(ctx: &RequestContext, object: &mut Value) -> Result<()> {
    if let Some((schema, id)) = ctx.endpoint.schema() {
        let made = api::wire::normalize(schema, id, object);
        made.map_err(|error| Status::bad_request(error.to_string()))?;
    }
    Ok(())
}

/// Prepares and validates an update (`PrepareForUpdate`). `new` becomes the object to write.
///
/// # Errors
/// The object fails validation, or may not replace the stored one.
pub fn prepare_update(ctx: &RequestContext, new: &mut Value, old: &Found) -> Result<()> {
    grant(ctx, new, Some(&old.object))?;
    let endpoint = &ctx.endpoint;
    check_preconditions(ctx, new, &old.object)?;
    for field in [
        "uid",
        "resourceVersion",
        "creationTimestamp",
        "generation",
        "deletionTimestamp",
    ] {
        let kept = old.object["metadata"].get(field).cloned();
        object::set(new, field, kept);
    }
    if new["metadata"].get("deletionGracePeriodSeconds").is_none() {
        let kept = old.object["metadata"]
            .get("deletionGracePeriodSeconds")
            .cloned();
        object::set(new, "deletionGracePeriodSeconds", kept);
    }
    if is_csr(ctx) {
        crate::kind::csr::keep(new, &old.object, &ctx.info.subresource);
    }
    let part: Option<&[&str]> = match ctx.info.subresource.as_str() {
        "status" => Some(subresources::of_status(endpoint)),
        // Of a namespace: what holds it.
        "finalize" => Some(&["/spec/finalizers"]),
        "approval" => Some(&["/status/conditions"]),
        "ephemeralcontainers" => Some(&["/spec/ephemeralContainers"]),
        _ => None,
    };
    if let Some(part) = part {
        subresources::keep_all_but(new, &old.object, part);
        normalize(ctx, new)?;
        if let Some(custom) = &endpoint.custom {
            return check_custom(ctx, custom, new, &old.object);
        }
        count(ctx, new, &old.object);
        return check_update(ctx, new, &old.object);
    }
    if let Some(custom) = &endpoint.custom {
        if custom.has_status() {
            keep_status(new, &old.object);
        }
        normalize(ctx, new)?;
        count_custom(custom, new, &old.object);
        return check_custom(ctx, custom, new, &old.object);
    }
    if custom::is_crd(endpoint) {
        keep_status(new, &old.object);
        api::crd::prepare(new, Some(&old.object));
        normalize(ctx, new)?;
        return refuse(ctx, new, &custom::validate_crd(new, Some(&old.object)));
    }
    if ctx.info.subresource == "resize" {
        subresources::keep_all_but(new, &old.object, &["/spec"]);
        prepare::resize(new, &old.object);
        normalize(ctx, new)?;
        count(ctx, new, &old.object);
        return check_update(ctx, new, &old.object);
    }
    // A Node too: only its creation may set the status.
    if endpoint.subresource("status").is_some() {
        new["status"] = old.object["status"].clone();
    }
    if is_pod(ctx) {
        prepare::update(new, &old.object);
    }
    pod::close_template(endpoint, new, &old.object);
    if service::is_service(endpoint) {
        service::prepare_update(new, &old.object);
    }
    if (&*endpoint.group, &*endpoint.kind) == ("", "Namespace") {
        new["spec"]["finalizers"] = old.object["spec"]["finalizers"].clone();
        label_namespace(new);
    }
    normalize(ctx, new)?;
    count(ctx, new, &old.object);
    check_update(ctx, new, &old.object)
}

/// Checks that an update is of the stored object and of its current version.
fn check_preconditions(ctx: &RequestContext, new: &Value, old: &Value) -> Result<()> {
    check_uid(ctx, new, object::text(old, "uid"))?;
    let endpoint = &ctx.endpoint;
    match object::text(new, "resourceVersion") {
        "" | "0" if write_policy::allows_unconditional_update(endpoint) => Ok(()),
        "" | "0" => {
            let path = Path::new("metadata.resourceVersion");
            let error = Error::invalid(&path, 0, "must be specified for an update");
            let (group, name) = (&endpoint.group, object::name(old));
            Err(Status::invalid(group, &endpoint.plural, name, &[error]))
        }
        asked if asked == object::text(old, "resourceVersion") => Ok(()),
        _ => Err(ctx.stale()),
    }
}

/// Checks that an object that has a UID has the stored one, which is empty if nothing is stored.
pub(super) fn check_uid(ctx: &RequestContext, new: &Value, stored: &str) -> Result<()> {
    let uid = object::text(new, "uid");
    if uid.is_empty() || uid == stored {
        return Ok(());
    }
    let endpoint = &ctx.endpoint;
    Err(Status::conflict(
        &endpoint.group,
        &endpoint.plural,
        &ctx.info.name,
        format!("Precondition failed: UID in precondition: {uid}, UID in object meta: {stored}"),
    ))
}

/// Increments `metadata.generation` if the desired state has changed.
fn count(ctx: &RequestContext, new: &mut Value, old: &Value) {
    if counts_generations(ctx, new) && new["spec"] != old["spec"] {
        let generation = old["metadata"]["generation"].as_i64().unwrap_or(0);
        object::set(new, "generation", Some((generation + 1).into()));
    }
}

/// Keeps the stored status, which only its subresource may change.
fn keep_status(new: &mut Value, old: &Value) {
    if let Some(new) = new.as_object_mut() {
        match old.get("status") {
            Some(status) => new.insert("status".to_owned(), status.clone()),
            None => new.remove("status"),
        };
    }
}

/// Increments a custom resource's generation if anything has changed besides its metadata and its status subresource.
fn count_custom(custom: &Custom, new: &mut Value, old: &Value) {
    let is_asked = |key: &&String| match key.as_str() {
        "metadata" | "apiVersion" | "kind" => false,
        "status" => !custom.has_status(),
        _ => true,
    };
    let asked = |of: &Value| -> Vec<(String, Value)> {
        let all = of.as_object().into_iter().flatten();
        all.filter(|(key, _)| is_asked(key))
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    };
    if asked(new) != asked(old) {
        let generation = old["metadata"]["generation"].as_i64().unwrap_or(0);
        object::set(new, "generation", Some((generation + 1).into()));
    }
}

/// Checks that the object's name matches that of the path.
///
/// # Errors
/// The name differs or is missing.
pub fn match_name(ctx: &RequestContext, object: &mut Value) -> Result<()> {
    let found = object::name(object);
    if found.is_empty() {
        if object::text(object, "generateName").is_empty() {
            object::set(object, "name", Some(ctx.info.name.clone().into()));
            return Ok(());
        }
        let error = Error::required(&Path::new("metadata.name"), "name is required");
        return Err(Status::invalid(
            &ctx.endpoint.group,
            &ctx.endpoint.kind,
            "",
            &[error],
        ));
    }
    if found != ctx.info.name {
        return Err(Status::bad_request(format!(
            "the name of the object ({found}) does not match the name on the URL ({})",
            ctx.info.name
        )));
    }
    Ok(())
}

/// Returns whether a write removes the last finalizer of a terminating object.
#[must_use]
pub fn is_released(object: &Value) -> bool {
    let grace = object["metadata"]["deletionGracePeriodSeconds"]
        .as_i64()
        .unwrap_or(0);
    let is_held = object["kind"] == "Namespace"
        && object["spec"]["finalizers"]
            .as_array()
            .is_some_and(|all| !all.is_empty());
    !is_held
        && object::is_deleting(object)
        && object::finalizers(object).next().is_none()
        && grace == 0
}

#[cfg(test)]
mod tests;
