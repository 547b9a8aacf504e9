//! The limit on the list items of a request's body, which is checked before they are decoded.

use api::schema::{Schema, TypeId};
use api::wire::{envelope, items, yaml};
use serde_json::Value;

use crate::chain::media::Encoding;
use crate::fault::{Result, Status};

pub(in crate::verb) const MAX_ITEMS: usize = 100_000;

/// Refuses a number of items above the limit.
pub(in crate::verb) fn check(count: usize) -> Result<()> {
    match count <= MAX_ITEMS {
        true => Ok(()),
        false => Err(Status::request_entity_too_large(format!(
            "its lists have {count} items, or it has twice as many maps; limit is {MAX_ITEMS}"
        ))),
    }
}

/// Refuses a patch that adds items beyond the limit, since no client could send its result back.
pub(in crate::verb) fn check_growth(before: usize, patched: &Value) -> Result<()> {
    match items::in_tree(patched) {
        after if after > before => check(after),
        _ => Ok(()),
    }
}

/// Refuses JSON text with too many items.
pub(in crate::verb) fn check_json(text: &[u8]) -> Result<()> {
    match text.len() > MAX_ITEMS {
        true => check(items::in_json(text)),
        false => Ok(()),
    }
}

/// Refuses a body with too many items. A malformed one is left to the decoder.
pub(super) fn check_body(
    encoding: Encoding,
    (schema, id): (&Schema, TypeId),
    bytes: &[u8],
) -> Result<()> {
    // Only an alias makes more than one item of a byte.
    if bytes.len() <= MAX_ITEMS && !(encoding == Encoding::Yaml && bytes.contains(&b'*')) {
        return Ok(());
    }
    check(match encoding {
        Encoding::Json => items::in_json(bytes),
        Encoding::Yaml => yaml::read_any(bytes).map_or(0, |read| items::in_tree(&read.value)),
        Encoding::Protobuf => envelope::split(bytes).map_or(0, |it| match it.content_type {
            "application/json" => items::in_json(it.raw),
            _ => items::in_protobuf(schema, id, it.raw),
        }),
    })
}
