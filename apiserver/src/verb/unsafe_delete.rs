//! The deletion of an object that cannot be decoded (`ignoreStoreReadErrorWithClusterBreakingPotential`).
//!
//! It skips admission, finalizers and preconditions, so it takes a verb of its own and never applies to a readable
//! object.

use api::status::Details;
use http::Response;

use super::strategy;
use crate::authz::{Attributes, Decision};
use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;
use crate::storage::encoding;

/// The name of the option.
pub(super) const OPTION: &str = "ignoreStoreReadErrorWithClusterBreakingPotential";
const VERB: &str = "unsafe-delete-ignore-read-errors";

/// Deletes the addressed object if it cannot be decoded.
pub(super) async fn delete(cache: &Cache, ctx: &RequestContext) -> Result<Response<Body>> {
    crate::annotations::add(
        "apiserver.k8s.io/unsafe-delete-ignore-read-error",
        String::new,
    );
    authorize(ctx)?;
    let key = format!("{}{}/{}", cache.prefix(), ctx.endpoint.folder, ctx.rest());
    let (stored, _) = cache.store().get(key.as_bytes()).await?;
    let stored = stored.ok_or_else(|| ctx.not_found())?;
    if encoding::decode_stored(&ctx.endpoint.folder, &stored).is_ok() {
        let why = "unsafe deletion is not allowed because the object is decodable from storage";
        return Err(strategy::storage_conflict(ctx, cache.prefix(), why));
    }
    let store = ctx.store(cache);
    let deleted = store.delete(key.as_bytes(), stored.revision).await?;
    deleted.map_err(|_| ctx.stale())?;
    let status = Status {
        code: 200,
        ..Status::deleted("", "", "", "").with(Details {
            name: ctx.info.name.clone(),
            kind: ctx.endpoint.kind.to_string(),
            ..Details::default()
        })
    };
    Ok(response::encoded(
        200,
        ctx.accepted.encoding,
        &status.to_value(),
    ))
}

fn authorize(ctx: &RequestContext) -> Result<()> {
    let info = &ctx.info;
    let attributes = Attributes {
        version: &info.version,
        namespace: &info.namespace,
        name: &info.name,
        ..Attributes::of_resource(&ctx.user, VERB, &info.group, &info.resource)
    };
    match ctx.shared.gate.authorize(&attributes) {
        Decision::Allow(_) => Ok(()),
        Decision::Deny(why) | Decision::NoOpinion(why) => {
            let why = format!("not permitted to do {VERB:?}, reason: {why}");
            Err(Status::forbidden(
                &info.group,
                &info.resource,
                &info.name,
                why,
            ))
        }
    }
}
