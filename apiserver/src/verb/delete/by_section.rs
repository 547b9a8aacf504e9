//! The graceful and the final deletion of a pod, [written by section](crate::verb::sections).

use serde_json::Value;

use super::{check_preconditions, step, with_grace_period};
use crate::cache::Cache;
use crate::fault::Result;
use crate::registry::BuiltIn;
use crate::request_context::RequestContext;
use crate::response;
use crate::storage::is_store_full;
use crate::verb::admit::Admission;
use crate::verb::deletion::{Options, Step};
use crate::verb::sections::{Attempt, Version, outlines};

/// How far a deletion has come.
pub(super) enum Progress {
    None,
    /// The pod was written like this, and another write came before its removal.
    Marked(Value),
    Done(Version),
}

pub(super) async fn delete_pod(
    cache: &Cache,
    ctx: &RequestContext,
    admission: &Admission<'_>,
    options: &Options,
) -> Result<Progress> {
    if !ctx.endpoint.is(BuiltIn::Pod) || options.is_dry || options.orphans.is_some() {
        return Ok(Progress::None);
    }
    let Some(attempt) = Attempt::begin(cache, ctx, admission).await else {
        return Ok(Progress::None);
    };
    let mut is_final = false;
    let mark = |pod: &Value| {
        attempt.or_give_up(check_preconditions(ctx, &ctx.info.name, pod, options))?;
        let Step::Mark {
            object,
            then_delete,
        } = step(ctx, pod, &with_grace_period(ctx, pod, options))
        else {
            return None;
        };
        attempt.or_give_up(admission.delete(&ctx.info.name, pod))?;
        is_final = then_delete;
        (object != *pod).then_some(object)
    };
    let Some(encoded) = attempt.edit(outlines::POD, mark) else {
        return Ok(Progress::None);
    };
    let mut version = match attempt.commit(encoded).await {
        Ok(Some(version)) => version,
        Err(status) if !is_store_full(&status.message) => return Err(status),
        Ok(None) | Err(_) => return Ok(Progress::None),
    };
    if is_final && !attempt.delete(&mut version).await? {
        return response::tree(&ctx.endpoint, &version.entry).map(Progress::Marked);
    }
    Ok(Progress::Done(version))
}
