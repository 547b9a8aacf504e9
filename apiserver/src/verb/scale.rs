//! The `scale` subresource, shared by all kinds that have a replica count.
//!
//! Edits, field management and admission see a `Scale`. Its replicas, and their owners, then go back into the object.

use api::apply::{ManagedFieldsError, Replicas};
use api::crd::ScalePaths;
use api::status::field::{Error, Path};
use api::unstructured::{int, items, text};
use api::validate::{meta, name};
use http::Response;
use serde_json::{Value, json};

use super::admit::Admission;
use super::decode::{self, Expected};
use super::edit::Edit;
use super::options::get_version;
use super::store::{self, Found};
use super::{baseline, convert, freshness, strategy};
use crate::cache::{Cache, Wait};
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::serve::Body;
use crate::{custom, kind, object, response};

/// Serves a GET of the subresource.
pub(crate) async fn get(cache: &Cache, ctx: &RequestContext) -> Result<Response<Body>> {
    let view = freshness::view(cache, ctx, get_version(&ctx.query)?, Wait::Short).await?;
    let object = view.get(&ctx.endpoint.folder, &ctx.rest()).await?;
    let object = object.ok_or_else(|| ctx.not_found())?;
    let entry = cache.bucket(&ctx.endpoint.folder).unpack(&object);
    let found = store::of_entry(ctx, &convert::entry(cache, ctx, entry).await?)?;
    if let Some(paths) = ctx
        .endpoint
        .custom
        .as_ref()
        .and_then(|it| it.scale.as_ref())
        && let Ok((_, false)) = paths.read(&found.object)
    {
        let path = paths.spec_replicas().join(".");
        let why = format!("the spec replicas field \".{path}\" does not exist");
        return Err(Status::internal(why));
    }
    response::object(ctx, 200, &of(ctx, &found.object)?)
}

/// Returns an object's `Scale`.
pub(super) fn of(ctx: &RequestContext, parent: &Value) -> Result<Value> {
    if let Some(custom) = &ctx.endpoint.custom {
        return custom::scale_of(custom, parent, false);
    }
    let selector = kind::of(&ctx.endpoint).scale_selector;
    let selector = selector.ok_or_else(Status::no_such_resource)?(&parent["spec"]["selector"])?;
    let mut scale = json!({
        "spec": {"replicas": int(&parent["spec"]["replicas"])},
        "status": {"replicas": int(&parent["status"]["replicas"]), "selector": selector.to_string()},
    });
    for field in [
        "name",
        "namespace",
        "uid",
        "resourceVersion",
        "creationTimestamp",
    ] {
        object::set(&mut scale, field, parent["metadata"].get(field).cloned());
    }
    let expected = Expected::of(ctx)?;
    let (schema, id) = expected.schema;
    api::wire::normalize(schema, id, &mut scale).map_err(Status::internal)?;
    decode::name(&mut scale, &expected.kind);
    Ok(scale)
}

/// Returns the object with its scale edited, admitted and valid.
pub(super) async fn admit(
    cache: &Cache,
    ctx: &RequestContext,
    admission: &Admission<'_>,
    found: &Found,
    edit: &Edit<'_>,
) -> Result<Value> {
    let stored = &found.object;
    let shown = of(ctx, stored)?;
    let mut live = match &ctx.endpoint.custom {
        Some(custom) => custom::scale_of(custom, stored, true)?,
        None => shown.clone(),
    };
    let owners = with_paths(ctx, |paths| api::apply::scale_of(managers(stored), paths))?;
    object::set(&mut live, "managedFields", owners);
    let mut scale = edit.update(cache, ctx, None, &live)?;
    admission.mutate(&mut scale, &live).await?;
    let mut new = stored.clone();
    match &ctx.endpoint.custom {
        Some(custom) => custom::set_scale(custom, &mut new, &scale)?,
        None => set_replicas(&mut new, &scale)?,
    }
    let version = ctx.endpoint.api_version();
    let owners = with_paths(ctx, |paths| {
        api::apply::parent_of(managers(&scale), managers(stored), &version, paths)
    })?;
    object::set(&mut new, "managedFields", owners);
    let old = baseline::of(ctx, found, &new)?;
    strategy::check_replaces(ctx, &mut new, &old.object)?;
    strategy::before_update(Some(cache), ctx, &mut new, &old.object)?;
    admission.check(&of(ctx, &new)?, Some(&shown)).await?;
    Ok(new)
}

/// Validates a `Scale`, and copies its replicas and its resource version to a built-in object.
fn set_replicas(new: &mut Value, scale: &Value) -> Result<()> {
    let (metadata, path) = (&scale["metadata"], Path::new("metadata"));
    let mut errors = meta::create(metadata, true, name::is_subdomain_name, &path);
    let replicas = int(&scale["spec"]["replicas"]);
    if replicas < 0 {
        let why = "must be greater than or equal to 0";
        errors.push(Error::invalid(&Path::new("spec.replicas"), replicas, why));
    }
    if !errors.is_empty() {
        return Err(Status::invalid(
            "autoscaling",
            "Scale",
            object::name(scale),
            &errors,
        ));
    }
    new["spec"]["replicas"] = replicas.into();
    object::set(
        new,
        "resourceVersion",
        metadata.get("resourceVersion").cloned(),
    );
    Ok(())
}

fn managers(object: &Value) -> &[Value] {
    items(&object["metadata"]["managedFields"])
}

/// Translates `managedFields` with the path of the replicas in each version of the resource.
fn with_paths(
    ctx: &RequestContext,
    translate: impl FnOnce(Replicas<'_>) -> std::result::Result<Vec<Value>, ManagedFieldsError>,
) -> Result<Option<Value>> {
    let endpoint = &ctx.endpoint;
    let declared = endpoint
        .custom
        .iter()
        .flat_map(|it| items(&it.definition["spec"]["versions"]));
    let declared: Vec<(String, Option<ScalePaths>)> = declared
        .map(|it| {
            (
                format!("{}/{}", endpoint.group, text(&it["name"])),
                ScalePaths::of_version(it),
            )
        })
        .collect();
    let own = endpoint.api_version();
    let mut steps: Vec<(&str, Option<Vec<&str>>)> = Vec::new();
    for (version, paths) in &declared {
        let path = paths.as_ref().map(ScalePaths::spec_replicas);
        steps.push((
            version,
            path.map(|it| it.iter().map(String::as_str).collect()),
        ));
    }
    if steps.is_empty() {
        steps.push((&own, Some(vec!["spec", "replicas"])));
    }
    let paths: Vec<_> = steps
        .iter()
        .map(|(version, path)| (*version, path.as_deref()))
        .collect();
    let owners = translate(&paths).map_err(Status::internal)?;
    Ok((!owners.is_empty()).then(|| owners.into()))
}
