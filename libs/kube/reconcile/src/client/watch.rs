//! One watch request: how long it lasts, and the lines of its response.

use std::io;
use std::ops::Range;
use std::pin::Pin;
use std::time::Duration;

use futures::{AsyncBufRead, AsyncBufReadExt as _, TryStreamExt as _};
use http::{Request, Response};
use http_body_util::BodyExt as _;
use kube::Client;
use kube::client::Body;
use kube::core::Status;
use tokio::time::{Instant, timeout, timeout_at};

use super::retry::HEALTHY_AFTER;
use crate::Error;

/// The request header that carries a resume token. Only the list-watch loop sends it.
pub(crate) const RESUME_HEADER: &str = "pintle-resume";
/// How far from its timeout the end of a watch may arrive.
pub(crate) const TOLERANCE: Duration = Duration::from_secs(5);
/// The `timeoutSeconds` of a watch, as in client-go. It is random, so that watches do not all reconnect at once.
const LONG_WATCH_SECONDS: Range<u32> = 300..600;
/// Without [`DetectsDeadPeer`], the timeout bounds how long a dead connection goes unnoticed. Bookmarks cannot, since
/// servers do not guarantee them.
const SHORT_WATCH_SECONDS: Range<u32> = 40..55;
/// How long the server may take to accept a watch.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(30);

/// The extension of a response whose body cannot fall silent unnoticed: its connection is pinged, or there is none.
#[derive(Clone, Copy, Debug)]
pub struct DetectsDeadPeer;

impl DetectsDeadPeer {
    pub(crate) fn mark<B>(mut response: Response<B>) -> Response<B> {
        response.extensions_mut().insert(Self);
        response
    }
}

/// The extension of a watch that a bundle carries. It begins with the object's current state, and has neither a
/// timeout nor resume tokens.
#[derive(Clone, Copy)]
pub(super) struct Bundled;

/// A client that learns from each response how long the next watch may last.
pub(crate) struct WatchClient {
    client: Client,
    detects_dead_peer: bool,
}

impl WatchClient {
    pub(crate) fn new(client: Client) -> Self {
        Self {
            client,
            detects_dead_peer: false,
        }
    }

    /// Chooses the `timeoutSeconds` of the next watch.
    pub(crate) fn watch_seconds(&self) -> u32 {
        rand::random_range(if self.detects_dead_peer {
            LONG_WATCH_SECONDS
        } else {
            SHORT_WATCH_SECONDS
        })
    }

    /// Returns the whole response to a request.
    pub(crate) async fn list(&mut self, request: Request<Vec<u8>>) -> Result<String, Error> {
        let response = self.send(request).await?;
        let bytes = response.into_body().collect_bytes().await?;
        Ok(String::from_utf8(bytes.into()).map_err(kube::Error::FromUtf8)?)
    }

    /// Opens a watch whose request has this `timeoutSeconds`.
    pub(crate) async fn watch(
        &mut self,
        request: Request<Vec<u8>>,
        seconds: u32,
    ) -> Result<Watch, Error> {
        let duration = Duration::from_secs(seconds.into());
        let earliest_end = Instant::now() + duration.saturating_sub(TOLERANCE).max(HEALTHY_AFTER);
        let response = timeout(ACCEPT_TIMEOUT, self.send(request)).await;
        let response = response.map_err(|_| Error::timeout(ACCEPT_TIMEOUT))??;
        let has_timeout = response.extensions().get::<Bundled>().is_none();
        let chunks = response.into_body().into_data_stream();
        Ok(Watch {
            body: Box::pin(chunks.map_err(io::Error::other).into_async_read()),
            end: has_timeout.then(|| earliest_end..Instant::now() + duration),
        })
    }

    /// kube's methods that turn a status into an error drop the response's extensions.
    async fn send(&mut self, request: Request<Vec<u8>>) -> Result<Response<Body>, Error> {
        let response = self.client.send(request.map(Body::from)).await?;
        self.detects_dead_peer = response.extensions().get::<DetectsDeadPeer>().is_some();
        let code = response.status();
        if code.is_success() {
            return Ok(response);
        }
        let body = response.into_body().collect_bytes().await?;
        let status = serde_json::from_slice(&body)
            .unwrap_or_else(|_| Status::failure(String::from_utf8_lossy(&body).trim(), ""));
        Err(kube::Error::Api(status.with_code(code.as_u16()).boxed()).into())
    }
}

/// The response to a watch request.
pub(crate) struct Watch {
    body: Pin<Box<dyn AsyncBufRead + Send>>,
    /// When the server should end it; `None` if it is [`Bundled`].
    end: Option<Range<Instant>>,
}

impl Watch {
    pub(crate) fn is_bundled(&self) -> bool {
        self.end.is_none()
    }

    /// Returns `None` at the end of the response.
    pub(crate) async fn read_line(&mut self) -> Result<Option<String>, Error> {
        let mut line = String::new();
        let reading = self.body.read_line(&mut line);
        let read = match &self.end {
            Some(expected) => {
                // A backlog of events may delay the end.
                let waiting = Instant::now();
                let read = timeout_at(expected.end.max(waiting) + TOLERANCE, reading).await;
                read.map_err(|_| Error::timeout(waiting.elapsed()))?
            }
            None => reading.await,
        };
        Ok((read.map_err(kube::Error::ReadEvents)? > 0).then_some(line))
    }

    /// Fails if something other than its timeout has ended the watch.
    pub(crate) fn check_ended_on_time(self) -> Result<(), Error> {
        if self
            .end
            .is_some_and(|expected| Instant::now() >= expected.start)
        {
            return Ok(());
        }
        let cause = io::Error::other("the server closed the watch early");
        Err(kube::Error::ReadEvents(cause).into())
    }
}
