//! Server-side apply: a PATCH with the fields that a field manager wants the object to have.

use api::status::Reason;
use bytes::Bytes;
use http::Response;
use serde_json::Value;

use super::admit::Admission;
use super::decode::{self, Expected};
use super::store::Attempts;
use super::{create, managed_fields, update};
use crate::admission::Operation;
use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::object;
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;

/// The content type of a server-side apply patch.
pub const YAML: &str = "application/apply-patch+yaml";

/// How many times an apply is tried when the object is created and deleted concurrently.
const TRIES: usize = 8;

/// Applies a body to the addressed object, creating it if it does not exist.
///
/// # Errors
/// The apply conflicts with another field manager, or the object is rejected.
pub async fn apply(cache: &Cache, ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    let force = ctx.query.flag("force");
    let read = api::wire::yaml::read_any(body);
    let read =
        read.map_err(|error| Status::bad_request(format!("error decoding YAML: {error}")))?;
    let wanted = read.value;
    if !wanted.is_object() {
        return Err(Status::bad_request(
            "error decoding YAML: the patch is not an object",
        ));
    }
    let expected = Expected {
        kind: ctx.endpoint.gvk(),
        schema: ctx.schema()?,
    };
    decode::apply_field_validation(ctx, &expected, read.problems)?;
    let rest = ctx.rest();
    let admission = Admission::begin(cache, ctx, Operation::Update).await?;
    for _ in 0..TRIES {
        let mut attempts = Attempts::begin(cache, ctx, &rest, Some(&admission)).await?;
        loop {
            let change = async {
                let found = attempts.found().ok_or_else(|| ctx.not_found())?;
                let new = managed_fields::applied(ctx, Some(&found.object), &wanted, force)?;
                let new = made(ctx, &expected, new)?;
                update::replace_with_managed_fields(&admission, ctx, found, new).await
            }
            .await;
            match attempts.commit(change).await {
                Ok(None) => {}
                Ok(Some(written)) => return response::object(ctx, 200, &written.object),
                Err(status) if ctx.part.is_none() && attempts.is_absent(&status) => break,
                Err(status) => return Err(status),
            }
        }
        create::may_create(ctx)?;
        let uid = object::text(&wanted, "uid");
        if !uid.is_empty() {
            let why = format!(
                "uid mismatch: the provided object specified uid {uid}, and no existing object was found"
            );
            let endpoint = &ctx.endpoint;
            return Err(Status::conflict(
                &endpoint.group,
                &endpoint.plural,
                &ctx.info.name,
                why,
            ));
        }
        let new = managed_fields::applied(ctx, None, &wanted, force)?;
        let mut new = made(ctx, &expected, new)?;
        super::strategy::match_name(ctx, &mut new)?;
        match create::create_with_managed_fields(cache, ctx, new).await {
            Err(status) if status.reason == Reason::AlreadyExists => {}
            outcome => return response::object(ctx, 201, &outcome?),
        }
    }
    Err(ctx.stale())
}

/// An object that was put together, as one that was read.
fn made(ctx: &RequestContext, expected: &Expected<'_>, mut object: Value) -> Result<Value> {
    let (schema, id) = expected.schema;
    api::wire::normalize(schema, id, &mut object)
        .map_err(|error| decode::refuse(expected, &error))?;
    decode::default(ctx, expected, &mut object)?;
    decode::name(&mut object, &expected.kind);
    Ok(object)
}
