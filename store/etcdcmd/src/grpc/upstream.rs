//! The proxy's client of the cluster: round-robin load balancing over the connected members, with retries.
//!
//! A request that was not sent is retried on another member. One that was sent and lost is retried only if it is
//! idempotent, as in etcd's own client.

mod member;
mod sync;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use http::uri::PathAndQuery;
use parking_lot::RwLock;
use prost::Message;
use proto::codec::FittingCodec;
use proto::etcdserverpb as pb;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout_at};
use tokio_stream::wrappers::ReceiverStream;
use tonic::client::Grpc;
use tonic::{Code, Response, Status, Streaming};

pub(super) use self::member::{DialOptions, MemberConnection, scheme_uses_tls};
pub(super) use self::sync::sync;
use super::caller::Caller;

/// How long a request waits for a connected member.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of attempts per call.
const ATTEMPTS_MAX: usize = 10;
/// Delay between attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(25);

/// Whether a call may be sent twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Repeat {
    /// The request is idempotent, so it may be retried.
    Safe,
    /// The request is a write, which is not retried once it was sent.
    Never,
}

/// A load-balancing client of the cluster.
pub(super) struct Upstream {
    pub(super) options: DialOptions,
    members: RwLock<Vec<Arc<member::Member>>>,
    turn: AtomicUsize,
    changed: watch::Sender<u64>,
    send_max: usize,
    receive_max: usize,
}

impl Upstream {
    /// Connects to all endpoints. `limits` are the maximum send and receive message sizes.
    pub(super) fn new(endpoints: &[String], options: DialOptions, limits: (usize, usize)) -> Self {
        let upstream = Self {
            options,
            members: RwLock::default(),
            turn: AtomicUsize::new(0),
            changed: watch::Sender::new(0),
            send_max: limits.0,
            receive_max: limits.1,
        };
        upstream.set(endpoints);
        upstream
    }

    /// Replaces the endpoints; those that stay keep their connections.
    pub(super) fn set(&self, endpoints: &[String]) {
        let mut members = self.members.write();
        let kept = |endpoint: &String| {
            let mut before = members.iter();
            let same = before.find(|member| member.endpoint == *endpoint);
            same.cloned().unwrap_or_else(|| {
                Arc::new(member::Member::new(
                    endpoint,
                    &self.options,
                    self.changed.clone(),
                ))
            })
        };
        let now: Vec<_> = endpoints.iter().map(kept).collect();
        *members = now;
    }

    /// Returns the current endpoints.
    pub(super) fn endpoints(&self) -> Vec<String> {
        let members = self.members.read();
        members
            .iter()
            .map(|member| member.endpoint.clone())
            .collect()
    }

    /// Returns the connection of the next connected member, round-robin.
    ///
    /// # Errors
    /// `Unavailable` if no member connects in time.
    pub(super) async fn connection(&self) -> Result<MemberConnection, Status> {
        let deadline = Instant::now() + CONNECT_TIMEOUT;
        let mut changed = self.changed.subscribe();
        loop {
            if let Some(connection) = self.next() {
                return Ok(connection);
            }
            match timeout_at(deadline, changed.changed()).await {
                Ok(Ok(())) => {}
                Ok(Err(_)) | Err(_) => return Err(self.unavailable()),
            }
        }
    }

    fn next(&self) -> Option<MemberConnection> {
        let members = self.members.read();
        let first = self.turn.fetch_add(1, Ordering::Relaxed);
        (0..members.len()).find_map(|step| {
            let at = first.wrapping_add(step) % members.len();
            members.get(at).and_then(|member| member.connection())
        })
    }

    fn unavailable(&self) -> Status {
        let members = self.members.read();
        let why = members.iter().find_map(|member| member.why());
        let why = why.unwrap_or_else(|| "no member is reachable".to_owned());
        Status::unavailable(format!("connection error: desc = \"{why}\""))
    }

    /// The maximum size of a message to a member.
    pub(super) fn send_max(&self) -> usize {
        self.send_max
    }

    /// Rejects a request that exceeds the send limit.
    ///
    /// # Errors
    /// `ResourceExhausted`, with grpc-go's message.
    pub(super) fn check_size(&self, bytes: usize) -> Result<(), Status> {
        match bytes <= self.send_max {
            true => Ok(()),
            false => Err(Status::resource_exhausted(format!(
                "trying to send message larger than max ({bytes} vs. {})",
                self.send_max
            ))),
        }
    }

    /// One unary call on behalf of `caller`.
    ///
    /// # Errors
    /// The member's error, or Unavailable if no member is reachable.
    pub(super) async fn unary<Q, R>(
        &self,
        caller: &Caller,
        path: &'static str,
        request: Q,
        repeat: Repeat,
    ) -> Result<Response<R>, Status>
    where
        Q: Message + Clone + 'static,
        R: Message + Default + 'static,
    {
        self.check_size(request.encoded_len())?;
        let mut attempt = 1;
        loop {
            let connection = self.connection().await?;
            let mut grpc = self.grpc(&connection);
            let is_sent = grpc.ready().await.is_ok();
            let why = match is_sent {
                false => {
                    connection.lost();
                    Status::unavailable("connection to member lost")
                }
                true => {
                    let request = caller.request(request.clone());
                    let codec = FittingCodec::<Q, R>::default();
                    match grpc
                        .unary(request, PathAndQuery::from_static(path), codec)
                        .await
                    {
                        Ok(reply) => return Ok(reply),
                        Err(why) => normalize(&connection, why),
                    }
                }
            };
            let is_safe = repeat == Repeat::Safe && why.code() == Code::Unavailable;
            if attempt == ATTEMPTS_MAX || is_sent && !is_safe {
                return Err(why);
            }
            attempt += 1;
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Opens a bidirectional stream to a member. It ends on the member's error or when the connection is lost.
    ///
    /// # Errors
    /// As [`Self::unary`].
    pub(super) async fn stream<Q, R>(
        &self,
        connection: &MemberConnection,
        caller: &Caller,
        path: &'static str,
        requests: impl tokio_stream::Stream<Item = Q> + Send + 'static,
    ) -> Result<Streaming<R>, Status>
    where
        Q: Message + 'static,
        R: Message + Default + 'static,
    {
        let mut grpc = self.grpc(connection);
        if grpc.ready().await.is_err() {
            connection.lost();
            return Err(Status::unavailable("connection to member lost"));
        }
        let codec = FittingCodec::<Q, R>::default();
        let request = caller.request(requests);
        let opened = grpc
            .streaming(request, PathAndQuery::from_static(path), codec)
            .await;
        match opened {
            Ok(reply) => Ok(reply.into_inner()),
            Err(why) => Err(normalize(connection, why)),
        }
    }

    /// Opens one watch, which ends when the returned value is dropped.
    ///
    /// # Errors
    /// As [`Self::unary`].
    pub(super) async fn watch(
        &self,
        caller: &Caller,
        create: pb::WatchCreateRequest,
    ) -> Result<Watching, Status> {
        let request = pb::WatchRequest {
            request_union: Some(pb::watch_request::RequestUnion::CreateRequest(create)),
        };
        let (requests, receiver) = mpsc::channel(1);
        // The channel is new, so it has capacity.
        let _ = requests.try_send(request);
        let path = "/etcdserverpb.Watch/Watch";
        let connection = self.connection().await?;
        let opened = self.stream(&connection, caller, path, ReceiverStream::new(receiver));
        let responses = opened.await?;
        Ok(Watching {
            connection,
            responses,
            _requests: requests,
        })
    }

    fn grpc(&self, connection: &MemberConnection) -> Grpc<tonic::transport::Channel> {
        Grpc::new(connection.channel.clone()).max_decoding_message_size(self.receive_max)
    }
}

/// An open watch.
pub(super) struct Watching {
    pub(super) connection: MemberConnection,
    pub(super) responses: Streaming<pb::WatchResponse>,
    /// Dropping this ends the stream.
    _requests: mpsc::Sender<pb::WatchRequest>,
}

/// Converts an error for the caller. A client-side error from tonic means that the connection is lost.
pub(super) fn normalize(connection: &MemberConnection, why: Status) -> Status {
    use std::error::Error as _;
    let Some(mut cause) = why.source() else {
        return why;
    };
    connection.lost();
    while let Some(next) = cause.source() {
        cause = next;
    }
    Status::unavailable(format!("error reading from server: {cause}"))
}
