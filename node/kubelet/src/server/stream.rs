//! The upgrade-aware proxy to the runtime's streaming URLs: upgrades both connections, then copies bytes both ways.

use std::time::Duration;

use bytes::Bytes;
use http::header::{HOST, HeaderValue};
use http::request::Parts;
use http::{Request, StatusCode, Uri};
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

use super::idle::IdleTimeout;
use super::reply::{Reply, Response, full};

/// How long the runtime may take to accept a connection.
const DIAL_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum bytes read of an error response.
const ERROR_BODY_MAX: usize = 64 * 1024;

/// Parses the runtime's streaming URL.
pub(super) fn url(text: &str) -> Result<Uri, Reply> {
    text.parse()
        .map_err(|error| Reply::internal(format!("parse {text:?}: {error}")))
}

/// Connects to where a URL leads. All bytes of a stream pass this connection, so its idle timeout applies here.
pub(super) async fn dial(
    url: &Uri,
    idle_timeout: Option<Duration>,
) -> Result<IdleTimeout<TcpStream>, Reply> {
    if url.scheme_str() != Some("http") {
        let text = format!("unsupported scheme of the runtime's streaming server: {url}");
        return Err(Reply::internal(text));
    }
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    let connecting = TcpStream::connect((host, url.port_u16().unwrap_or(80)));
    let failed = |error: String| Reply::internal(format!("error dialing backend: {error}"));
    let connected = tokio::time::timeout(DIAL_TIMEOUT, connecting).await;
    let socket = connected.map_err(|_| failed("i/o timeout".to_owned()))?;
    let socket = socket.map_err(|error| failed(error.to_string()))?;
    // Best effort: Nagle's algorithm would delay keystrokes.
    let _ = socket.set_nodelay(true);
    Ok(IdleTimeout::new(socket, idle_timeout))
}

/// Proxies an upgrade request to the runtime.
pub(super) async fn pass(
    parts: &mut Parts,
    url: &Uri,
    idle_timeout: Option<Duration>,
) -> Result<Response, Reply> {
    let upgrade = parts.extensions.remove::<OnUpgrade>();
    let client = upgrade.ok_or_else(|| Reply::internal("Upgrade request required"))?;
    let socket = dial(url, idle_timeout).await?;
    let mut request = Request::new(Empty::<Bytes>::new());
    *request.method_mut() = parts.method.clone();
    let target = url.path_and_query().map_or("/", |target| target.as_str());
    *request.uri_mut() = target.parse().map_err(Reply::internal)?;
    *request.headers_mut() = parts.headers.clone();
    let host = url.authority().map_or("", |host| host.as_str());
    let host = HeaderValue::from_str(host).map_err(Reply::internal)?;
    request.headers_mut().insert(HOST, host);
    request.headers_mut().remove(http::header::AUTHORIZATION);
    let response = dial::http::send(socket, request).await;
    let mut response = response.map_err(Reply::internal)?;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        let (parts, body) = response.into_parts();
        let body = Limited::new(body, ERROR_BODY_MAX).collect().await;
        let body = body.map(http_body_util::Collected::to_bytes);
        let mut rejection = Response::from_parts(parts, full(body.unwrap_or_default()));
        rejection
            .headers_mut()
            .remove(http::header::TRANSFER_ENCODING);
        return Ok(rejection);
    }
    let runtime = hyper::upgrade::on(&mut response);
    let (parts, _) = response.into_parts();
    tokio::spawn(async move {
        match futures::future::try_join(client, runtime).await {
            Ok((client, runtime)) => {
                let (mut client, mut runtime) = (TokioIo::new(client), TokioIo::new(runtime));
                // Either side may disconnect at any time.
                let _ = tokio::io::copy_bidirectional(&mut client, &mut runtime).await;
            }
            Err(error) => tracing::debug!(%error, "failed to open stream"),
        }
    });
    Ok(Response::from_parts(parts, full(Bytes::new())))
}
