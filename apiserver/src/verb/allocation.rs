//! Runs a kind's allocator around a write: values are reserved before validation, and released once they are unused.

use serde_json::Value;

use crate::cache::Cache;
use crate::fault::Result;
use crate::kind;
use crate::kind::strategy::Loopback;
use crate::request_context::RequestContext;

/// Reserves what an object lacks, given the stored one or null. The result is what to [`release`] if the write fails.
pub(crate) async fn reserve(
    cache: &Cache,
    ctx: &RequestContext,
    new: &mut Value,
    old: &Value,
) -> Result<Value> {
    match kind::of(&ctx.endpoint).allocator {
        Some(allocator) if ctx.info.subresource.is_empty() => {
            (allocator.reserve)(Loopback { cache, ctx }, new, old).await
        }
        _ => Ok(Value::Null),
    }
}

/// Releases what `object` holds and `except` does not.
pub(crate) async fn release(cache: &Cache, ctx: &RequestContext, object: &Value, except: &Value) {
    if let Some(allocator) = kind::of(&ctx.endpoint).allocator {
        (allocator.release)(Loopback { cache, ctx }, object, except).await;
    }
}
