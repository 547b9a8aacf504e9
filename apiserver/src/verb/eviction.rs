//! The pod subresource `eviction`, which deletes a pod if its PodDisruptionBudget allows that.

use api::schema::Gvk;
use api::status::field::{Error, Path};
use bytes::Bytes;
use http::Response;
use serde_json::json;

use super::admit::Admission;
use super::decode::{self, Expected};
use super::deletion::Options;
use super::store::{self, Change};
use super::{bind, delete, disruption, strategy, unsafe_delete, write_options};
use crate::admission::Operation;
use crate::cache::{Cache, Wait};
use crate::fault::{Result, Status};
use crate::kind::{condition, pod};
use crate::object;
use crate::request_context::RequestContext;
use crate::serve::Body;

/// Deletes a pod if its PodDisruptionBudget allows that.
///
/// # Errors
/// The budget does not, or the pod does not exist.
pub(crate) async fn evict(
    cache: &Cache,
    ctx: &RequestContext,
    body: &Bytes,
) -> Result<Response<Body>> {
    let expected = Expected::builtin(Gvk::new("policy", "v1", "Eviction"))?;
    let mut eviction = decode::object(ctx, body, &expected)?;
    strategy::match_namespace(ctx, &mut eviction)?;
    if object::name(&eviction) != ctx.info.name {
        let why = "name in URL does not match name in Eviction object";
        return Err(Status::bad_request(why));
    }
    if eviction["deleteOptions"][unsafe_delete::OPTION] == true {
        let (options, detail) = (
            Path::new("deleteOptions"),
            "can not be set for pod eviction, try after removing the option",
        );
        let error = Error::invalid(&options.child(unsafe_delete::OPTION), true, detail);
        return Err(Status::invalid(
            "policy",
            "Eviction",
            &ctx.info.name,
            &[error],
        ));
    }
    // Before admission, because these options can make the request a dry run.
    let sent = write_options::read_delete(&eviction["deleteOptions"], ctx);
    let admission = Admission::begin(cache, ctx, Operation::Create).await?;
    admission.admit_subresource(&mut eviction).await?;
    let options = sent.and_then(|_| write_options::read_delete(&eviction["deleteOptions"], ctx));
    // Of several evictions of one pod, only the first is charged to its budget.
    let _turn = cache
        .writers
        .turn(&format!("eviction of {}", ctx.rest()))
        .await;
    loop {
        // The pod's state and the set of budgets decide, so neither may be stale.
        let view = cache.latest(Wait::Short).await?;
        view.load(&ctx.endpoint.folder, &ctx.rest()).await?;
        view.load_all(disruption::RESOURCE, &ctx.info.namespace)
            .await?;
        let entry = cache.bucket(&ctx.endpoint.folder).get(&ctx.rest());
        let found = store::of_entry(ctx, &entry.ok_or_else(|| ctx.not_found())?)?;
        let mut options = options.clone()?;
        let is_gone = pod::is_terminal(&found.object) || object::is_deleting(&found.object);
        let is_exempt = !is_gone
            && disruption::charge(cache, ctx, &found.object).await? == disruption::Permit::Exempt;
        // A pod that is exempt because it is not ready must still be the same when it is deleted.
        let is_pinned = is_exempt && options.revision.is_none();
        if is_pinned {
            options.revision = Some(found.revision.to_string());
        }
        let uid = object::metadata_str(&found.object, "uid");
        let is_addressed = options.uid.as_ref().is_none_or(|it| it == uid);
        match disrupt(cache, ctx, options).await {
            // The pod has changed, so the budget is consulted again.
            Err(status) if status.code == 409 && is_pinned && is_addressed => {}
            outcome => return outcome.map(|()| bind::created(ctx)),
        }
    }
}

/// Records the eviction in the pod's conditions, where Jobs look for it, and deletes the pod.
async fn disrupt(cache: &Cache, ctx: &RequestContext, mut options: Options) -> Result<()> {
    let (relative_key, name) = (ctx.rest(), &ctx.info.name);
    let marked = store::update(cache, ctx, &relative_key, |found| {
        let stored = &found.ok_or_else(|| ctx.not_found())?.object;
        delete::check_preconditions(ctx, name, stored, &options)?;
        let target = json!({
            "type": "DisruptionTarget", "status": "True", "lastProbeTime": null,
            "reason": "EvictionByEvictionAPI", "message": "Eviction API: evicting",
        });
        let mut pod = stored.clone();
        condition::set(&mut pod, target, ctx.now);
        Ok(Change::between(stored, pod))
    });
    let marked = marked.await?.object;
    if let Some(revision) = &mut options.revision {
        object::metadata_str(&marked, "resourceVersion").clone_into(revision);
    }
    // The eviction has passed admission, which does not see the deletion.
    delete::remove_admitted(cache, ctx, &relative_key, name, &options).await?;
    Ok(())
}
