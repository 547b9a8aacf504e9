//! Brings the objects that admission looks up for a request up to date, also while the watch cache lags.

use api::unstructured::text;
use serde_json::Value;

use crate::cache::{Cache, Wait};
use crate::fault::Result;
use crate::kind;
use crate::registry::BuiltIn;
use crate::request_context::RequestContext;
use crate::storage::keys;
use crate::verb::outdated;

/// Refreshes the request's namespace with its limits, and the objects that `body` refers to. `body` may be null.
pub(in crate::verb) async fn refresh(
    cache: &Cache,
    ctx: &RequestContext,
    body: &Value,
    wait: Wait,
) -> Result<()> {
    let view = cache.latest(wait).await?;
    if view.uncached.is_none() {
        return Ok(());
    }
    let namespace = &ctx.info.namespace;
    // The limits come first, so that no request finds a new namespace without them.
    view.load_all("resourcequotas", namespace).await?;
    view.load_all("limitranges", namespace).await?;
    view.load("namespaces", namespace).await?;
    if ctx.part.is_some() {
        view.load(&ctx.endpoint.folder, &ctx.rest()).await?;
    }
    for (resource_prefix, key) in references(ctx, &body["spec"]) {
        view.load(resource_prefix, &key).await?;
    }
    Ok(())
}

/// Prepares admission while the cache may lag.
pub(super) async fn behind_lag(cache: &Cache, ctx: &RequestContext) -> Result<()> {
    if outdated::is_lease_renewal(ctx) {
        return Ok(());
    }
    if !cache.is_lagging() && cache.latest(Wait::Short).await?.uncached.is_none() {
        return Ok(());
    }
    outdated::check_permissions(cache, ctx).await?;
    outdated::await_admission_rules(cache).await?;
    outdated::check_schema(cache, ctx).await?;
    // The status updates of a whole cluster must not multiply the load, and no limit applies to them.
    if ctx.info.subresource == "status" {
        return Ok(());
    }
    refresh(cache, ctx, &Value::Null, Wait::Short).await
}

/// Refreshes what the kind's `check_access` reads. A stale object must neither grant access nor deny it.
pub(in crate::verb) async fn refresh_for_access_check(
    cache: &Cache,
    ctx: &RequestContext,
    object: &Value,
) -> Result<()> {
    if kind::of(&ctx.endpoint).check_access.is_none() {
        return Ok(());
    }
    Box::pin(refresh(cache, ctx, object, Wait::Short)).await
}

/// The resource prefixes and keys of the objects that a spec names.
fn references(ctx: &RequestContext, spec: &Value) -> Vec<(&'static str, String)> {
    let namespaced = |name: &str| format!("{}/{name}", ctx.info.namespace);
    let named = |field: &str| text(&spec[field]).to_owned();
    match (ctx.endpoint.built_in, &*ctx.info.subresource) {
        (Some(BuiltIn::Pod), "") => {
            let account = spec["serviceAccountName"].as_str().unwrap_or("default");
            vec![
                ("serviceaccounts", namespaced(account)),
                ("priorityclasses", named("priorityClassName")),
                ("runtimeclasses", named("runtimeClassName")),
            ]
        }
        (Some(BuiltIn::ServiceAccount), "token") => {
            let name = text(&spec["boundObjectRef"]["name"]);
            match text(&spec["boundObjectRef"]["kind"]) {
                "Pod" => vec![("pods", namespaced(name))],
                "Secret" => vec![("secrets", namespaced(name))],
                "Node" => vec![(keys::NODES, name.to_owned())],
                _ => Vec::new(),
            }
        }
        (Some(BuiltIn::ValidatingPolicyBinding), _) => {
            vec![("validatingadmissionpolicies", named("policyName"))]
        }
        (Some(BuiltIn::MutatingPolicyBinding), _) => {
            vec![("mutatingadmissionpolicies", named("policyName"))]
        }
        _ => Vec::new(),
    }
}
