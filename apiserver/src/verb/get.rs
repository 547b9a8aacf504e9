//! The GET verb: reads one object from the watch cache.

use http::Response;

use super::convert;
use super::list::{freshen, is_cached_upstream};
use super::options::{get_version, stored_version};
use crate::cache::Cache;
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
    freshen(cache, version?).await?;
    let bucket = cache.bucket(&ctx.endpoint.folder);
    let object = bucket.object(&ctx.rest()).ok_or_else(|| ctx.not_found())?;
    if let Some(response) = response::from_message(ctx, &object) {
        return Ok(response);
    }
    let entry = bucket.unpack(&object);
    let entry = convert::entry(cache, ctx, entry).await?;
    response::entry(ctx, &entry)
}
