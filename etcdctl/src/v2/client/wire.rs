//! HTTP/1 transport of the v2 client: one connection per request, with optional TLS.

use std::error::Error as _;
use std::io;

use bytes::Bytes;
use dial::{Stream, Target};
use gocompat::quote::quote;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use tls::{Settings, Trust};

use super::{Error, HttpResponse, Url};

/// The TLS settings, and the client built from them.
pub(crate) struct Secure {
    settings: Settings,
    /// The server name to verify, if it differs from the host.
    name: Option<String>,
    client: Option<tls::Client>,
}

impl Secure {
    /// Loads the configured files at once, to report errors early. Without any, the client is built on first use.
    pub(crate) fn new(settings: Settings, name: Option<String>) -> Result<Self, tls::Error> {
        let is_plain = settings == Settings::default();
        let mut secure = Self {
            settings,
            name,
            client: None,
        };
        if !is_plain {
            secure.client()?;
        }
        Ok(secure)
    }

    fn client(&mut self) -> Result<&tls::Client, tls::Error> {
        let client = match self.client.take() {
            Some(client) => client,
            None => tls::Client::new(&self.settings, Trust::Checked)?,
        };
        Ok(self.client.insert(client))
    }

    /// Performs the TLS handshake with the server at `url`.
    async fn handshake(&mut self, url: &Url, stream: Stream) -> Result<Stream, Error> {
        let name = self.name.clone();
        let name = name.unwrap_or_else(|| url.hostname().to_owned());
        let client = self.client().map_err(Error::other)?;
        let tls_stream = client.connect_http1(&name, stream).await;
        let tls_stream = tls_stream.map_err(|error| tls_error(&error.to_string()))?;
        Ok(Box::pin(tls_stream))
    }
}

/// Converts a TLS error to the message of older Go versions, which lacks the `tls: failed to verify certificate`
/// prefix.
fn tls_error(text: &str) -> Error {
    let prefix = "tls: failed to verify certificate: ";
    Error::other(text.strip_prefix(prefix).unwrap_or(text))
}

/// Sends a request, and returns when the response headers have arrived.
pub(super) async fn send(
    url: &Url,
    secure: &mut Secure,
    request: Request<Full<Bytes>>,
) -> Result<Response<Incoming>, Error> {
    let stream = connect(url, secure).await?;
    let response = dial::http::send(stream, request).await;
    response.map_err(|error| transport_error(&error, "EOF"))
}

async fn connect(url: &Url, secure: &mut Secure) -> Result<Stream, Error> {
    let (target, is_secure) = match url.scheme.as_str() {
        "http" => (Target::Tcp(url.address("80")), false),
        "https" => (Target::Tcp(url.address("443")), true),
        "unix" => (Target::Unix(url.host.clone()), false),
        "unixs" => (Target::Unix(url.host.clone()), true),
        other => {
            let shown = quote(other.as_bytes());
            return Err(Error::Other(format!("unsupported protocol scheme {shown}")));
        }
    };
    if url.host.is_empty() {
        return Err(Error::other("http: no Host in request URL"));
    }
    let stream = target.stream(None).await;
    let stream = stream.map_err(|error| Error::Connection(error.to_string()))?;
    match is_secure {
        true => secure.handshake(url, stream).await,
        false => Ok(stream),
    }
}

/// Reads the response body.
pub(super) async fn read(response: Response<Incoming>) -> Result<HttpResponse, Error> {
    let (head, body) = response.into_parts();
    let body = body.collect().await;
    let body = body.map_err(|error| transport_error(&error, "unexpected EOF"))?;
    Ok(Response::from_parts(head, body.to_bytes()).into())
}

/// Converts a transport error to Go's message; `end` is the message for a closed connection.
fn transport_error(error: &hyper::Error, end: &str) -> Error {
    let inner = error
        .source()
        .and_then(|error| error.downcast_ref::<io::Error>());
    match inner {
        _ if error.is_incomplete_message() => Error::other(end),
        Some(inner) if inner.kind() == io::ErrorKind::UnexpectedEof => Error::other(end),
        Some(inner) => match tls::go_error_text(inner) {
            Some(text) => tls_error(&text),
            None => Error::Connection(format!("read tcp: {}", dial::os_error(inner))),
        },
        None if error.is_parse() => Error::Other(format!("malformed HTTP response: {error}")),
        None => Error::Other(error.to_string()),
    }
}
