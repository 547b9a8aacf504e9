//! What a PUT, a patch or a server-side apply makes of an object.

use api::apply::Versions;
use serde_json::Value;

use super::apply::Configuration;
use super::decode::Expected;
use super::patch::Document;
use super::replacement::Replacement;
use super::{managed_fields, strategy};
use crate::cache::Cache;
use crate::fault::Result;
use crate::kind;
use crate::request_context::RequestContext;

/// What a request does to an object.
pub(super) enum Edit<'a> {
    Replace(Replacement<'a>),
    Patch(Document<'a>),
    Apply(Configuration),
}

impl Edit<'_> {
    /// Returns the edited object, with its `managedFields`. `live` is of the kind of the request body.
    pub(super) fn update(
        &self,
        cache: &Cache,
        ctx: &RequestContext,
        converted: Option<&dyn Versions>,
        live: &Value,
    ) -> Result<Value> {
        let expected = Expected::of(ctx)?;
        let mut new = match self {
            Self::Replace(replacement) => {
                let object = replacement.object(ctx)?;
                strategy::check_precondition(cache, ctx, "uid", &object, live)?;
                object
            }
            Self::Patch(patch) => patch.apply_for_update(ctx, live, &expected)?,
            Self::Apply(configuration) => {
                configuration.apply(ctx, converted, Some(live), &expected)?
            }
        };
        if !matches!(self, Self::Apply(_)) {
            new = managed_fields::written_across(ctx, converted, Some(live), new)?;
        }
        strategy::match_namespace(ctx, &mut new)?;
        strategy::match_name(ctx, &mut new)?;
        Ok(new)
    }

    /// Returns the object to create in place of a missing one, with its `managedFields`.
    pub(super) fn create(&self, cache: &Cache, ctx: &RequestContext) -> Result<Value> {
        let mut new = match self {
            _ if ctx.part.is_some() => return Err(ctx.not_found()),
            Self::Replace(replacement) if kind::of(&ctx.endpoint).create_on_update => {
                let object = replacement.object(ctx)?;
                strategy::check_precondition(cache, ctx, "uid", &object, &Value::Null)?;
                managed_fields::written(ctx, None, object)?
            }
            Self::Apply(configuration) => {
                configuration.apply(ctx, None, None, &Expected::of(ctx)?)?
            }
            Self::Replace(_) | Self::Patch(_) => return Err(ctx.not_found()),
        };
        strategy::match_namespace(ctx, &mut new)?;
        strategy::match_name(ctx, &mut new)?;
        strategy::resource_version(&new)?;
        if !ctx.query.is_dry_run() {
            crate::object::set(&mut new, "resourceVersion", None);
        }
        Ok(new)
    }
}
