//! A node's requests for the distributor's stream, with backoff.

use std::time::Duration;

use futures::AsyncBufRead;
use kube::Client;
use reconcile::client::REQUEST_TIMEOUT;
use reconcile::{Backoff, Error, FailureLog, call};
use tokio::time::{Instant, sleep};

/// The collection whose watch is a node's stream of policies and address groups.
pub const POLICIES_PATH: &str = "/apis/internal.pintle.io/v1/nodepolicies";
const MIN_BACKOFF: Duration = Duration::from_millis(200);
const MAX_BACKOFF: Duration = Duration::from_secs(5);
const ACTION: &str = "open the NetworkPolicy stream of";

/// Opens a node's stream again and again.
pub struct Connection {
    client: Client,
    node: String,
    backoff: Backoff,
    has_tried: bool,
    opened: Option<Instant>,
    was_refused: bool,
    failures: FailureLog,
}

impl Connection {
    /// `client` has the node's identity.
    #[must_use]
    pub fn new(node: &str, client: Client) -> Self {
        Self {
            client,
            node: node.to_owned(),
            backoff: Backoff::new(MIN_BACKOFF, MAX_BACKOFF),
            has_tried: false,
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
            self.backoff.reset();
        }
        loop {
            let was_refused = std::mem::take(&mut self.was_refused);
            if std::mem::replace(&mut self.has_tried, true) {
                // All nodes lose their streams when a server stops, and must not return together.
                let jitter = rand::random_range(0.5..1.0);
                sleep(self.backoff.next_delay().mul_f64(jitter)).await;
            }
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
            "{POLICIES_PATH}?watch=true&fieldSelector=metadata.name%3D{}",
            self.node
        );
        let request = http::Request::get(&path).body(Vec::new());
        let request = request.map_err(|source| Error::Request { path, source })?;
        Ok(self.client.request_stream(request).await?)
    }
}
