//! The connect subresources: pod `log`, `exec`, `attach` and `portforward`, and `proxy` to pods, Services and nodes.
//!
//! ```text
//! client ─▶ pod, service, node: resolve address and path ─▶ dial (TLS) ─▶ forward: a request, or
//!                                                                         a tunnel after an upgrade
//! ```
//!
//! The target of a request is resolved without I/O (`container`, `location`, `query`); Kubernetes' rules for it are in
//! `pkg/registry/core/{pod,service,node}`.

mod container;
pub(crate) mod dial;
pub(crate) mod forward;
mod frames;
pub(crate) mod headers;
mod links;
mod location;
pub(crate) mod pass;
mod query;
mod redirect;
mod stream;

use std::sync::Arc;

use bytes::Bytes;
use http::Response;
use http::request::Parts;

pub(crate) use dial::Kubelets;
use location::Location;

use crate::cache::Cache;
use crate::chain::info::Info;
use crate::chain::query::Query;
use crate::fault::{Result, Status};
use crate::instance::Instance;
use crate::serve::Body;

/// A request for a connect subresource.
pub struct Request<'a> {
    /// The attributes parsed from the path.
    pub info: &'a Info,
    /// The query parameters.
    pub query: &'a Query,
    /// The request's method, URI and headers.
    pub parts: Parts,
}

/// Returns whether a subresource is proxied to a kubelet, pod or Service.
#[must_use]
pub(crate) fn is_proxied(resource: &str, subresource: &str) -> bool {
    matches!(
        (resource, subresource),
        ("pods", "log" | "exec" | "attach" | "portforward")
            | ("pods" | "services" | "nodes", "proxy")
    )
}

/// Returns whether a subresource requires a connection upgrade, which needs the `create` permission.
#[must_use]
pub(crate) fn is_stream(resource: &str, subresource: &str) -> bool {
    resource == "pods" && matches!(subresource, "exec" | "attach" | "portforward")
}

/// Handles a request for a connect subresource.
///
/// # Errors
/// There is no backend for the request, it is unreachable, or it rejects the request.
pub(crate) async fn handle<B>(
    cache: &Cache,
    kubelets: &Arc<Kubelets>,
    request: Request<'_>,
    body: B,
) -> Result<Response<Body>>
where
    B: http_body::Body<Data = Bytes> + Unpin,
    B::Error: std::fmt::Display,
{
    let Request {
        info,
        query,
        mut parts,
    } = request;
    check_method(&info.subresource, &parts.method)?;
    query::check(query, &info.subresource, &info.name)?;
    location::refresh(cache, info).await?;
    let location = Location::of(cache, &kubelets.preferred, info, query)?;
    let node = location.as_ref().and_then(|it| it.node.as_deref());
    if let Some((instance, node)) = kubelets.instance.as_ref().zip(node) {
        check_follows(cache, node, instance)?;
        instance.name_in(&mut parts.headers);
    }
    match (&*info.subresource, location) {
        // A pod without a node has no log yet.
        ("log", None) => {
            let mut response = crate::chain::reply::bytes(204, "text/plain", Bytes::new());
            response.headers_mut().remove(http::header::CONTENT_TYPE);
            Ok(response)
        }
        (_, None) => Err(Status::bad_request(format!(
            "pod {} does not have a host assigned",
            info.name
        ))),
        ("log", Some(location)) => forward::log(kubelets, &location, info).await,
        ("proxy", Some(location)) => forward::proxy(kubelets, location, info, parts, body).await,
        (_, Some(location)) => stream::open(kubelets, &location, parts).await,
    }
}

/// Checks that a connect subresource has this HTTP method.
pub(crate) fn check_method(subresource: &str, method: &http::Method) -> Result<()> {
    match (subresource, method.as_str()) {
        ("proxy", _) | (_, "GET") => Ok(()),
        (_, "POST") if subresource != "log" => Ok(()),
        _ => Err(Status::method_not_allowed()),
    }
}

/// Formats the host and port as a URL authority.
pub(crate) fn authority(host: &str, port: u16) -> String {
    match host.contains(':') {
        true => format!("[{host}]:{port}"),
        false => format!("{host}:{port}"),
    }
}

/// Builds the status of a transport failure. As in Kubernetes, it has no reason.
fn transport_error(error: impl Into<String>) -> Status {
    Status {
        code: 500,
        ..Status::failure(api::status::Reason::Unknown, error)
    }
}

/// Refuses a node whose last heartbeat went to the original of this copy. Nodes up to release 0.1.3 obey any server.
fn check_follows(cache: &Cache, node: &str, instance: &Instance) -> Result<()> {
    let key = format!("kube-node-lease/{node}");
    match cache.bucket("leases").get(&key) {
        Some(lease) if lease.revision <= instance.copied_at => Err(transport_error(format!(
            "node {node} has not reported to this cluster since its restore, and may belong to the original"
        ))),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;
