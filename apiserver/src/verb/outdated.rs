//! Keeps a request that bypasses a lagging watch cache from being handled under outdated rules.

use std::sync::Arc;
use std::time::Duration;

use crate::authn::User;
use crate::cache::{Cache, Wait};
use crate::custom::STORAGE_PREFIX;
use crate::fault::{Result, Status};
use crate::registry::BuiltIn;
use crate::request_context::RequestContext;
use crate::storage::encoding;

const RETRY_AFTER_SECONDS: u32 = 1;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Fails if the user may have lost the permission by which the request was authorized.
pub(super) async fn check_permissions(cache: &Cache, ctx: &RequestContext) -> Result<()> {
    if ctx.is_loopback() || is_superuser(&ctx.user) || is_lease_renewal(ctx) {
        return Ok(());
    }
    check_no_revocation(cache).await
}

/// Fails if `user` may have lost the permission to impersonate a superuser, whom [`check_permissions`] lets pass.
pub(crate) async fn check_impersonation(
    cache: &Cache,
    user: &User,
    acting_as: &User,
) -> Result<()> {
    let is_elevated = is_superuser(acting_as) && !is_superuser(user);
    if is_elevated && cache.latest(Wait::Short).await?.uncached.is_some() {
        check_no_revocation(cache).await?;
    }
    Ok(())
}

/// Leader election and the heartbeats of nodes must outlast a lag, so the cached rules decide on them.
pub(super) fn is_lease_renewal(ctx: &RequestContext) -> bool {
    ctx.endpoint.is(BuiltIn::Lease) && matches!(ctx.info.verb, "get" | "update" | "patch")
}

/// Finds out whether the cache lags, and then [checks the permissions](check_permissions) of a proxied request.
pub(crate) async fn check_proxied(cache: &Cache, ctx: &RequestContext) -> Result<()> {
    if cache.latest(Wait::Short).await?.uncached.is_some() {
        check_permissions(cache, ctx).await?;
    }
    Ok(())
}

/// Waits until the cache has all webhooks and policies.
pub(super) async fn await_admission_rules(cache: &Cache) -> Result<()> {
    while cache.missed_rules().await?.admission_rule {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Fails if the request's CRD has changed: its former schema would prune the fields of newer objects.
pub(super) async fn check_schema(cache: &Cache, ctx: &RequestContext) -> Result<()> {
    let Some(custom) = &ctx.endpoint.custom else {
        return Ok(());
    };
    let name = format!("{}.{}", ctx.endpoint.plural, ctx.endpoint.group);
    let key = format!("{}{STORAGE_PREFIX}/{name}", cache.prefix());
    let (stored, _) = cache.store().get(key.as_bytes()).await?;
    let stored = stored.ok_or_else(Status::no_such_resource)?;
    let current = encoding::decode_stored(STORAGE_PREFIX, &stored).map_err(Status::internal)?;
    let served = &custom.definition["metadata"];
    if ["uid", "generation"]
        .iter()
        .any(|it| current["metadata"][it] != served[it])
    {
        return Err(not_yet_applied(&format!("a change of the CRD {name}")));
    }
    Ok(())
}

/// Whether the request's custom resource has been redefined since the request arrived, or may be just now.
pub(super) fn is_redefined(ctx: &RequestContext) -> bool {
    if ctx.endpoint.custom.is_none() {
        return false;
    }
    if ctx.shared.redefining.try_read().is_err() {
        return true;
    }
    let endpoint = &ctx.endpoint;
    let served = ctx.shared.served();
    let current = served.find(&endpoint.group, &endpoint.version, &endpoint.plural);
    current.is_none_or(|current| !Arc::ptr_eq(current, endpoint))
}

/// Fails if the CRD has changed while a list selected by its fields, which selectors find by position.
pub(super) fn check_selected_fields(ctx: &RequestContext, selector: &str) -> Result<()> {
    let custom = ctx.endpoint.custom.as_ref();
    if !custom.is_some_and(|it| it.shapes.is_retired()) {
        return Ok(());
    }
    let requirements = api::selector::requirements(selector).unwrap_or_default();
    if requirements
        .iter()
        .all(|(field, ..)| field.starts_with("metadata."))
    {
        return Ok(());
    }
    Err(
        Status::unavailable("the CRD has changed during the request")
            .retry_after(RETRY_AFTER_SECONDS),
    )
}

async fn check_no_revocation(cache: &Cache) -> Result<()> {
    if cache.missed_rules().await?.revocation {
        return Err(not_yet_applied("a change of RBAC"));
    }
    Ok(())
}

fn is_superuser(user: &User) -> bool {
    user.groups.iter().any(|it| it == "system:masters")
}

fn not_yet_applied(change: &str) -> Status {
    Status::unavailable(format!("this server has yet to apply {change}"))
        .retry_after(RETRY_AFTER_SECONDS)
}
