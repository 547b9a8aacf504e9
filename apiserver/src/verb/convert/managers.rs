//! Field management across the versions of a CRD with a conversion webhook.
//!
//! Each manager's fields refer to the version that it wrote, so field management needs conversions. It is a pure,
//! synchronous function, and is rerun until all conversions that it needs are available.

use std::borrow::Cow;

use api::apply::Versions;
use api::schema::{Schema, TypeId};
use parking_lot::Mutex;
use serde_json::Value;

use super::caller;
use crate::cache::Cache;
use crate::custom::Custom;
use crate::object;
use crate::request_context::RequestContext;

/// The most conversions for one write. Each version that managers have used takes at most five.
const CONVERSIONS_MAX: usize = 100;

/// An object and the version that it is wanted in.
type Wanted = (Value, String);

struct Conversions<'a> {
    custom: &'a Custom,
    cached: Vec<(Wanted, Result<Value, String>)>,
    /// The first conversion that the current run lacked.
    missing: Mutex<Option<Wanted>>,
}

/// Returns what `manage` computes. It gets the conversions of the resource's webhook, if there is one.
pub(in crate::verb) async fn across_versions<T>(
    cache: &Cache,
    ctx: &RequestContext,
    manage: impl Fn(Option<&dyn Versions>) -> T,
) -> T {
    match &ctx.endpoint.custom {
        Some(custom) if custom.converter().is_some() => {
            Box::pin(repeat(cache, ctx, custom, manage)).await
        }
        _ => manage(None),
    }
}

async fn repeat<T>(
    cache: &Cache,
    ctx: &RequestContext,
    custom: &Custom,
    manage: impl Fn(Option<&dyn Versions>) -> T,
) -> T {
    let mut conversions = Conversions {
        custom,
        cached: Vec::new(),
        missing: Mutex::new(None),
    };
    loop {
        let (object, version) = {
            let outcome = manage(Some(&conversions));
            match conversions.missing.get_mut().take() {
                Some(wanted) if conversions.cached.len() < CONVERSIONS_MAX => wanted,
                _ => return outcome,
            }
        };
        let mut converted = object.clone();
        let outcome = custom
            .convert_to(caller(cache, ctx), &mut converted, &version)
            .await;
        let outcome = outcome.map(|()| converted).map_err(|status| status.message);
        conversions.cached.push(((object, version), outcome));
    }
}

impl Versions for Conversions<'_> {
    fn convert<'v>(
        &self,
        object: &'v Value,
        api_version: &str,
    ) -> Result<Option<(Cow<'v, Value>, TypeId)>, String> {
        let Some((_, id)) = self.custom.shapes.schema(api_version) else {
            return Ok(None);
        };
        // The empty object that stands for one that does not exist yet is the same in every version.
        if object::name(object).is_empty()
            && object::metadata_str(object, "generateName").is_empty()
        {
            return Ok(Some((Cow::Borrowed(object), id)));
        }
        let mut cached = self.cached.iter();
        match cached.find(|((from, to), _)| to == api_version && from == object) {
            Some((_, outcome)) => outcome.clone().map(|it| Some((Cow::Owned(it), id))),
            None => {
                let wanted = || (object.clone(), api_version.to_owned());
                self.missing.lock().get_or_insert_with(wanted);
                Err("too many conversions".to_owned())
            }
        }
    }

    fn schema(&self, api_version: &str) -> Option<&Schema> {
        Some(self.custom.shapes.schema(api_version)?.0)
    }
}
