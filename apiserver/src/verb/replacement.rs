//! The body of a PUT. Each attempt to write consumes an object, and most requests need only one attempt.

use std::sync::OnceLock;

use api::unstructured::map;
use bytes::Bytes;
use parking_lot::Mutex;
use serde_json::Value;

use super::decode::{self, Expected};
use super::{managed_fields, owner_references, strategy};
use crate::fault::Result;
use crate::request_context::RequestContext;

pub(super) struct Replacement<'a> {
    body: &'a Bytes,
    /// Moved out by the first attempt.
    first: Mutex<Option<Value>>,
    /// Decoded by the first retry, and copied for each.
    for_retries: OnceLock<Result<Value>>,
}

impl<'a> Replacement<'a> {
    pub(super) fn decode(ctx: &RequestContext, body: &'a Bytes) -> Result<Self> {
        Ok(Self {
            body,
            first: Mutex::new(Some(decode_body(ctx, body)?)),
            for_retries: OnceLock::new(),
        })
    }

    /// Whether the body repeats an object's metadata, apart from `managedFields`. Only before the first attempt.
    pub(super) fn has_metadata_of(&self, object: &Value) -> bool {
        let first = self.first.lock();
        first.as_ref().is_some_and(|sent| {
            is_same_except(&sent["metadata"], &object["metadata"], "managedFields")
        })
    }

    /// Returns the object for one attempt.
    pub(super) fn object(&self, ctx: &RequestContext) -> Result<Value> {
        let first = self.first.lock().take();
        match first {
            Some(object) => Ok(object),
            None => self
                .for_retries
                .get_or_init(|| decode_body(ctx, self.body))
                .clone(),
        }
    }
}

/// Whether two JSON objects differ in at most one member.
pub(super) fn is_same_except(new: &Value, old: &Value, member: &str) -> bool {
    let others = |object| map(object).filter(|(name, _)| *name != member);
    others(new).eq(others(old))
}

fn decode_body(ctx: &RequestContext, body: &Bytes) -> Result<Value> {
    let mut object = decode::object(ctx, body, &Expected::of(ctx)?)?;
    if object["metadata"]["managedFields"].is_null() && ctx.part.is_none() {
        managed_fields::keep_reset(ctx, &decode::metadata_as_sent(ctx, body), &mut object);
    }
    strategy::match_namespace(ctx, &mut object)?;
    strategy::match_name(ctx, &mut object)?;
    owner_references::deduplicate(ctx, &mut object);
    Ok(object)
}
