//! A node's requests for the feed: it reconnects with its position for as long as the server has a feed for it.

use std::pin::Pin;
use std::time::Duration;

use bytes::BytesMut;
use http::{Request, StatusCode};
use http_body_util::BodyExt as _;
use kube::Client;
use kube::client::Body;
use kube::core::Status;
use reconcile::client::DetectsDeadPeer;
use reconcile::{Backoff, FailureLog};
use tokio::time::{Instant, Sleep, sleep};

use crate::position::{self, Position};
use crate::replica::{Mode, Replica, Update};
use crate::wire::{self, Corrupt, PATH};

const MIN_BACKOFF: Duration = Duration::from_millis(100);
const MAX_BACKOFF: Duration = Duration::from_secs(5);
/// How long a stream is kept that has not brought the node up to date, or whose connection could die unnoticed.
const SHORT_LIFETIME: Duration = Duration::from_secs(50);
/// How long any other is kept. The server ends it sooner.
const LONG_LIFETIME: Duration = Duration::from_secs(660);
/// How long a node without a snapshot keeps asking a server that responds but does not deliver one.
const PATIENCE: Duration = Duration::from_secs(30);
const ACTION: &str = "follow the node feed";

/// The server has no feed for this node, which must use watches instead.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct Refused(Interruption);

/// How far a subscriber has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// It has all changes of EndpointSlices up to this resource version.
    pub slice_revision: u64,
    /// Whether it got here by the snapshot or a part of it.
    pub is_snapshot: bool,
    /// The number of gaps and wrong digests so far.
    pub mismatches: u64,
}

/// Follows the feed without using its objects, as a simulated node does, and calls `reached` after each batch.
pub async fn follow(
    client: Client,
    mode: Mode,
    mut reached: impl FnMut(Progress) + Send,
) -> Refused {
    let mut subscription = Subscription::new(client, mode);
    loop {
        match subscription.next().await {
            Ok(update) => reached(Progress {
                slice_revision: update.slice_revision,
                is_snapshot: update.has_shards,
                mismatches: subscription.mismatches,
            }),
            Err(refused) => return refused,
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum Interruption {
    #[error(transparent)]
    Connection(reconcile::Error),
    #[error("{code}: {message}")]
    Status { code: StatusCode, message: String },
    #[error(transparent)]
    Corrupt(#[from] Corrupt),
    #[error("the stream ended before the node was up to date")]
    Incomplete,
    #[error("the stream ended")]
    Ended,
}

impl From<kube::Error> for Interruption {
    fn from(error: kube::Error) -> Self {
        Self::Connection(error.into())
    }
}

pub(crate) struct Subscription {
    client: Client,
    replica: Replica,
    stream: Option<Stream>,
    backoff: Backoff,
    /// Since when the server has failed to deliver a snapshot.
    failing_since: Option<Instant>,
    mismatches: u64,
    failures: FailureLog,
}

impl Subscription {
    pub(crate) fn new(client: Client, mode: Mode) -> Self {
        Self {
            client,
            replica: Replica::new(mode),
            stream: None,
            backoff: Backoff::new(MIN_BACKOFF, MAX_BACKOFF),
            failing_since: None,
            mismatches: 0,
            failures: FailureLog::default(),
        }
    }

    /// Waits for the next update. The one after a refusal has all objects.
    pub(crate) async fn next(&mut self) -> Result<Update, Refused> {
        loop {
            let interruption = match self.read().await {
                Ok(update) => return Ok(update),
                Err(interruption) => interruption,
            };
            if self
                .stream
                .take()
                .is_some_and(|stream| stream.opened.elapsed() > MAX_BACKOFF)
            {
                self.backoff.reset();
            }
            if self.is_final(&interruption) {
                self.replica.clear();
                return Err(Refused(interruption));
            }
            match interruption {
                Interruption::Ended => {}
                Interruption::Corrupt(error) => {
                    self.replica.clear();
                    self.mismatches += 1;
                    self.failures.warn("apply the node feed", PATH, error);
                }
                error => self.failures.transient(ACTION, PATH, error),
            }
            let jitter: f64 = rand::random_range(0.5..1.0);
            let delay = self.backoff.next_delay().mul_f64(jitter);
            sleep(delay).await;
        }
    }

    async fn read(&mut self) -> Result<Update, Interruption> {
        if let Some(stream) = &mut self.stream {
            return stream.read(&mut self.replica).await;
        }
        let mut stream = Box::pin(Stream::open(&self.client, self.replica.position())).await?;
        let update = match stream.read(&mut self.replica).await {
            Err(Interruption::Ended) => Err(Interruption::Incomplete),
            other => other,
        }?;
        if stream.detects_dead_peer {
            stream.expiry.as_mut().reset(stream.opened + LONG_LIFETIME);
        }
        self.stream = Some(stream);
        self.failing_since = None;
        self.failures.clear(ACTION, PATH);
        Ok(update)
    }

    /// Whether watches would do better. They would not with a server that is unreachable or busy.
    fn is_final(&mut self, interruption: &Interruption) -> bool {
        match interruption {
            Interruption::Connection(_) | Interruption::Ended => {
                self.failing_since = None;
                false
            }
            Interruption::Status { code, .. } if code.is_client_error() => !matches!(
                *code,
                StatusCode::UNAUTHORIZED | StatusCode::TOO_MANY_REQUESTS
            ),
            _ if self.replica.is_synced() => false,
            _ => {
                self.failing_since
                    .get_or_insert_with(Instant::now)
                    .elapsed()
                    > PATIENCE
            }
        }
    }
}

/// One response of the server.
struct Stream {
    body: Body,
    buffer: BytesMut,
    opened: Instant,
    expiry: Pin<Box<Sleep>>,
    detects_dead_peer: bool,
}

impl Stream {
    async fn open(client: &Client, position: &Position) -> Result<Self, Interruption> {
        let mut request = Request::get(format!("{PATH}?watch=true"));
        if *position != Position::default() {
            request = request.header(position::HEADER, position.to_header());
        }
        let request = request
            .body(Body::empty())
            .map_err(kube::Error::HttpError)?;
        let (parts, body) = client.send(request).await?.into_parts();
        if !parts.status.is_success() {
            let status = serde_json::from_slice::<Status>(&body.collect_bytes().await?);
            return Err(Interruption::Status {
                code: parts.status,
                message: status.map(|status| status.message).unwrap_or_default(),
            });
        }
        Ok(Self {
            body,
            buffer: BytesMut::new(),
            opened: Instant::now(),
            expiry: Box::pin(sleep(SHORT_LIFETIME)),
            detects_dead_peer: parts.extensions.get::<DetectsDeadPeer>().is_some(),
        })
    }

    /// Applies frames up to the next batch.
    async fn read(&mut self, replica: &mut Replica) -> Result<Update, Interruption> {
        loop {
            while let Some(content) = wire::decode(&mut self.buffer)? {
                if let Some(update) = replica.apply(content)? {
                    return Ok(update);
                }
            }
            if self.buffer.is_empty() {
                // It would otherwise keep the size of the largest frame.
                self.buffer = BytesMut::new();
            }
            let chunk = tokio::select! {
                chunk = self.body.frame() => chunk,
                () = &mut self.expiry => None,
            };
            if let Some(data) = chunk.ok_or(Interruption::Ended)??.data_ref() {
                self.buffer.extend_from_slice(data);
            }
        }
    }
}
