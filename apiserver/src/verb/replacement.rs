//! The body of a PUT. Each attempt to write consumes an object, and most requests need only one attempt.

use std::sync::OnceLock;

use bytes::Bytes;
use parking_lot::Mutex;
use serde_json::Value;

use super::decode::{self, Expected};
use super::{create, managed_fields, owner_references, strategy};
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

fn decode_body(ctx: &RequestContext, body: &Bytes) -> Result<Value> {
    let mut object = decode::object(ctx, body, &Expected::of(ctx)?)?;
    if object["metadata"]["managedFields"].is_null() && ctx.part.is_none() {
        managed_fields::keep_reset(ctx, &decode::metadata_as_sent(ctx, body), &mut object);
    }
    create::match_namespace(ctx, &mut object)?;
    strategy::match_name(ctx, &mut object)?;
    owner_references::deduplicate(ctx, &mut object);
    Ok(object)
}
