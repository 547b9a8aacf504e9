//! The root path, which lists the paths that the server serves.

use std::collections::BTreeSet;

use http::Response;
use serde_json::json;

use crate::chain::media::Encoding;
use crate::registry::Served;
use crate::response;
use crate::serve::Body;

const FIXED: [&str; 10] = [
    "/api",
    "/api/v1",
    "/apis",
    "/apis/",
    "/metrics",
    "/metrics/slis",
    "/openapi/v2",
    "/openapi/v3",
    "/openapi/v3/",
    "/version",
];
const OIDC_DISCOVERY: [&str; 2] = ["/.well-known/openid-configuration", "/openid/v1/jwks"];

pub(super) fn is_index(path: &str) -> bool {
    matches!(path, "/" | "/index.html")
}

pub(super) fn respond(served: &Served, has_oidc_discovery: bool) -> Response<Body> {
    let mut paths: BTreeSet<String> = FIXED.map(str::to_owned).into();
    if has_oidc_discovery {
        paths.extend(OIDC_DISCOVERY.map(str::to_owned));
    }
    paths.extend(super::health::paths());
    let local = served
        .registry
        .resources()
        .map(|it| (&*it.group, &*it.version));
    let aggregated = served
        .routes
        .iter()
        .map(|it| (&*it.api.group, &*it.api.version));
    for (group, version) in local
        .chain(aggregated)
        .filter(|(group, _)| !group.is_empty())
    {
        paths.extend([format!("/apis/{group}"), format!("/apis/{group}/{version}")]);
    }
    response::encoded(200, Encoding::Json, &json!({"paths": paths}))
}
