//! A node's requests for one of the distributor's streams, with backoff.

use std::time::Duration;

use futures::AsyncBufRead;
use kube::Client;
use reconcile::client::REQUEST_TIMEOUT;
use reconcile::{Error, FailureLog, call};
use tokio::time::{Instant, sleep};

/// The collection whose watch is a node's stream of address groups.
pub const STREAM_PATH: &str = "/apis/internal.pintle.io/v1/policypeers";
/// The collection whose watch is a node's stream of policies and address groups.
pub const POLICIES_PATH: &str = "/apis/internal.pintle.io/v1/nodepolicies";
const MIN_BACKOFF: Duration = Duration::from_millis(200);
const MAX_BACKOFF: Duration = Duration::from_secs(5);
/// A node works as well without the stream of policies, so it seldom asks a server again that has none.
const MAX_POLICIES_BACKOFF: Duration = Duration::from_secs(300);
const ACTION: &str = "open the NetworkPolicy stream of";

/// Opens a node's stream again and again.
pub struct Connection {
    client: Client,
    node: String,
    collection: &'static str,
    backoff: Duration,
    max_backoff_if_refused: Duration,
    opened: Option<Instant>,
    was_refused: bool,
    failures: FailureLog,
}

impl Connection {
    /// For the stream of policies and address groups. `client` has the node's identity.
    #[must_use]
    pub fn for_policies(node: &str, client: Client) -> Self {
        Self {
            collection: POLICIES_PATH,
            max_backoff_if_refused: MAX_POLICIES_BACKOFF,
            ..Self::for_groups(node, client)
        }
    }

    pub(super) fn for_groups(node: &str, client: Client) -> Self {
        Self {
            client,
            node: node.to_owned(),
            collection: STREAM_PATH,
            backoff: Duration::ZERO,
            max_backoff_if_refused: MAX_BACKOFF,
            opened: None,
            was_refused: false,
            failures: FailureLog::default(),
        }
    }

    /// Returns the next stream.
    ///
    /// # Errors
    /// The server has no such stream, or forbids it. Other failures are retried.
    pub async fn open(&mut self) -> Result<impl AsyncBufRead + use<>, Error> {
        if self
            .opened
            .take()
            .is_some_and(|it| it.elapsed() > MAX_BACKOFF)
        {
            self.backoff = MIN_BACKOFF;
        }
        loop {
            let was_refused = std::mem::take(&mut self.was_refused);
            let limit = if was_refused {
                self.max_backoff_if_refused
            } else {
                MAX_BACKOFF
            };
            sleep(
                self.backoff
                    .min(limit)
                    .mul_f64(rand::random_range(0.5..1.0)),
            )
            .await;
            self.backoff = (self.backoff * 2).clamp(MIN_BACKOFF, limit);
            match call::within(REQUEST_TIMEOUT, self.request()).await {
                Ok(lines) => {
                    self.failures.clear(ACTION, &self.node);
                    self.opened = Some(Instant::now());
                    return Ok(lines);
                }
                Err(error) if matches!(error.code(), Some(403 | 404)) => {
                    self.was_refused = true;
                    // A server that is starting may respond so once.
                    if was_refused {
                        return Err(error);
                    }
                }
                Err(error) => self.failures.transient(ACTION, &self.node, error),
            }
        }
    }

    async fn request(&self) -> Result<impl AsyncBufRead + use<>, Error> {
        let path = format!(
            "{}?watch=true&fieldSelector=metadata.name%3D{}",
            self.collection, self.node
        );
        let request = http::Request::get(&path).body(Vec::new());
        let request = request.map_err(|source| Error::Request { path, source })?;
        Ok(self.client.request_stream(request).await?)
    }
}
