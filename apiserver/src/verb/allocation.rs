//! Runs a kind's allocator around a write: values are reserved before validation, and released once they are unused.

use futures::future::BoxFuture;
use serde_json::Value;

use super::{create, delete};
use crate::cache::Cache;
use crate::fault::Result;
use crate::kind;
use crate::kind::deletion::Options;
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
            (allocator.reserve)(loopback(cache, ctx), new, old).await
        }
        _ => Ok(Value::Null),
    }
}

/// Releases what `object` holds and `except` does not.
pub(crate) async fn release(cache: &Cache, ctx: &RequestContext, object: &Value, except: &Value) {
    if let Some(allocator) = kind::of(&ctx.endpoint).allocator {
        (allocator.release)(loopback(cache, ctx), object, except).await;
    }
}

fn loopback<'a>(cache: &'a Cache, ctx: &'a RequestContext) -> Loopback<'a> {
    Loopback {
        cache,
        ctx,
        create: create_boxed,
        delete: delete_boxed,
    }
}

fn create_boxed<'a>(
    cache: &'a Cache,
    ctx: &'a RequestContext,
    object: Value,
) -> BoxFuture<'a, Result<Value>> {
    Box::pin(create::insert(cache, ctx, object))
}

fn delete_boxed<'a>(cache: &'a Cache, ctx: &'a RequestContext) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let (relative_key, options) = (ctx.rest(), Options::default());
        delete::remove(cache, ctx, &relative_key, &ctx.info.name, &options).await?;
        Ok(())
    })
}
