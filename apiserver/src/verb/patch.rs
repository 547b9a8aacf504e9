//! The PATCH verb: JSON patch, merge patch and strategic merge patch, and dispatch to server-side apply.

use api::patch::{self, PatchError};
use api::schema::{Schema, TypeId};
use api::status::Reason;
use bytes::Bytes;
use http::Response;
use http::header::CONTENT_TYPE;
use serde_json::Value;

use super::admit::Admission;
use super::decode::{self, Expected};
use super::store::Attempts;
use super::{apply, create, strategy, update};
use crate::admission::Operation;
use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::request_context::{FieldValidation, RequestContext};
use crate::response;
use crate::serve::Body;

/// The type of a patch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// JSON patch (RFC 6902).
    Json,
    /// JSON merge patch (RFC 7396).
    Merge,
    /// Strategic merge patch, which follows the schema's merge keys.
    Strategic,
}

const JSON: &str = "application/json-patch+json";
const MERGE: &str = "application/merge-patch+json";
const STRATEGIC: &str = "application/strategic-merge-patch+json";

/// Patches the addressed object.
///
/// # Errors
/// The patch is invalid or does not apply, its result is rejected, or the object does not exist.
pub async fn patch(cache: &Cache, ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    if media(ctx) == apply::YAML {
        return apply::apply(cache, ctx, body).await;
    }
    let expected = Expected {
        kind: ctx.endpoint.gvk(),
        schema: ctx.schema()?,
    };
    let admission = Admission::begin(cache, ctx, Operation::Update).await?;
    let mut attempts = Attempts::begin(cache, ctx, &ctx.rest(), Some(&admission)).await?;
    loop {
        let change = async {
            let found = attempts.found().ok_or_else(|| ctx.not_found())?;
            let mut new = changed(ctx, &found.object, body, &expected)?;
            if new["metadata"]["name"] != found.object["metadata"]["name"] {
                strategy::match_name(ctx, &mut new)?;
            }
            create::match_namespace(ctx, &mut new)?;
            update::replace(&admission, ctx, found, new).await
        }
        .await;
        if let Some(written) = attempts.commit(change).await? {
            return response::object(ctx, 200, &written.object);
        }
    }
}

/// The media type of the body.
pub(super) fn media(ctx: &RequestContext) -> &str {
    let header = ctx.headers.get(CONTENT_TYPE);
    let header = header
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default();
    header.split(';').next().unwrap_or_default().trim()
}

fn kind(ctx: &RequestContext) -> Result<Kind> {
    let is_custom = ctx.endpoint.custom.is_some();
    match media(ctx) {
        JSON => Ok(Kind::Json),
        MERGE => Ok(Kind::Merge),
        STRATEGIC if !is_custom => Ok(Kind::Strategic),
        _ if is_custom => Err(Status::unsupported_media_type(&[JSON, MERGE, apply::YAML])),
        _ => Err(Status::unsupported_media_type(&[
            JSON,
            MERGE,
            STRATEGIC,
            apply::YAML,
        ])),
    }
}

/// The object that a patch makes of another, which is of the kind that is expected.
///
/// # Errors
/// The patch is invalid or does not apply.
pub fn changed(
    ctx: &RequestContext,
    object: &Value,
    body: &Bytes,
    expected: &Expected<'_>,
) -> Result<Value> {
    let (schema, id) = expected.schema;
    let told = |error: PatchError| refuse(&error);
    let (mut new, mut problems) = match kind(ctx)? {
        Kind::Json => (patch::json::apply(object, body).map_err(told)?, Vec::new()),
        Kind::Merge => {
            let (tree, problems) = tree(body)?;
            (
                patch::merge::apply(object.clone(), tree).map_err(told)?,
                problems,
            )
        }
        Kind::Strategic => {
            let (tree, problems) = tree(body)?;
            (
                strategic(schema, id, object, &tree).map_err(told)?,
                problems,
            )
        }
    };
    // What the patch has brought in is read as a body is.
    let bytes = serde_json::to_vec(&new).map_err(Status::internal)?;
    let read = api::wire::json::read(schema, id, &bytes);
    let read = read.map_err(|error| decode::refuse(expected, &error))?;
    problems.extend(read.problems);
    match ctx.field_validation()? {
        FieldValidation::Strict if !problems.is_empty() => {
            let text = format!("strict decoding error: {}", problems.join(", "));
            let error = api::wire::DecodeError::Value(text);
            return Err(decode::refuse(expected, &error));
        }
        FieldValidation::Warn => problems.into_iter().for_each(|problem| ctx.warn(problem)),
        _ => {}
    }
    new = read.value;
    decode::default(ctx, expected, &mut new)?;
    decode::name(&mut new, &expected.kind);
    Ok(new)
}

fn strategic(
    schema: &Schema,
    id: TypeId,
    object: &Value,
    patch: &Value,
) -> std::result::Result<Value, PatchError> {
    patch::strategic::apply(schema, id, object, patch)
}

/// Parses a patch that is a JSON object, and returns it with its duplicate fields.
fn tree(body: &Bytes) -> Result<(Value, Vec<String>)> {
    let read = api::wire::json::read_any(body);
    let read =
        read.map_err(|error| Status::bad_request(format!("error decoding patch: {error}")))?;
    if !read.value.is_object() {
        return Err(Status::bad_request(
            "error decoding patch: json: cannot unmarshal into Go value of type map[string]interface {}",
        ));
    }
    Ok((read.value, read.problems))
}

/// Builds the error for a patch that cannot be applied.
fn refuse(error: &PatchError) -> Status {
    let text = error.to_string();
    match error.status() {
        400 => Status::bad_request(text),
        413 => Status::request_entity_too_large(text),
        422 => Status::generic(422, "", "", "", "", &text, 0),
        // What upstream's library fails with is told as it is.
        _ => Status::failure(Reason::Unknown, text),
    }
}
