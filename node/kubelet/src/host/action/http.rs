//! The HTTP GET handler of probes and lifecycle hooks.

#[cfg(test)]
mod tests;

use std::time::Duration;

use api::version::{MAJOR, MINOR};
use http::{Request, StatusCode, Uri};
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::body::{Bytes, Incoming};
use k8s_openapi::api::core::v1::HTTPGetAction;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use super::{MAX_OUTPUT_BYTES, Outcome, address, cause};

/// Redirects that are followed, on the same host only.
const REDIRECTS: usize = 10;

/// Why a request got no response. The text appears in Events.
#[derive(Debug, thiserror::Error)]
enum RequestError {
    #[error(transparent)]
    Url(#[from] http::uri::InvalidUri),
    #[error(transparent)]
    Header(#[from] http::Error),
    #[error("dial tcp {address}: connect: {}", cause(.source))]
    Dial {
        address: String,
        source: std::io::Error,
    },
    #[error(transparent)]
    TlsSetup(#[from] tls::Error),
    #[error(transparent)]
    Handshake(#[from] tls::Rejected),
    #[error(transparent)]
    Http(#[from] hyper::Error),
    #[error("stopped after {REDIRECTS} redirects")]
    TooManyRedirects,
}

/// Sends the request. A status from 200 to 399 is a success, with a warning if it is a redirect that was not followed.
pub(crate) async fn probe(
    action: &HTTPGetAction,
    host: &str,
    port: u16,
    limit: Duration,
) -> (Outcome, Option<String>) {
    let url = url(action, host, port);
    let outcome = match tokio::time::timeout(limit, follow(action, &url)).await {
        Ok(Ok((status, body))) if status.is_redirection() => {
            let warning = format!("Probe terminated redirects, Response body: {body}");
            return (Outcome::good(body), Some(warning));
        }
        Ok(Ok((status, body))) => outcome_of(status, body),
        Ok(Err(error)) => Outcome::bad(format!("Get {url:?}: {error}")),
        Err(_) => Outcome::bad(format!(
            "Get {url:?}: context deadline exceeded (Client.Timeout exceeded while awaiting headers)"
        )),
    };
    (outcome, None)
}

/// Sends the request of a lifecycle hook, for which every response is a success.
pub(crate) async fn hook(
    action: &HTTPGetAction,
    host: &str,
    port: u16,
    limit: Duration,
) -> Outcome {
    let url = url(action, host, port);
    match tokio::time::timeout(limit, follow(action, &url)).await {
        Ok(Ok(_)) => Outcome::good(""),
        Ok(Err(error)) => Outcome::bad(format!("Get {url:?}: {error}")),
        Err(_) => Outcome::bad(format!("Get {url:?}: context deadline exceeded")),
    }
}

fn url(action: &HTTPGetAction, host: &str, port: u16) -> String {
    let scheme = action.scheme.as_deref().unwrap_or("HTTP").to_lowercase();
    let path = action.path.as_deref().unwrap_or_default();
    let path = path.strip_prefix('/').unwrap_or(path);
    let url = format!("{scheme}://{}/{path}", address(host, port));
    // Only what needs escaping is parsed as a URL, which would also drop a default port and dot segments.
    match url.is_ascii() && url.parse::<Uri>().is_ok() {
        true => url,
        false => url::Url::parse(&url).map_or(url, String::from),
    }
}

fn outcome_of(status: StatusCode, body: String) -> Outcome {
    if (200..400).contains(&status.as_u16()) {
        return Outcome::good(body);
    }
    Outcome::bad(format!(
        "HTTP probe failed with statuscode: {}",
        status.as_u16()
    ))
}

async fn follow(action: &HTTPGetAction, url: &str) -> Result<(StatusCode, String), RequestError> {
    let mut uri: Uri = url.parse()?;
    for _ in 0..REDIRECTS {
        let response = fetch(action, &uri).await?;
        let location = response.headers().get(http::header::LOCATION);
        let location = location.filter(|_| response.status().is_redirection());
        let location = location.and_then(|location| location.to_str().ok());
        let next = location.and_then(|location| relative(&uri, location));
        match next {
            // The port and the scheme may change. Another host's health says nothing about the container.
            Some(next) if next.host() == uri.host() => uri = next,
            _ => {
                let status = response.status();
                let body = Limited::new(response.into_body(), MAX_OUTPUT_BYTES)
                    .collect()
                    .await;
                let body = body.map(|body| body.to_bytes()).unwrap_or_default();
                return Ok((status, String::from_utf8_lossy(&body).into_owned()));
            }
        }
    }
    Err(RequestError::TooManyRedirects)
}

/// Resolves a `Location` header against the request's URL.
fn relative(from: &Uri, location: &str) -> Option<Uri> {
    let base = url::Url::parse(&from.to_string()).ok()?;
    let mut next = base.join(location).ok()?;
    next.set_fragment(None);
    next.as_str().parse().ok()
}

async fn fetch(
    action: &HTTPGetAction,
    uri: &Uri,
) -> Result<http::Response<Incoming>, RequestError> {
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let secure = uri.scheme_str() == Some("https");
    let port = uri.port_u16().unwrap_or(if secure { 443 } else { 80 });
    let stream = TcpStream::connect((host, port))
        .await
        .map_err(|source| RequestError::Dial {
            address: address(host, port),
            source,
        })?;
    if !secure {
        return send(action, uri, stream).await;
    }
    // As in Kubernetes, probes do not verify the server's certificate.
    let client = tls::Client::new(&tls::Settings::default(), tls::Trust::Anybody)?;
    send(action, uri, client.connect_http1(host, stream).await?).await
}

async fn send(
    action: &HTTPGetAction,
    uri: &Uri,
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
) -> Result<http::Response<Incoming>, RequestError> {
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    let mut request = Request::get(path);
    let mut own_host = None;
    let (mut agent, mut accept) = (true, true);
    for header in action.http_headers.iter().flatten() {
        match header.name.to_lowercase().as_str() {
            "host" => {
                own_host = Some(header.value.clone());
                continue;
            }
            "user-agent" => agent = false,
            "accept" => accept = false,
            _ => {
                request = request.header(&header.name, &header.value);
                continue;
            }
        }
        // An empty value only removes the default.
        if !header.value.is_empty() {
            request = request.header(&header.name, &header.value);
        }
    }
    let authority = uri.authority().map(ToString::to_string);
    request = request.header("Host", own_host.or(authority).unwrap_or_default());
    if agent {
        request = request.header("User-Agent", format!("kube-probe/{MAJOR}.{MINOR}"));
    }
    if accept {
        request = request.header("Accept", "*/*");
    }
    request = request
        .header("Connection", "close")
        .extension(dial::http::TitleCaseHeaders);
    let request = request.body(Empty::<Bytes>::new())?;
    Ok(dial::http::send(stream, request).await?)
}
