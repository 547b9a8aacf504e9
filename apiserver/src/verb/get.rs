//! The GET verb: reads one object.

use http::Response;

use super::list::is_cached_upstream;
use super::options::{get_version, stored_version};
use super::{convert, freshness};
use crate::cache::{Cache, Wait};
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;

/// Serves a GET request.
///
/// # Errors
/// The object does not exist, or the store is unreachable.
pub async fn get(cache: &Cache, ctx: &RequestContext) -> Result<Response<Body>> {
    if ctx.query.flag("export") {
        return Err(Status::bad_request(
            "the export parameter, deprecated since v1.14, is no longer supported",
        ));
    }
    let version = if is_cached_upstream(ctx) {
        get_version(&ctx.query)
    } else {
        stored_version(&ctx.query)
    };
    let view = freshness::view(cache, ctx, version?, Wait::Short).await?;
    let object = view.get(&ctx.endpoint.folder, &ctx.rest()).await?;
    let object = object.ok_or_else(|| ctx.not_found())?;
    if let Some(response) = response::from_message(ctx, &object) {
        return Ok(response);
    }
    let entry = cache.bucket(&ctx.endpoint.folder).unpack(&object);
    let entry = convert::entry(cache, ctx, entry).await?;
    response::entry(ctx, &entry)
}
