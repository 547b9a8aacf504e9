//! The GET verb: reads one object from the watch cache.

use http::Response;

use super::convert;
use super::list::freshen;
use super::options::get_version;
use crate::cache::Cache;
use crate::fault::Result;
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;

/// The object that the path names.
///
/// # Errors
/// The object does not exist, or the store is unreachable.
pub async fn get(cache: &Cache, ctx: &RequestContext) -> Result<Response<Body>> {
    freshen(cache, get_version(&ctx.query)?).await?;
    let entry = cache.bucket(&ctx.endpoint.folder).get(&ctx.rest());
    let entry = entry.ok_or_else(|| ctx.not_found())?;
    let entry = convert::entry(cache, ctx, entry).await?;
    response::entry(ctx, &entry)
}
