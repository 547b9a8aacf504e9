//! An HTTP/1 client for one request per connection.
//!
//! The caller dials, so it controls timeouts, TLS and the text of dial errors. The connection closes when the response
//! body ends or is dropped. After a 101 response, [`hyper::upgrade::on`] takes it over.

use bytes::Bytes;
use http::header::HOST;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Empty};
use hyper::body::{Body, Incoming};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::{Error, Target};

/// Go has no such limit, and hyper reserves room for this many in each response.
const RESPONSE_HEADERS_MAX: usize = 1000;

/// A request extension that makes [`send`] write header names as Go does: `User-Agent`, not `user-agent`.
#[derive(Clone, Copy, Debug)]
pub struct TitleCaseHeaders;

/// Sends a request on an established connection, and returns when the response headers have arrived.
///
/// # Errors
/// The connection fails, or the response is malformed.
pub async fn send<T, B>(io: T, request: Request<B>) -> hyper::Result<Response<Incoming>>
where
    T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    B: Body<Data = Bytes> + Send + 'static,
    B::Error: std::error::Error + Send + Sync,
{
    let (mut sender, connection) = http1::Builder::new()
        .max_headers(RESPONSE_HEADERS_MAX)
        .title_case_headers(request.extensions().get::<TitleCaseHeaders>().is_some())
        .handshake(TokioIo::new(io))
        .await?;
    // Its errors reach the caller through the response or its body.
    tokio::spawn(connection.with_upgrades());
    sender.send_request(request).await
}

/// GETs a path from an etcd endpoint and returns the body, whatever the status code.
///
/// # Errors
/// The server is unreachable, or its response is malformed.
pub async fn get(target: &Target, tls: Option<&tls::Client>, path: &str) -> Result<Bytes, Error> {
    let stream = target.stream(tls).await?;
    let request = Request::get(path)
        .header(HOST, "etcd")
        .body(Empty::<Bytes>::new())
        .map_err(|error| Error::Http(error.into()))?;
    let body = async { send(stream, request).await?.into_body().collect().await };
    let body = body.await.map_err(|error| Error::Http(error.into()))?;
    Ok(body.to_bytes())
}
