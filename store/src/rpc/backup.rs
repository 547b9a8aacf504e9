//! The Snapshot RPC: streams a backup without writing to the disk (docs/adr/0004).
//!
//! ```text
//! thread "backup-read"             a blocking task            runtime
//! records -> pages -> batch   ->   SHA-256, messages   ->   the client
//! ```
//!
//! The hash costs more than all other steps together, so it has a thread of its own.

mod patience;

use std::io::{self, ErrorKind, Write};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::{Duration, Instant};
use std::{task, thread};

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use proto::etcdserverpb as pb;
use ring::digest::{Context, SHA256};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use self::patience::{Patience, Pressure, TooSlow};
use super::Member;
use crate::snapshot::{self, Backup};
use crate::throttle::ThreadThrottle;

/// The bytes of a backup per message, as in etcd.
const MESSAGE_BYTES: usize = 32 << 10;
/// The bytes that pass between threads at once.
const BATCH_BYTES: usize = 8 * MESSAGE_BYTES;
/// The capacity of each of the two queues, in batches. A full one makes its producer wait.
const BATCHES_MAX: usize = 4;
/// How often a backup that waits for its client checks whether it may go on.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) type Responses = BoxStream<'static, Result<pb::SnapshotResponse, Status>>;

/// Why a backup ended early.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("client disconnected before the snapshot was complete")]
    Disconnected,
    #[error(transparent)]
    TooSlow(#[from] TooSlow),
    #[error("the member has replaced its state with the leader's; take the snapshot again")]
    Replaced,
    #[error(transparent)]
    Read(#[from] snapshot::Error),
    #[error("failed to start a thread: {0}")]
    Thread(#[from] io::Error),
}

/// Starts a backup, which ends when the stream is dropped.
pub(crate) fn stream(member: Arc<Member>) -> Responses {
    let (queue, batches) = mpsc::channel(BATCHES_MAX);
    // An error bypasses the queue, which may be full for good.
    let (report, failure) = oneshot::channel();
    tokio::task::spawn_blocking(move || match send(&member, queue) {
        Ok(()) => tracing::info!("successfully sent database snapshot to client"),
        Err(error @ Error::Disconnected) => tracing::info!("{error}"),
        Err(error) => {
            tracing::warn!(%error, "failed to send database snapshot to client");
            let status = match error {
                Error::TooSlow(_) | Error::Replaced => Status::aborted(error.to_string()),
                _ => Status::internal(error.to_string()),
            };
            // The client may have disconnected.
            let _ = report.send(status);
        }
    });
    let failure = stream::once(failure).flat_map(stream::iter).map(Err);
    let messages = ReceiverStream::new(batches).flat_map(stream::iter).map(Ok);
    messages.chain(failure).boxed()
}

/// Blocks on the disk and on the client.
fn send(member: &Member, queue: mpsc::Sender<Vec<pb::SnapshotResponse>>) -> Result<(), Error> {
    let backup = &Backup::plan(&member.state)?;
    tracing::info!(bytes = backup.size, "sending database snapshot to client");
    let mut sender = Sender {
        member,
        backup,
        queue,
        patience: Patience::default(),
    };
    let digest = thread::scope(|scope| {
        let (full, batches) = sync_channel(BATCHES_MAX);
        let out = Batches {
            batch: Vec::new(),
            full,
        };
        let reader = thread::Builder::new().name("backup-read".into());
        let reader = reader.spawn_scoped(scope, move || backup.write(out))?;
        let digest = sender.send_database(batches)?;
        reader
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        Ok::<_, Error>(digest)
    })?;
    sender.enqueue(vec![sender.message(digest, 0)])
}

struct Sender<'a> {
    member: &'a Member,
    backup: &'a Backup,
    queue: mpsc::Sender<Vec<pb::SnapshotResponse>>,
    patience: Patience,
}

impl Sender<'_> {
    /// Sends all batches, and returns their SHA-256.
    fn send_database(&mut self, batches: Receiver<Bytes>) -> Result<Bytes, Error> {
        let link = self.member.raft.link();
        let mut throttle = ThreadThrottle::new(link.applied_index());
        let mut hash = Context::new(&SHA256);
        let mut remaining = self.backup.size;
        for batch in batches {
            let mut messages = Vec::new();
            for blob in batch.chunks(MESSAGE_BYTES) {
                throttle.pause_if_due(link.applied_index());
                hash.update(blob);
                remaining = remaining.saturating_sub(blob.len() as u64);
                messages.push(self.message(batch.slice_ref(blob), remaining));
            }
            self.enqueue(messages)?;
        }
        Ok(Bytes::copy_from_slice(hash.finish().as_ref()))
    }

    fn message(&self, blob: Bytes, remaining_bytes: u64) -> pb::SnapshotResponse {
        let version = self.backup.description.storage_version.clone();
        pb::SnapshotResponse {
            header: None,
            remaining_bytes,
            blob,
            version: version.unwrap_or_default(),
        }
    }

    fn enqueue(&mut self, messages: Vec<pb::SnapshotResponse>) -> Result<(), Error> {
        loop {
            // The replaced checkpoint cannot be removed while the view has it open.
            if self.backup.view.pin().is_orphaned() {
                return Err(Error::Replaced);
            }
            let began = Instant::now();
            let permit = within(POLL_INTERVAL, self.queue.reserve());
            self.patience.waited(began.elapsed(), self.pressure())?;
            if let Some(permit) = permit {
                permit.map_err(|_| Error::Disconnected)?.send(messages);
                self.patience.progressed();
                return Ok(());
            }
        }
    }

    fn pressure(&self) -> Pressure {
        if !self.backup.view.pin().is_outdated() {
            Pressure::None
        } else if self.member.raft.link().is_full() {
            Pressure::DiskFull
        } else {
            Pressure::HoldsSpace
        }
    }
}

/// Blocks on `future` for at most `limit`. It uses no timer of the runtime, since those panic during its shutdown.
fn within<T>(limit: Duration, future: impl Future<Output = T>) -> Option<T> {
    struct Unpark(thread::Thread);
    impl task::Wake for Unpark {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }
    let waker = Arc::new(Unpark(thread::current())).into();
    let deadline = Instant::now() + limit;
    let mut future = std::pin::pin!(future);
    loop {
        match future.as_mut().poll(&mut task::Context::from_waker(&waker)) {
            task::Poll::Ready(output) => return Some(output),
            task::Poll::Pending => {
                thread::park_timeout(deadline.checked_duration_since(Instant::now())?)
            }
        }
    }
}

/// Collects the database into batches of [`BATCH_BYTES`].
struct Batches {
    batch: Vec<u8>,
    full: SyncSender<Bytes>,
}

impl Write for Batches {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.batch.len() == BATCH_BYTES {
            self.flush()?;
        }
        let room = BATCH_BYTES - self.batch.len();
        self.batch.reserve_exact(room);
        self.batch.write(&bytes[..bytes.len().min(room)])
    }

    fn flush(&mut self) -> io::Result<()> {
        let batch = std::mem::take(&mut self.batch);
        self.full
            .send(batch.into())
            .map_err(|_| ErrorKind::BrokenPipe.into())
    }
}
