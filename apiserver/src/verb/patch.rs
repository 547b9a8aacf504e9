//! The types of patches: JSON patch, merge patch, strategic merge patch and server-side apply.

mod document;
pub(super) mod go_errors;

use http::HeaderMap;
use http::header::CONTENT_TYPE;

pub(super) use self::document::Document;
use crate::fault::{Result, Status};
use crate::registry::ServedResource;
use crate::request_context::RequestContext;

/// The type of a patch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PatchType {
    /// JSON patch (RFC 6902).
    Json,
    /// JSON merge patch (RFC 7396).
    Merge,
    /// Strategic merge patch, which follows the schema's merge keys.
    Strategic,
    /// Server-side apply.
    Apply,
}

const TYPES: [(&str, PatchType); 4] = [
    ("application/json-patch+json", PatchType::Json),
    ("application/merge-patch+json", PatchType::Merge),
    (
        "application/strategic-merge-patch+json",
        PatchType::Strategic,
    ),
    ("application/apply-patch+yaml", PatchType::Apply),
];

/// Returns the type of the patch in the body.
pub(super) fn patch_type(ctx: &RequestContext) -> Result<PatchType> {
    type_of(&ctx.headers, &ctx.endpoint)
}

/// Returns the type of patch that the headers declare. Custom resources have no merge keys for a strategic one.
pub(crate) fn type_of(headers: &HeaderMap, resource: &ServedResource) -> Result<PatchType> {
    let header = headers.get(CONTENT_TYPE);
    let header = header.and_then(|it| it.to_str().ok()).unwrap_or_default();
    let media = header.split(';').next().unwrap_or_default();
    let supported = TYPES
        .into_iter()
        .filter(|(_, kind)| resource.custom.is_none() || *kind != PatchType::Strategic);
    let found = supported.clone().find(|(name, _)| *name == media);
    found.map(|(_, kind)| kind).ok_or_else(|| {
        let names: Vec<&str> = supported.map(|(name, _)| name).collect();
        Status::unsupported_media_type(&names)
    })
}
