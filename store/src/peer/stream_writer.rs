//! Maintains one outgoing Raft stream to a peer, reconnecting with backoff.
//!
//! ```text
//!            ┌──────── rejected, lost, timed out: drop the queue and notify raft ────────┐
//!            ▼                                                                           │
//!  delay ── 10 ms ... 1 s ──▶ dial the next URL ──▶ open the stream ──▶ send what is queued
//!            │                      ▲   new messages are queued meanwhile
//!            └── peer active ───────┘
//! ```
//!
//! Control messages and log entries use separate connections, because streams on one connection share its flow-control
//! window and socket buffer: a heartbeat must not wait behind 512 KiB of entries. The control connection also carries
//! unary RPCs.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use futures::Stream;
use proto::peer::{DiskState, MessageBatch, Receipt};
use tokio::time::MissedTickBehavior;
use tonic::{Code, Streaming};

use super::connect::connect;
use super::dial::{Connection, DialError};
use super::handshake::Rejection;
use super::kind::Kind;
use super::link::Link;
use super::peers::Shared;
use crate::clock;
use crate::config::Url;
use crate::inline_executor::InlineExecutor;

/// Initial reconnect backoff, which doubles with each failure.
const BACKOFF_MIN: Duration = Duration::from_millis(10);
/// Maximum reconnect backoff.
const BACKOFF_MAX: Duration = Duration::from_secs(1);
/// An attempt older than this is restarted when the peer opens a stream, since after a partition a new connection is
/// faster than TCP's retransmission.
const ATTEMPT_FRESH_FOR: Duration = Duration::from_millis(50);
/// Clock drift beyond this is logged.
const CLOCK_DRIFT_MAX: Duration = Duration::from_secs(1);
/// The minimum interval between such log lines.
const DRIFT_LOG_EVERY: Duration = Duration::from_secs(30);

/// Why a stream ended.
#[derive(Debug, thiserror::Error)]
enum Disconnect {
    #[error(transparent)]
    Dial(#[from] DialError),
    #[error("{0}")]
    Rejected(Rejection),
    #[error("{0}")]
    Status(String),
    #[error("unexpected EOF")]
    Ended,
    #[error("i/o timeout")]
    TimedOut,
    #[error("peer URLs changed")]
    Moved,
    #[error("peer is reachable again, reconnecting")]
    PeerConnected,
}

/// One stream to one member.
pub(super) struct StreamWriter {
    pub(super) shared: Arc<Shared>,
    pub(super) link: Arc<Link>,
    pub(super) kind: Kind,
}

/// A stream that the peer has accepted.
struct Session {
    receipts: Streaming<Receipt>,
    _connection: Connection,
}

impl StreamWriter {
    /// Runs until it is aborted.
    pub(super) async fn run(self) {
        let mut urls = self.link.urls.subscribe();
        let mut peer_connected = self.link.peer_connected.subscribe();
        let mut backoff = BACKOFF_MIN;
        let mut attempt = 0_usize;
        // Consecutive refused connections.
        let mut refused_dials = 0;
        let mut has_been_up = false;
        loop {
            if self.kind == Kind::Bulk {
                let mut has_notices = self.link.has_notices.subscribe();
                // The link is held by this task, so its sender cannot be gone.
                let _ = has_notices.wait_for(|has_notices| *has_notices).await;
            }
            peer_connected.borrow_and_update();
            let known = urls.borrow_and_update().clone();
            let began = Instant::now();
            let mut was_up = false;
            let url = known.get(attempt % known.len().max(1)).cloned();
            let lost = {
                let moved = async {
                    // The link is held by this task, so its sender cannot be gone. A new first URL is the membership's,
                    // and takes precedence over a handshake's.
                    let is_other = |now: &Arc<[Url]>| {
                        now.first().is_some_and(|first| !known.contains(first))
                            || url.as_ref().is_none_or(|url| !now.contains(url))
                    };
                    let _ = urls.wait_for(is_other).await;
                    Disconnect::Moved
                };
                match &url {
                    None => Disconnect::Dial(DialError::NoUrl),
                    Some(url) => {
                        let retry = async {
                            let _ = peer_connected.changed().await;
                            tokio::time::sleep(ATTEMPT_FRESH_FOR.saturating_sub(began.elapsed()))
                                .await;
                        };
                        let session = async {
                            let opened = tokio::select! {
                                opened = self.open(url) => opened,
                                () = retry => return Disconnect::PeerConnected,
                            };
                            match opened {
                                Ok(session) => {
                                    was_up = true;
                                    self.monitor(session).await
                                }
                                Err(lost) => lost,
                            }
                        };
                        tokio::select! {
                            lost = session => lost,
                            lost = moved => lost,
                        }
                    }
                }
            };
            self.close(&lost, was_up);
            has_been_up |= was_up;
            refused_dials = match &lost {
                Disconnect::Dial(error) if error.is_peer_down() => refused_dials + 1,
                _ => 0,
            };
            // All of the peer's URLs have refused the connection.
            if has_been_up && self.kind == Kind::Control && refused_dials >= known.len().max(1) {
                has_been_up = false;
                self.shared.vanished(&self.link);
            }
            match lost {
                // Neither is a failure of the other side.
                Disconnect::Moved => {
                    (backoff, attempt) = (BACKOFF_MIN, 0);
                    continue;
                }
                Disconnect::PeerConnected => {
                    backoff = BACKOFF_MIN;
                    continue;
                }
                Disconnect::Rejected(_) => backoff = BACKOFF_MAX,
                _ if was_up && began.elapsed() > BACKOFF_MAX => backoff = BACKOFF_MIN,
                _ => {}
            }
            attempt = attempt.wrapping_add(1);
            // An attempt that timed out has been its own backoff.
            let spent = if was_up {
                Duration::ZERO
            } else {
                began.elapsed()
            };
            tokio::select! {
                () = self.back_off(backoff.saturating_sub(spent)) => backoff = (backoff * 2).min(BACKOFF_MAX),
                _ = peer_connected.changed() => backoff = BACKOFF_MIN,
                _ = urls.changed() => backoff = BACKOFF_MIN,
            }
        }
    }

    /// Waits before the next attempt. A peer with a stalled disk may not serve log entries, and would only collect the
    /// connections for them.
    async fn back_off(&self, delay: Duration) {
        tokio::time::sleep(delay).await;
        if self.kind == Kind::Append {
            let mut disk = self.link.disk.subscribe();
            // The link is held by this task, so its sender cannot be gone.
            let _ = disk.wait_for(|disk| *disk != DiskState::Stalled).await;
        }
    }

    /// Connects, and waits until the peer accepts the stream.
    async fn open(&self, url: &Url) -> Result<Session, Disconnect> {
        let (link, settings) = (&self.link, &self.shared.settings);
        let stream = link.queue(self.kind).open();
        let mut connection =
            connect(&self.shared, link, url, self.kind, || self.executor()).await?;
        let batches = Batches {
            link: link.clone(),
            kind: self.kind,
            stream,
        };
        let opening = connection.client.messages(batches);
        let response = tokio::time::timeout(settings.read_timeout, opening).await;
        let receipts = match response {
            Ok(Ok(response)) => response.into_inner(),
            Ok(Err(status)) => return Err(self.rejected(&status)),
            Err(_) => return Err(Disconnect::TimedOut),
        };
        let name = self.kind.name();
        tracing::info!(
            "stream-writer-type" = name,
            "local-member-id" = %format_args!("{:x}", settings.member_id),
            "remote-peer-id" = %format_args!("{:x}", link.id),
            "established TCP streaming connection with remote peer"
        );
        if self.kind == Kind::Control {
            link.set_client(Some(connection.client.clone()));
            link.status.activate();
        }
        #[cfg(test)]
        link.established.lock().insert(self.kind);
        Ok(Session {
            receipts,
            _connection: connection,
        })
    }

    /// Runs the connection as one task, with larger batches while the member is busy.
    fn executor(&self) -> InlineExecutor {
        let shared = Arc::downgrade(&self.shared);
        InlineExecutor::new(move || {
            let shared = shared.upgrade();
            shared.is_some_and(|shared| shared.is_busy())
        })
    }

    /// Monitors a stream until it is lost.
    async fn monitor(&self, mut session: Session) -> Disconnect {
        let settings = &self.shared.settings;
        let probing = self.kind == Kind::Control;
        let mut ticks = tokio::time::interval(settings.read_timeout / 5);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut number = 0;
        let mut probe_sent: Option<Instant> = None;
        let mut last_drift: Option<Instant> = None;
        loop {
            tokio::select! {
                receipt = session.receipts.message() => match receipt {
                    Ok(Some(receipt)) if receipt.probe == number => {
                        if let Some(probe_sent) = probe_sent.take() {
                            self.record_round_trip(&receipt, probe_sent.elapsed(), &mut last_drift);
                        }
                    }
                    Ok(Some(_)) => {}
                    Ok(None) => return Disconnect::Ended,
                    Err(status) => return self.rejected(&status),
                },
                _ = ticks.tick(), if probing && probe_sent.is_none() => {
                    number += 1;
                    probe_sent = Some(Instant::now());
                    self.link.queue(self.kind).probe(number);
                }
            }
        }
    }

    /// Records a round trip, and checks the peer's clock drift.
    fn record_round_trip(
        &self,
        receipt: &Receipt,
        took: Duration,
        last_drift: &mut Option<Instant>,
    ) {
        self.link
            .peer_metrics
            .round_trip
            .observe(took.as_secs_f64());
        self.link.peer_metrics.latency.lock().observe(took);
        let theirs = Duration::from_nanos(receipt.unix_nanoseconds.try_into().unwrap_or(0));
        let drift = clock::unix().saturating_sub(took).abs_diff(theirs);
        let is_new = last_drift.is_none_or(|at| at.elapsed() > DRIFT_LOG_EVERY);
        if drift > CLOCK_DRIFT_MAX && is_new {
            *last_drift = Some(Instant::now());
            tracing::warn!(
                "round-tripper-name" = "ROUND_TRIPPER_RAFT_MESSAGE",
                "remote-peer-id" = %format_args!("{:x}", self.link.id),
                "clock-drift" = ?drift,
                rtt = ?took,
                "prober found high clock drift"
            );
        }
    }

    /// Classifies the peer's error.
    fn rejected(&self, status: &tonic::Status) -> Disconnect {
        let Some((rejection, cluster_id)) = Rejection::of(status) else {
            return match status.code() {
                Code::Unknown | Code::Cancelled | Code::Unavailable
                    if status.message().is_empty() =>
                {
                    Disconnect::Ended
                }
                _ => Disconnect::Status(status.message().to_owned()),
            };
        };
        if self.link.status.is_new_rejection(rejection, &cluster_id) {
            self.log_rejection(rejection, &cluster_id);
            if rejection == Rejection::Removed
                && let Some(local) = self.shared.local()
            {
                local.removed_by(self.link.id);
            }
        }
        Disconnect::Rejected(rejection)
    }

    fn log_rejection(&self, rejection: Rejection, cluster_id: &str) {
        let settings = &self.shared.settings;
        let own = format!("{:x}", settings.member_id);
        let id = format!("{:x}", self.link.id);
        let own_cluster = format!("{:x}", settings.cluster_id);
        let error = rejection.to_string();
        match rejection {
            Rejection::ClusterIdMismatch => tracing::warn!(
                "remote-peer-id" = id,
                "remote-peer-cluster-id" = cluster_id,
                "local-member-id" = own,
                "local-member-cluster-id" = own_cluster,
                error,
                "request sent was ignored by remote peer due to cluster ID mismatch"
            ),
            Rejection::IncompatibleVersion => tracing::warn!(
                "local-member-id" = own,
                "remote-peer-id" = id,
                error,
                "request sent was ignored by remote peer due to server version incompatibility"
            ),
            _ => tracing::warn!(
                "local-member-id" = own,
                "remote-peer-id" = id,
                error,
                "request sent was ignored by remote peer"
            ),
        }
    }

    /// Drops the queued messages and reports the peer to Raft as unreachable.
    fn close(&self, lost: &Disconnect, was_up: bool) {
        let link = &self.link;
        #[cfg(test)]
        link.established.lock().remove(&self.kind);
        let dropped = link.queue(self.kind).close();
        if was_up {
            tracing::warn!(
                "stream-writer-type" = self.kind.name(),
                "local-member-id" = %format_args!("{:x}", self.shared.settings.member_id),
                "remote-peer-id" = %format_args!("{:x}", link.id),
                error = %lost,
                "lost TCP streaming connection with remote peer"
            );
        }
        if self.kind == Kind::Control {
            link.set_client(None);
            link.set_disk(DiskState::Ok);
            link.has_notices.send_replace(false);
            // Neither a change of URLs nor a restarted attempt is a failure.
            if !matches!(lost, Disconnect::Moved | Disconnect::PeerConnected) {
                link.status.deactivate(&self.described(lost));
            }
        }
        self.shared.dropped(link, dropped);
    }

    /// The failure in the form of etcd's log.
    fn described(&self, lost: &Disconnect) -> String {
        let action = match lost {
            Disconnect::Dial(_) | Disconnect::Rejected(_) => "dial",
            _ => "write",
        };
        let (id, name) = (self.link.id, self.kind.name());
        format!("failed to {action} {id:x} on {name} ({lost})")
    }
}

/// The send queue as a request stream.
struct Batches {
    link: Arc<Link>,
    kind: Kind,
    stream: u64,
}

impl Stream for Batches {
    type Item = MessageBatch;

    fn poll_next(
        self: std::pin::Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<MessageBatch>> {
        let queue = self.link.queue(self.kind);
        queue.poll_take(self.stream, context).map(|batch| {
            let batch = batch?;
            self.link.peer_metrics.sent_bytes.inc_by(batch.bytes as u64);
            Some(MessageBatch {
                messages: batch.messages,
                probe: batch.probe,
            })
        })
    }
}
