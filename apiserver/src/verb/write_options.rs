//! Parsing and validation of `CreateOptions`, `UpdateOptions`, `PatchOptions` and `DeleteOptions`.
//!
//! Verbs do not branch on dry run. It is recorded once on the request, and [`RequestContext::store`] then returns a
//! store that discards writes.

use api::schema::Gvk;
use api::status::field::{Error, Path};
use api::status::text::printable;
use bytes::Bytes;
use serde_json::{Value, json};

use super::decode::{self, Expected};
use super::deletion::{Options, Propagation};
use super::patch;
use super::unsafe_delete::OPTION as UNSAFE;
use crate::chain::query::Query;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;

/// The longest `fieldManager`, in bytes.
const MANAGER_MAX: usize = 128;

/// Validates the query of a create, an update or a patch.
pub(crate) fn validate(ctx: &RequestContext) -> Result<()> {
    let kind = match ctx.info.verb {
        "create" => "CreateOptions",
        "update" => "UpdateOptions",
        "patch" => "PatchOptions",
        _ => return Ok(()),
    };
    let query = &ctx.query;
    let mut errors = Vec::new();
    let (manager, path) = (query.text("fieldManager"), Path::new("fieldManager"));
    if ctx.info.verb == "patch" {
        let is_apply = patch::patch_type(ctx)? == patch::PatchType::Apply;
        if is_apply && manager.is_empty() {
            errors.push(Error::required(&path, "is required for apply patch"));
        }
        if !is_apply && query.get("force").is_some() {
            let detail = "may not be specified for non-apply patch";
            errors.push(Error::forbidden(&Path::new("force"), detail));
        }
    }
    if manager.len() > MANAGER_MAX {
        errors.push(Error::too_long(&path, MANAGER_MAX));
    }
    if let Some((at, c)) = manager.char_indices().find(|(_, c)| !printable(*c)) {
        let code = u32::from(c);
        let detail = format!("invalid character U+{code:04X} (at position {at})");
        errors.push(Error::invalid(&path, manager, detail));
    }
    errors.extend(check_dry_run(query.all("dryRun").collect()));
    if ctx.field_validation().is_err() {
        errors.push(Error::not_supported(
            &Path::new("fieldValidation"),
            query.text("fieldValidation"),
            ["", "Ignore", "Strict", "Warn"],
        ));
    }
    reject(kind, &errors)
}

/// The options of a deletion, from the body or else from the query, and whether they request an unsafe deletion.
pub(super) fn delete(ctx: &RequestContext, body: &Bytes) -> Result<(Options, bool)> {
    let value = if body.is_empty() {
        from_query(&ctx.query)?
    } else {
        decode::options(
            ctx,
            body,
            &Expected::builtin(Gvk::new("", "v1", "DeleteOptions"))?,
        )?
    };
    let options = read_delete(&value, ctx)?;
    let is_unsafe = value[UNSAFE] == true;
    if is_unsafe && ctx.info.verb == "deletecollection" {
        let detail = "is not allowed with DELETECOLLECTION, try again after removing the option";
        reject(
            "DeleteOptions",
            &[Error::invalid(&Path::new(UNSAFE), true, detail)],
        )?;
    }
    Ok((options, is_unsafe))
}

/// Validates decoded `DeleteOptions`. If they specify a dry run, the whole request becomes one.
///
/// Kubernetes ignores the query of a DELETE that has a body, and so deletes despite `?dryRun=All`. Here `dryRun`
/// counts in either place.
///
/// # Errors
/// An option has an unsupported value, or two of them conflict.
pub(crate) fn read_delete(value: &Value, ctx: &RequestContext) -> Result<Options> {
    let mut errors = Vec::new();
    let orphans = value["orphanDependents"].as_bool();
    let (policy, path) = (
        value["propagationPolicy"].as_str(),
        Path::new("propagationPolicy"),
    );
    if let (Some(policy), Some(_)) = (policy, orphans) {
        let detail = "orphanDependents and deletionPropagation cannot be both set";
        errors.push(Error::invalid(&path, policy, detail));
    }
    let propagation = policy.and_then(|policy| match policy {
        "Orphan" => Some(Propagation::Orphan),
        "Background" => Some(Propagation::Background),
        "Foreground" => Some(Propagation::Foreground),
        other => {
            let supported = ["Foreground", "Background", "Orphan", "nil"];
            errors.push(Error::not_supported(&path, other, supported));
            None
        }
    });
    let in_body = value["dryRun"].as_array().into_iter().flatten();
    let in_body = in_body.map(|value| value.as_str().unwrap_or_default());
    let dry_run: Vec<&str> = in_body.chain(ctx.query.all("dryRun")).collect();
    let is_dry = !dry_run.is_empty();
    if is_dry {
        ctx.query.set_dry_run();
    }
    errors.extend(check_dry_run(dry_run));
    for other in [
        "propagationPolicy",
        "orphanDependents",
        "gracePeriodSeconds",
        "preconditions",
    ] {
        if value[UNSAFE] == true && !value[other].is_null() {
            let detail = format!("cannot be set together with .{other}");
            errors.push(Error::invalid(&Path::new(UNSAFE), true, detail));
        }
    }
    reject("DeleteOptions", &errors)?;
    let precondition = |field: &str| value["preconditions"][field].as_str().map(str::to_owned);
    Ok(Options {
        grace: value["gracePeriodSeconds"].as_i64(),
        propagation,
        orphans,
        uid: precondition("uid"),
        revision: precondition("resourceVersion"),
        is_dry,
    })
}

/// The `DeleteOptions` that a query stands for, without `dryRun`.
fn from_query(query: &Query) -> Result<Value> {
    let grace = query.number("gracePeriodSeconds")?;
    let precondition = |name: &str| query.get(name).filter(|value| !value.is_empty());
    let (uid, version) = (precondition("uid"), precondition("resourceVersion"));
    Ok(json!({
        UNSAFE: query.flag(UNSAFE),
        "gracePeriodSeconds": grace,
        "propagationPolicy": query.get("propagationPolicy"),
        "orphanDependents": query.get("orphanDependents").map(|_| query.flag("orphanDependents")),
        "preconditions": uid.or(version).map(|_| json!({"uid": uid, "resourceVersion": version})),
    }))
}

fn check_dry_run(values: Vec<&str>) -> Option<Error> {
    let is_invalid = values.iter().any(|value| *value != "All");
    is_invalid.then(|| Error::not_supported(&Path::new("dryRun"), values, ["All"]))
}

fn reject(kind: &str, errors: &[Error]) -> Result<()> {
    if errors.is_empty() {
        return Ok(());
    }
    Err(Status::invalid("meta.k8s.io", kind, "", errors))
}
