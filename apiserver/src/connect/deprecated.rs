//! Deprecated aliases of renamed public items.

use super::{Arc, Body, Bytes, Cache, Kubelets, Request, Response, Result};

/// Renamed to [`super::is_proxied`].
#[deprecated(note = "renamed to `is_proxied`")]
#[must_use]
pub fn is_elsewhere(resource: &str, subresource: &str) -> bool {
    super::is_proxied(resource, subresource)
}

/// Renamed to [`super::handle`].
#[deprecated(note = "renamed to `handle`")]
pub async fn answer<B>(
    cache: &Cache,
    kubelets: &Arc<Kubelets>,
    request: Request<'_>,
    body: B,
) -> Result<Response<Body>>
where
    B: http_body::Body<Data = Bytes> + Unpin,
    B::Error: std::fmt::Display,
{
    super::handle(cache, kubelets, request, body).await
}
