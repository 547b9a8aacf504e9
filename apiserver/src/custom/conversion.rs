//! Rejects custom resource writes that would need a conversion webhook, which this server does not call.

use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;

/// Refuses to write a custom object through a version that it cannot be converted to, or stored from.
pub(crate) fn check_write_conversion(cache: &Cache, ctx: &RequestContext) -> Result<()> {
    let (Some(custom), "create" | "update" | "patch") = (&ctx.endpoint.custom, ctx.info.verb)
    else {
        return Ok(());
    };
    let check = |stored: &str| custom.check_conversion(stored).map_err(Status::internal);
    check(&custom.shapes.stored)?;
    let live = cache.bucket(&ctx.endpoint.folder).get(&ctx.rest());
    live.map_or(Ok(()), |entry| check(&entry.version))
}
