//! Removes duplicates from `metadata.ownerReferences`.

use std::collections::HashSet;

use api::unstructured::text;
use serde_json::Value;

use crate::request_context::RequestContext;

/// Removes the duplicates that a client sent, with a warning.
pub(super) fn deduplicate(ctx: &RequestContext, object: &mut Value) {
    if let Some(uids) = remove_duplicates(object) {
        ctx.warn(format!(
            ".metadata.ownerReferences contains duplicate entries; API server dedups owner references in 1.20+, and \
             may reject such requests as early as 1.24; please fix your requests; duplicate UID(s) observed: {uids}"
        ));
    }
}

/// Removes the duplicates that a patch or mutating admission produced, with a warning.
pub(super) fn deduplicate_admitted(ctx: &RequestContext, object: &mut Value) {
    if let Some(uids) = remove_duplicates(object) {
        ctx.warn(format!(
            ".metadata.ownerReferences contains duplicate entries after mutating admission happens; API server dedups \
             owner references in 1.20+, and may reject such requests as early as 1.24; please fix your requests; \
             duplicate UID(s) observed: {uids}"
        ));
    }
}

/// Returns the UIDs of the removed references, if there are any.
fn remove_duplicates(object: &mut Value) -> Option<String> {
    let references = object.get_mut("metadata")?.get_mut("ownerReferences")?;
    let references = references.as_array_mut().filter(|all| all.len() > 1)?;
    let (mut seen, mut uids) = (HashSet::new(), Vec::new());
    references.retain(|reference| {
        let is_first = seen.insert(reference.to_string());
        if !is_first {
            uids.push(text(&reference["uid"]).to_owned());
        }
        is_first
    });
    (!uids.is_empty()).then(|| uids.join(", "))
}
