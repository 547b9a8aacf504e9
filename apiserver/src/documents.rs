//! API discovery, OpenAPI and `/version`: the non-resource routes that describe the server.

use api::discovery::{self, Aggregated};
use api::openapi::PROTOBUF;
use api::version::{GIT_VERSION, MAJOR, MINOR};
use bytes::Bytes;
use http::header::{ACCEPT, CACHE_CONTROL, ETAG, IF_NONE_MATCH};
use http::request::Parts;
use http::{HeaderValue, Response};
use serde_json::{Value, json};

use crate::chain::indent::indented;
use crate::chain::info::Info;
use crate::chain::media::{self, Encoding};
use crate::chain::{host, joined, reply};
use crate::fault::{Result, Status};
use crate::registry::Served;
use crate::serve::Body;

/// Handles a non-resource path.
///
/// # Errors
/// There is no such path.
pub(crate) fn respond(served: &Served, parts: &Parts, info: &Info) -> Result<Response<Body>> {
    let path = info.path.trim_matches('/');
    let steps: Vec<&str> = path.split('/').collect();
    let accept = joined(&parts.headers, ACCEPT);
    match steps.as_slice() {
        ["version"] => {
            check_route(parts, &accept, &[Encoding::Json.media_type()])?;
            Ok(indented(reply::encoded(200, Encoding::Json, &version())))
        }
        ["api" | "apis", ..] => discover(served, parts, &accept, &steps),
        ["openapi", "v3"] => open_api(parts, served.documents.index(served)),
        ["openapi", "v3", "api", version] => {
            open_api(parts, served.documents.v3(served, "", version))
        }
        ["openapi", "v3", "apis", group, version] => {
            open_api(parts, served.documents.v3(served, group, version))
        }
        ["openapi", "v2"] if accept.contains("proto-openapi") => {
            let document = served.documents.v2_protobuf(served);
            Ok(reply::bytes(
                200,
                PROTOBUF,
                document.ok_or_else(Status::no_such_resource)?,
            ))
        }
        ["openapi", "v2"] => open_api(parts, served.documents.v2(served)),
        _ => Ok(reply::page_not_found()),
    }
}

/// The response to a path that ends where its resource should follow. It precedes authentication and flow control.
pub(crate) fn malformed(info: &Info) -> Option<Response<Body>> {
    let path = &info.path;
    let steps: Vec<&str> = path.trim_matches('/').split('/').collect();
    let (["api", _, "watch" | "proxy"] | ["apis", _, _, "watch" | "proxy"]) = steps[..] else {
        return None;
    };
    let cause = format!(
        "failed to create RequestInfo: unable to determine kind and namespace from url, {path}"
    );
    let mut response =
        reply::error_text(500, format!("Internal Server Error: {path:?}: {cause}\n"));
    response.headers_mut().remove(CACHE_CONTROL);
    Some(response)
}

/// The response to an API path that nothing serves: a `Status` within a built-in group, and text elsewhere.
pub(crate) fn not_found(served: &Served, group: &str) -> Result<Response<Body>> {
    match is_builtin(served, group) {
        true => Err(Status::no_such_resource()),
        false => Ok(reply::page_not_found()),
    }
}

fn is_builtin(served: &Served, group: &str) -> bool {
    let mut versions = served
        .registry
        .group(group)
        .into_iter()
        .flat_map(|group| &group.versions);
    group.is_empty()
        || versions.any(|version| version.resources.iter().any(|resource| !resource.custom))
}

/// Serves the discovery document of a path under `/api` or `/apis`.
fn discover(
    served: &Served,
    parts: &Parts,
    accept: &str,
    steps: &[&str],
) -> Result<Response<Body>> {
    let registry = &served.registry;
    if let ["api"] = steps {
        check_route(parts, accept, &reply::MEDIA)?;
    }
    // Kubernetes knows the profile `nopeer` only without the trailing slash.
    let is_known = |clause: &&str| parts.uri.path() != "/apis/" || !clause.contains("profile=");
    let form = accept.split(',').filter(is_known).find_map(aggregated);
    let (group, document) = match (steps, form) {
        (["api"], Some(form)) => {
            return document_of(parts, served, "api", form, || {
                discovery::aggregated_core(registry, form)
            });
        }
        (["apis"], Some(form)) => {
            let make = || discovery::aggregated_groups(registry, &served.extensions(), form);
            return document_of(parts, served, "apis", form, make);
        }
        (["api"], None) => ("", Some(discovery::versions(registry, &host(parts)))),
        (["apis"], None) => ("", Some(discovery::groups(registry, &served.extensions()))),
        (["api", version], _) => ("", discovery::resources(registry, "", version)),
        (["apis", group], _) => (
            *group,
            discovery::group(registry, &served.extensions(), group),
        ),
        (["apis", group, version], _) => (*group, discovery::resources(registry, group, version)),
        _ => ("", None),
    };
    let Some(document) = document else {
        return not_found(served, group);
    };
    // Kubernetes' aggregator serves most groups' own documents, without a router.
    let is_routed = document["kind"] == "APIResourceList" || group == "apiregistration.k8s.io";
    if is_routed && is_builtin(served, group) {
        check_route(parts, accept, &reply::MEDIA)?;
    }
    let accepted =
        media::accept(accept, true, false).ok_or_else(|| Status::not_acceptable(&reply::MEDIA))?;
    Ok(match accepted.encoding {
        Encoding::Protobuf => {
            let bytes = discovery::to_protobuf(&document)
                .ok_or_else(|| Status::internal("failed to encode a discovery document"))?;
            reply::bytes(200, Encoding::Protobuf.media_type(), bytes)
        }
        encoding => reply::encoded(200, encoding, &document),
    })
}

/// Checks the method and `Accept` header of a document of a built-in group.
fn check_route(parts: &Parts, accept: &str, types: &[&str]) -> Result<()> {
    if parts.method != http::Method::GET {
        return Err(Status::method_not_allowed());
    }
    media::check_route(accept, types, &[])
}

/// Serves an OpenAPI document. One requested by its hash is immutable.
fn open_api(parts: &Parts, document: Option<Bytes>) -> Result<Response<Body>> {
    let document = document.ok_or_else(Status::no_such_resource)?;
    let mut response = reply::bytes(200, "application/json", document);
    if parts
        .uri
        .query()
        .is_some_and(|query| query.starts_with("hash="))
    {
        let headers = response.headers_mut();
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("public, immutable"));
    }
    Ok(response)
}

/// The aggregated form that a clause of an `Accept` header names, if any.
fn aggregated(clause: &str) -> Option<Aggregated> {
    let has = |text: &str| clause.contains(text);
    if !has("as=APIGroupDiscoveryList") || !has("g=apidiscovery.k8s.io") {
        None
    } else if has("v=v2beta1") {
        Some(Aggregated::V2Beta1)
    } else {
        has("v=v2").then_some(Aggregated::V2)
    }
}

/// Serves an aggregated discovery document, which every client requests first. Its ETag lets clients that have it skip
/// the download.
fn document_of(
    parts: &Parts,
    served: &Served,
    name: &str,
    form: Aggregated,
    make: impl FnOnce() -> Value,
) -> Result<Response<Body>> {
    let name = format!("discovery/{name}/{form:?}");
    let make = || Some(make().to_string().into_bytes());
    let text = served
        .merged
        .get(&name, make)
        .ok_or_else(Status::no_such_resource)?;
    let tag = || Some(discovery::etag(&text).into_bytes());
    let etag = served
        .merged
        .get(&format!("{name}/etag"), tag)
        .ok_or_else(Status::no_such_resource)?;
    let media = match form {
        Aggregated::V2 => "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList",
        Aggregated::V2Beta1 => {
            "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList"
        }
    };
    let is_known = parts
        .headers
        .get(IF_NONE_MATCH)
        .is_some_and(|known| known.as_bytes() == etag);
    let mut response = if is_known {
        reply::bytes(304, media, "")
    } else {
        reply::bytes(200, media, text)
    };
    let headers = response.headers_mut();
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("public"));
    headers.insert(http::header::VARY, HeaderValue::from_static("Accept"));
    if let Ok(etag) = HeaderValue::from_bytes(&etag) {
        headers.insert(ETAG, etag);
    }
    Ok(response)
}

/// Returns the body of `/version`.
#[must_use]
pub(crate) fn version() -> Value {
    json!({
        "major": MAJOR.to_string(),
        "minor": MINOR.to_string(),
        "emulationMajor": MAJOR.to_string(),
        "emulationMinor": MINOR.to_string(),
        "minCompatibilityMajor": MAJOR.to_string(),
        "minCompatibilityMinor": (MINOR - 1).to_string(),
        "gitVersion": GIT_VERSION,
        "gitCommit": "",
        "gitTreeState": "clean",
        "buildDate": "1970-01-01T00:00:00Z",
        "goVersion": "",
        "compiler": "rustc",
        "platform": format!("linux/{}", gocompat::runtime::arch()),
    })
}
