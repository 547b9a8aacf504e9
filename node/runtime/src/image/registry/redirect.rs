//! Redirects, which no secret follows to another host.
//!
//! reqwest's own handling does not ensure that. It sends a form anywhere, and leaves `Authorization` out only of the
//! first request to another host.

#[cfg(test)]
mod tests;

use reqwest::header::{
    AUTHORIZATION, CONTENT_TYPE, COOKIE, HOST, HeaderMap, LOCATION, PROXY_AUTHORIZATION,
};
use reqwest::{Method, RequestBuilder, Response, Url};

use super::retry::{Failure, display_url};
use super::route::Route;
use crate::image::Error;

pub(super) const MAX_REDIRECTS: usize = 10;

/// Sends a request, and returns the first response that is no redirect.
pub(super) async fn follow(route: &Route, request: RequestBuilder) -> Result<Response, Failure> {
    let mut request = request.build().map_err(Failure::network)?;
    let first = request.url().clone();
    for _ in 0..=MAX_REDIRECTS {
        let response = route.send(&request).await?;
        let Some(url) = target(&response) else {
            return Ok(response);
        };
        if matches!(response.status().as_u16(), 301..=303) {
            *request.method_mut() = Method::GET;
            *request.body_mut() = None;
            request.headers_mut().remove(CONTENT_TYPE);
        }
        if !is_same_registry(&first, &url) {
            if request.body().is_some() {
                return Err(denied_at(&url).into());
            }
            remove_secrets(request.headers_mut());
        }
        *request.url_mut() = url;
    }
    Err(too_many(&first).into())
}

/// Where a response leads, if it is a redirect.
pub(super) fn target(response: &Response) -> Option<Url> {
    if !matches!(response.status().as_u16(), 301..=303 | 307 | 308) {
        return None;
    }
    let location = String::from_utf8_lossy(response.headers().get(LOCATION)?.as_bytes());
    response.url().join(&location).ok()
}

/// Whether a URL has the endpoint's origin, or only upgrades it to HTTPS.
pub(super) fn is_same_registry(endpoint: &Url, url: &Url) -> bool {
    let is_upgrade =
        url.scheme() == "https" && url.host() == endpoint.host() && url.port() == endpoint.port();
    is_upgrade || url.origin() == endpoint.origin()
}

/// Removes the headers that are not for another host.
pub(super) fn remove_secrets(headers: &mut HeaderMap) {
    for name in [AUTHORIZATION, PROXY_AUTHORIZATION, COOKIE, HOST] {
        headers.remove(name);
    }
}

/// The error for another host that needs a login.
pub(super) fn denied_at(url: &Url) -> Error {
    let url = display_url(url);
    Error::Registry(format!(
        "redirected to {url}, which gets no credentials: {}",
        Error::Denied
    ))
}

pub(super) fn too_many(first: &Url) -> Error {
    let url = display_url(first);
    Error::Registry(format!("{url}: stopped after {MAX_REDIRECTS} redirects"))
}
