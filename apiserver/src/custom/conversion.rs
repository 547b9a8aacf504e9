//! Rejects custom resource writes that would need a conversion webhook, which this server does not call.

use crate::cache::Cache;
use crate::call::Call;
use crate::fault::{Result, Status};

/// Refuses to write a custom object through a version that it cannot be converted to, or stored from.
pub(crate) fn check_write_conversion(cache: &Cache, call: &Call) -> Result<()> {
    let (Some(custom), "create" | "update" | "patch") = (&call.endpoint.custom, call.info.verb)
    else {
        return Ok(());
    };
    let check = |stored: &str| custom.check_conversion(stored).map_err(Status::internal);
    check(&custom.shapes.stored)?;
    let live = cache.bucket(&call.endpoint.folder).get(&call.rest());
    live.map_or(Ok(()), |entry| check(&entry.version))
}
