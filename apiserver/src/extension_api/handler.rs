//! Request handler for aggregated APIs: dispatches to an extension API server or an in-process component.

use bytes::Bytes;
use http::Response;
use http::header::{HeaderValue, X_CONTENT_TYPE_OPTIONS};
use http::request::Parts;

use super::remote::ProxyError;
use super::{Backend, Route};
use crate::authn::User;
use crate::cache::Cache;
use crate::chain::info::Info;
use crate::chain::query::Query;
use crate::fault::Result;
use crate::serve::Body;

/// Dispatches a request to the backend of its group version. As in Kubernetes, an unreachable Service is reported in
/// plain text.
///
/// # Errors
/// The in-process handler returns an error.
pub(crate) async fn respond<B>(
    cache: &Cache,
    route: &Route,
    (user, info, query): (&User, &Info, &Query),
    parts: Parts,
    body: B,
) -> Result<Response<Body>>
where
    B: http_body::Body<Data = Bytes> + Unpin,
    B::Error: std::fmt::Display,
{
    let remote = match &route.to {
        Backend::Inner(inner) => return inner.respond(info, query, &parts).await,
        Backend::Service(_, false) => return Ok(plain(503, "service unavailable")),
        Backend::Service(remote, true) => remote,
    };
    let response = remote.pass(cache, user, parts, body).await;
    Ok(response.unwrap_or_else(|why| {
        let name = &remote.reference.name;
        tracing::debug!(name, error = %why, "failed to reach extension API server");
        match why {
            ProxyError::Setup(why) => plain(500, &why),
            ProxyError::Unresolved(_) => plain(503, "service unavailable"),
            ProxyError::Broken(why) => plain(503, &format!("error trying to reach service: {why}")),
        }
    }))
}

/// Builds a plain-text error response, like Go's `http.Error`.
fn plain(code: u16, text: &str) -> Response<Body> {
    let mut response =
        crate::chain::reply::bytes(code, "text/plain; charset=utf-8", format!("{text}\n"));
    let value = HeaderValue::from_static("nosniff");
    response.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, value);
    response
}
