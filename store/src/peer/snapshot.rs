//! Transport of Raft snapshots: carries frames between the sending and receiving threads of two members.
//!
//! ```text
//!  Local::send_snapshot        here                              there        Local::receive_snapshot
//!  outgoing ─▶ channel ─▶ request  ══ connection of its own ══▶ request ─▶ channel ─▶ incoming
//!  incoming ◀─ channel ◀─ response ◀═══════════════════════════ response ◀─ channel ◀─ outgoing
//! ```
//!
//! The channels hold few frames and the flow-control window bounds the bytes in flight, so a slow receiver exerts
//! backpressure on the sender. The frames are opaque here. The receiver reports its result in the stream's final
//! status.

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use prometheus::IntGauge;
use proto::peer::SnapshotFrame;
use tokio::sync::mpsc;
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::connect::connect;
use super::dial::DialError;
use super::kind::Kind;
use super::link::Link;
use super::peers::Shared;
use super::{Frames, Local};
use crate::inline_executor::InlineExecutor;
use crate::metrics::{Metrics, SnapshotMetrics};

/// The channel capacity on each side, in frames of a checkpoint chunk's size.
const FRAMES_MAX: usize = 2;

/// Why a snapshot was not sent.
#[derive(Debug, thiserror::Error)]
enum SendError {
    #[error(transparent)]
    Dial(#[from] DialError),
    #[error(transparent)]
    Local(#[from] crate::snapshot_transfer::Error),
    #[error(transparent)]
    Thread(#[from] tokio::task::JoinError),
    /// The receiver reported an error.
    #[error("{0}")]
    Remote(String),
}

/// Guard that counts a transfer as in flight.
struct Inflight(IntGauge);

impl Inflight {
    fn new(peer_metrics: &SnapshotMetrics) -> Self {
        peer_metrics.inflight.inc();
        Self(peer_metrics.inflight.clone())
    }
}

impl Drop for Inflight {
    fn drop(&mut self) {
        self.0.dec();
    }
}

/// Sends this member's snapshot and reports the result to Raft.
pub(super) async fn send(
    shared: Arc<Shared>,
    link: Arc<Link>,
    local: Arc<dyn Local>,
    message: Bytes,
) {
    let to = link.id;
    let own = format!("{:x}", shared.settings.member_id);
    let id = format!("{to:x}");
    let peer_metrics = shared.metrics.peer.snapshots_to(to);
    let inflight = Inflight::new(&peer_metrics);
    let began = Instant::now();
    tracing::info!(
        "local-member-id" = own,
        "remote-peer-id" = id,
        "sending database snapshot"
    );
    let sent = transfer(&shared, &link, local.clone(), message).await;
    let took = began.elapsed();
    drop(inflight);
    match &sent {
        Ok(()) => {
            peer_metrics.success.inc();
            peer_metrics.seconds.observe(took.as_secs_f64());
            tracing::info!(
                "local-member-id" = own,
                "remote-peer-id" = id,
                ?took,
                "sent database snapshot"
            );
        }
        Err(error) => {
            peer_metrics.failures.inc();
            link.peer_metrics.sent_failures.inc();
            tracing::warn!(
                "local-member-id" = own,
                "remote-peer-id" = id,
                ?took,
                %error,
                "failed to send database snapshot"
            );
        }
    }
    local.snapshot_sent(to, sent.is_ok());
}

async fn transfer(
    shared: &Arc<Shared>,
    link: &Arc<Link>,
    local: Arc<dyn Local>,
    message: Bytes,
) -> Result<(), SendError> {
    let urls = link.urls.borrow().clone();
    let mut connection = Err(DialError::NoUrl);
    for url in urls.iter() {
        connection = connect(shared, link, url, Kind::Append, InlineExecutor::default).await;
        if connection.is_ok() {
            break;
        }
    }
    let mut connection = connection?;
    let (outgoing, leaving) = mpsc::channel(FRAMES_MAX);
    let (arriving, incoming) = mpsc::channel(FRAMES_MAX);
    let sent_bytes = link.peer_metrics.sent_bytes.clone();
    let frames = ReceiverStream::new(leaving).map(move |frame: Bytes| {
        sent_bytes.inc_by(frame.len() as u64);
        SnapshotFrame { frame }
    });
    let responses = connection.client.snapshot(frames).await;
    let mut responses = responses.map_err(remote)?.into_inner();
    let to = link.id;
    let sending = tokio::task::spawn_blocking(move || {
        local.send_snapshot(to, message, Frames { outgoing, incoming })
    });
    let ended = forward(&mut responses, arriving).await;
    let sent = sending.await?;
    // The receiver's error is more specific than a closed channel.
    ended.map_err(remote)?;
    sent.map_err(SendError::Local)
}

fn remote(status: Status) -> SendError {
    SendError::Remote(status.message().to_owned())
}

/// Forwards frames to the thread, until either side closes.
async fn forward(
    frames: &mut Streaming<SnapshotFrame>,
    thread: mpsc::Sender<Bytes>,
) -> Result<(), Status> {
    while let Some(frame) = frames.message().await? {
        if thread.send(frame.frame).await.is_err() {
            break;
        }
    }
    drop(thread);
    // Discards the remaining frames, to get the final status.
    while frames.message().await?.is_some() {}
    Ok(())
}

/// Receives a peer's snapshot, and returns the stream of response frames.
pub(super) fn receive(
    from: u64,
    local: Arc<dyn Local>,
    mut frames: Streaming<SnapshotFrame>,
    metrics: Arc<Metrics>,
) -> ReceiverStream<Result<SnapshotFrame, Status>> {
    let (responses, responding) = mpsc::channel(FRAMES_MAX);
    let (outgoing, mut leaving) = mpsc::channel::<Bytes>(FRAMES_MAX);
    let (arriving, incoming) = mpsc::channel(FRAMES_MAX);
    let peer_metrics = metrics.peer.snapshots_from(from);
    let received_bytes = metrics.peer.received_bytes(from);
    let id = format!("{from:x}");
    let inflight = Inflight::new(&peer_metrics);
    let began = Instant::now();
    tracing::info!(
        "remote-snapshot-sender-id" = id,
        "receiving database snapshot"
    );
    let receiving = tokio::task::spawn_blocking(move || {
        local.receive_snapshot(from, Frames { outgoing, incoming })
    });
    tokio::spawn(async move {
        let reading = async {
            while let Ok(Some(frame)) = frames.message().await {
                received_bytes.inc_by(frame.frame.len() as u64);
                if arriving.send(frame.frame).await.is_err() {
                    break;
                }
            }
            // Signals the end of input to the thread.
            drop(arriving);
        };
        let writing = async {
            while let Some(frame) = leaving.recv().await {
                // The inbound stream reports a disconnected sender.
                let _ = responses.send(Ok(SnapshotFrame { frame })).await;
            }
        };
        // The thread ends the response by dropping its sender, even if frames still arrive.
        tokio::pin!(reading, writing);
        tokio::select! {
            () = &mut writing => {}
            () = &mut reading => writing.await,
        }
        let received = match receiving.await {
            Ok(received) => received.map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        let took = began.elapsed();
        drop(inflight);
        match received {
            Ok(()) => {
                peer_metrics.success.inc();
                peer_metrics.seconds.observe(took.as_secs_f64());
                tracing::info!(
                    "remote-snapshot-sender-id" = id,
                    ?took,
                    "received and saved database snapshot"
                );
            }
            Err(error) => {
                peer_metrics.failures.inc();
                tracing::warn!(
                    "remote-snapshot-sender-id" = id,
                    ?took,
                    error,
                    "failed to save incoming database snapshot"
                );
                let _ = responses.send(Err(Status::aborted(error))).await;
            }
        }
    });
    ReceiverStream::new(responding)
}
