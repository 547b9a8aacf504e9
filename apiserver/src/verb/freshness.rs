//! Maps the resource version of a read to a view that is recent enough.

use super::options::Version;
use super::outdated;
use crate::cache::{Cache, Consistent, Wait};
use crate::fault::Result;
use crate::request_context::RequestContext;

/// Lists of larger resources wait longer for the cache, so that they do not add to the load that makes it lag.
const FEW_OBJECTS: usize = 1000;

/// Returns a view for this version. It fails if the store is unreachable, or the version stays in the future.
pub(super) async fn view<'a>(
    cache: &'a Cache,
    ctx: &RequestContext,
    version: Version,
    wait: Wait,
) -> Result<Consistent<'a>> {
    let in_store = revision_in_store(cache, ctx, version).await?;
    let view = reach(cache, in_store.map_or(version, Version::NotOlder), wait).await?;
    if view.uncached.is_some() {
        Box::pin(check_rules(cache, ctx)).await?;
    }
    Ok(view)
}

/// Checks that the store may be read in place of the cache.
pub(super) async fn check_rules(cache: &Cache, ctx: &RequestContext) -> Result<()> {
    outdated::check_permissions(cache, ctx).await?;
    outdated::check_schema(cache, ctx).await
}

/// For a resource that is not cached, returns the revision to read. The cache is still waited for, since it has the
/// rules that the request was authorized by.
async fn revision_in_store(
    cache: &Cache,
    ctx: &RequestContext,
    version: Version,
) -> Result<Option<i64>> {
    if cache.holds(&ctx.endpoint.folder) {
        return Ok(None);
    }
    let current = cache.store_revision().await?;
    Ok(Some(match version {
        Version::Latest | Version::Any => current,
        Version::NotOlder(revision) | Version::Exact(revision) => current.max(revision),
    }))
}

async fn reach(cache: &Cache, version: Version, wait: Wait) -> Result<Consistent<'_>> {
    let revision = match version {
        Version::Latest => return Ok(cache.latest(wait).await?),
        Version::Any => {
            cache.filled().await;
            0
        }
        Version::NotOlder(revision) | Version::Exact(revision) => revision,
    };
    if revision <= cache.revision() {
        return Ok(cache.not_older_than(revision, wait).await);
    }
    let current = cache.store_revision().await?;
    if revision > current {
        cache.reach(revision).await?;
    }
    let mut view = cache.not_older_than(revision, wait).await;
    // The requested revision may be compacted.
    view.uncached = view.uncached.map(|_| current.max(revision));
    Ok(view)
}

/// Like [`view`], for a collection. Returns the revision at which to read the store if the cache lags or does not
/// hold the resource. The reader must [check the rules](check_rules).
pub(super) async fn uncached(
    cache: &Cache,
    ctx: &RequestContext,
    version: Version,
) -> Result<Option<i64>> {
    let is_small = cache.is_filled() && cache.bucket(&ctx.endpoint.folder).len() <= FEW_OBJECTS;
    let wait = if is_small { Wait::Short } else { Wait::Long };
    let in_store = revision_in_store(cache, ctx, version).await?;
    let view = reach(cache, in_store.map_or(version, Version::NotOlder), wait).await?;
    Ok(view.uncached.or(in_store))
}
