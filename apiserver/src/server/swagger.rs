//! Serves `/openapi/v2` with the paths and types of the extension API servers, which are downloaded on demand.

use api::openapi::{PROTOBUF, v2_protobuf};
use bytes::Bytes;
use http::header::ACCEPT;
use http::{HeaderMap, Response};
use serde_json::Value;

use crate::cache::Cache;
use crate::chain::joined;
use crate::extension_api::swagger::{contributes, download};
use crate::fault::{Result, Status};
use crate::registry::Served;
use crate::response;
use crate::serve::Body;

/// Whether a path is that of the document, and an extension API server has a part in it.
pub(super) fn is_aggregated(served: &Served, path: &str) -> bool {
    path == "/openapi/v2" && served.routes.iter().any(|route| contributes(route))
}

/// The document is cached until the served resources or routes change, unless a download failed.
pub(super) async fn respond(
    cache: &Cache,
    served: &Served,
    headers: &HeaderMap,
) -> Result<Response<Body>> {
    let is_protobuf = joined(headers, ACCEPT).contains("proto-openapi");
    let (name, media) = match is_protobuf {
        true => ("v2.pb", PROTOBUF),
        false => ("v2", "application/json"),
    };
    if let Some(cached) = served.merged.get(name, || None) {
        return Ok(response::bytes(200, media, cached));
    }
    let (contributions, is_complete) = download(cache, &served.routes).await;
    let merge = || {
        let mut merged: Value = serde_json::from_slice(&served.documents.v2(served)?).ok()?;
        for contribution in &contributions {
            contribution.merge_into(&mut merged);
        }
        Some(match is_protobuf {
            true => v2_protobuf(&merged),
            false => merged.to_string().into_bytes(),
        })
    };
    let document = match is_complete {
        true => served.merged.get(name, merge),
        false => merge().map(Bytes::from),
    };
    let document =
        document.ok_or_else(|| Status::internal("failed to merge the OpenAPI documents"))?;
    Ok(response::bytes(200, media, document))
}
