//! Coalescing of lease keep-alives: clients with the same credentials share one stream to a member, and each lease has
//! at most one renewal in flight. Renewals of different leases do not wait for each other. When the member fails, has no
//! leader or stops responding, the unanswered ones are sent to the next member.

use std::collections::{HashMap, VecDeque};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt as _, TryFutureExt as _};
use parking_lot::Mutex;
use proto::etcdserverpb as pb;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};

use super::caller::Caller;
use super::upstream::{MemberConnection, Upstream, normalize};

/// Renewals that may wait to be picked up by their stream.
const WAITING_MAX: usize = 1024;
/// Unanswered renewals on a stream. h2 closes a connection on which about 9,000 small frames are unread.
const IN_FLIGHT_MAX: usize = 4096;
/// The timeout for a member to respond to any pending renewal. It doubles up to its maximum until a response arrives.
const STALL_TIMEOUT: Duration = Duration::from_millis(750);
const STALL_TIMEOUT_MAX: Duration = Duration::from_secs(6);
/// How long an unused stream stays open.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Delay before a lost stream is reopened.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

type Outcome = Result<pb::LeaseKeepAliveResponse, Status>;

/// A reserved slot for one response on a client's stream, so that none is dropped.
pub(super) struct Reply {
    client: mpsc::Sender<Outcome>,
    permit: mpsc::OwnedPermit<Outcome>,
}

impl Reply {
    /// Waits for a slot; `None` if the client has disconnected.
    pub(super) async fn reserve(client: &mpsc::Sender<Outcome>) -> Option<Self> {
        Some(Self {
            client: client.clone(),
            permit: client.clone().reserve_owned().await.ok()?,
        })
    }
}

/// A lease ID and the slot for the response.
type Renewal = (i64, Reply);

/// The keep-alive streams to the members, shared between clients.
pub(super) struct Renewals {
    upstream: Arc<Upstream>,
    streams: Mutex<HashMap<Vec<u8>, mpsc::Sender<Renewal>>>,
}

impl Renewals {
    pub(super) fn new(upstream: Arc<Upstream>) -> Self {
        Self {
            upstream,
            streams: Mutex::default(),
        }
    }

    /// Renews a lease; the response is sent to `reply`.
    pub(super) async fn renew(self: &Arc<Self>, caller: &Caller, lease: i64, reply: Reply) {
        let mut renewal = (lease, reply);
        loop {
            let stream = self.stream(caller);
            match stream.send(renewal).await {
                Ok(()) => return,
                // The session has just ended because it was idle.
                Err(mpsc::error::SendError(back)) => renewal = back,
            }
        }
    }

    fn stream(self: &Arc<Self>, caller: &Caller) -> mpsc::Sender<Renewal> {
        let mut streams = self.streams.lock();
        if let Some(stream) = streams.get(&caller.token())
            && !stream.is_closed()
        {
            return stream.clone();
        }
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        streams.insert(caller.token(), sender.clone());
        let (renewals, caller) = (Arc::clone(self), caller.clone());
        tokio::spawn(async move {
            let token = caller.token();
            Session {
                upstream: Arc::clone(&renewals.upstream),
                caller,
                pending: HashMap::new(),
                stall_timeout: STALL_TIMEOUT,
            }
            .run(receiver)
            .await;
            renewals
                .streams
                .lock()
                .retain(|name, stream| *name != token || !stream.is_closed());
        });
        sender
    }
}

/// One stream to a member.
struct Session {
    upstream: Arc<Upstream>,
    caller: Caller,
    /// The waiting clients by lease ID.
    pending: HashMap<i64, Vec<Reply>>,
    stall_timeout: Duration,
}

impl Session {
    async fn run(mut self, mut renewals: mpsc::Receiver<Renewal>) {
        let failure = loop {
            let served = match self.upstream.connection().await {
                Ok(connection) => self.serve(&mut renewals, &connection).await,
                Err(why) => Err(why),
            };
            match served {
                Ok(()) => break Status::unavailable("keep-alive stream closed as idle"),
                Err(why) if is_transient(&why) => sleep(RETRY_INTERVAL).await,
                Err(why) => break why,
            }
            self.pending.retain(|_, replies| {
                replies.retain(|reply| !reply.client.is_closed());
                !replies.is_empty()
            });
        };
        renewals.close();
        while let Some((_, reply)) = renewals.recv().await {
            reply.permit.send(Err(failure.clone()));
        }
        for reply in self.pending.into_values().flatten() {
            reply.permit.send(Err(failure.clone()));
        }
    }

    /// Forwards keep-alives and their responses until the stream fails or is idle.
    async fn serve(
        &mut self,
        renewals: &mut mpsc::Receiver<Renewal>,
        connection: &MemberConnection,
    ) -> Result<(), Status> {
        let path = "/etcdserverpb.Lease/LeaseKeepAlive";
        let (requests, receiver) = mpsc::channel(IN_FLIGHT_MAX);
        // Requests flow while the stream opens: etcd sends no headers before its first response.
        let receiver = ReceiverStream::new(receiver);
        let opened = self
            .upstream
            .stream(connection, &self.caller, path, receiver);
        let mut responses = pin!(opened.try_flatten_stream());
        let mut unsent: VecDeque<i64> = self.pending.keys().copied().collect();
        let mut last_progress = Instant::now();
        loop {
            while self.pending.len() < unsent.len() + IN_FLIGHT_MAX
                && let Some(id) = unsent.pop_front()
            {
                // The channel has capacity, so this fails only if the stream has ended, which `responses` shows.
                let _ = requests.try_send(pb::LeaseKeepAliveRequest { id });
            }
            let is_idle = self.pending.is_empty();
            let timeout = if is_idle {
                IDLE_TIMEOUT
            } else {
                self.stall_timeout
            };
            tokio::select! {
                biased;
                response = responses.next() => {
                    let closed = || Err(Status::unavailable("keep-alive stream closed by member"));
                    let response: Outcome = response.unwrap_or_else(closed);
                    let response = response.map_err(|why| normalize(connection, why))?;
                    (last_progress, self.stall_timeout) = (Instant::now(), STALL_TIMEOUT);
                    for reply in self.pending.remove(&response.id).unwrap_or_default() {
                        reply.permit.send(Ok(response));
                    }
                }
                () = sleep_until(last_progress + timeout) => {
                    if is_idle {
                        return Ok(());
                    }
                    self.stall_timeout = (timeout * 2).min(STALL_TIMEOUT_MAX);
                    // A hung member stays out of the rotation, because it does not accept a new connection.
                    connection.lost();
                    return Err(Status::unavailable("member does not answer keep-alives"));
                }
                renewal = renewals.recv() => {
                    let Some((lease, reply)) = renewal else { return Ok(()) };
                    if is_idle {
                        last_progress = Instant::now();
                    }
                    let waiting = self.pending.entry(lease).or_default();
                    if waiting.is_empty() {
                        unsent.push_back(lease);
                    }
                    waiting.push(reply);
                }
            }
        }
    }
}

/// Whether the error is transient.
fn is_transient(why: &Status) -> bool {
    matches!(
        why.code(),
        Code::Unavailable | Code::Internal | Code::Cancelled
    )
}
