//! An API server for unit tests, without sockets, so that it works on a paused clock.

use std::cell::RefCell;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use http::{Request, Response};
use http_body::Frame;
use http_body_util::StreamBody;
use kube::Client;
use kube::client::Body;
use serde_json::json;

/// What the server does with a request.
pub(crate) enum Reply {
    /// A complete response.
    Body(u16, String),
    /// Sends this much, and ends the response after a time.
    Lasting(String, Duration),
    /// Sends this much, and resets the connection.
    Reset(String),
    /// Sends this much, and then neither data nor an end.
    Stalled(String),
    /// Never responds.
    Silence,
    /// Refuses the connection.
    Refused,
}

impl Reply {
    /// An error response.
    pub(crate) fn status(code: u16) -> Self {
        Self::Body(code, status(code).to_string())
    }
}

/// The `Status` of a failure.
pub(crate) fn status(code: u16) -> serde_json::Value {
    json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "message": format!("error {code}"), "code": code})
}

/// A client of a server that replies as `serve` says.
pub(crate) fn client(mut serve: impl FnMut(&Request<Body>) -> Reply + Send + 'static) -> Client {
    let service = tower::service_fn(move |request: Request<Body>| {
        let reply = serve(&request);
        async move {
            let (code, text, rest) = match reply {
                Reply::Body(code, text) => (code, text, stream::empty().boxed()),
                Reply::Lasting(text, time) => {
                    let end = stream::once(tokio::time::sleep(time));
                    (200, text, end.filter_map(async |()| None).boxed())
                }
                Reply::Reset(text) => {
                    let reset = io::Error::from(io::ErrorKind::ConnectionReset);
                    (200, text, stream::iter([Err(reset)]).boxed())
                }
                Reply::Stalled(text) => (200, text, stream::pending().boxed()),
                Reply::Silence => std::future::pending().await,
                Reply::Refused => return Err(io::Error::from(io::ErrorKind::ConnectionRefused)),
            };
            let first = stream::iter([Ok(Frame::data(Bytes::from(text)))]);
            let body = StreamBody::new(first.chain(rest));
            Ok(Response::builder().status(code).body(body).unwrap())
        }
    });
    Client::new(service, "default")
}

thread_local! {
    static LOG: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

struct Capture;

impl io::Write for Capture {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        LOG.with_borrow_mut(|log| log.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Takes the warnings that this thread logged since the last call. The first call starts capturing.
pub(crate) fn warnings() -> Vec<String> {
    static INSTALL: std::sync::Once = std::sync::Once::new();
    INSTALL.call_once(|| {
        let subscriber = tracing_subscriber::fmt().with_writer(|| Capture);
        let subscriber = subscriber.with_max_level(tracing::Level::WARN);
        subscriber.with_ansi(false).init();
    });
    let log = String::from_utf8(LOG.take()).unwrap();
    log.lines().map(str::to_owned).collect()
}
