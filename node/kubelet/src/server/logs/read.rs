//! The container log reader: reads to the end of the file and, with `follow`, continues while the container runs.

use std::io::{self, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use jiff::Timestamp;
use proto::cri::OutputPosition;
use reconcile::Backoff;
use tokio::fs::File;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncSeekExt as _, BufReader};
use tokio::sync::mpsc::Sender;

use super::filter::LineFilter;
use super::line::Line;
use super::options::Options;
use super::watch::{Events, Watch};
use super::{rotated, tail};

/// The size at which buffered output is sent.
const CHUNK_SIZE: usize = 32 * 1024;
/// The maximum line length, in bytes. Runtimes split lines at 16 KiB.
const LINE_MAX: u64 = 1024 * 1024;
/// A runtime closes a log before it reports the container's exit. Its status is polled with exponential backoff from
/// this delay, until it reports the exit or writes again.
const POLL_BACKOFF: Duration = Duration::from_millis(20);
const POLL_BACKOFF_MAX: Duration = Duration::from_secs(5);

/// Why a log cannot be streamed, with Kubernetes' messages.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("failed to try resolving symlinks in path {0:?}: {1}")]
    Resolve(String, #[source] io::Error),
    #[error("failed to open log file {0:?}: {1}")]
    Open(String, #[source] io::Error),
    #[error("failed to read log file {0:?}: {1}")]
    Read(String, #[source] io::Error),
}

/// Streams a log, and returns how far it has read. Errors are appended to the body, since the response has already started.
pub(super) async fn send_output<F: Future<Output = bool> + Send>(
    path: PathBuf,
    options: Options,
    now: Timestamp,
    to: Sender<Bytes>,
    is_running: impl Fn() -> F + Send + Sync,
) -> OutputPosition {
    let mut log_stream = LogStream {
        filter: LineFilter::new(&options, now),
        lines: options.tail.filter(|_| !options.follow).unwrap_or(u64::MAX),
        read: OutputPosition::default(),
        to: to.clone(),
    };
    if let Err(error) = read(&path, &options, &mut log_stream, is_running).await {
        // The client may have disconnected.
        let _ = to.send(error.to_string().into()).await;
    }
    log_stream.read
}

/// A pod that mounts the log directory can put anything in a log's place.
async fn open(path: &Path) -> io::Result<File> {
    let path = path.to_owned();
    let file = tokio::task::spawn_blocking(move || beneath::open_regular(&path)).await??;
    Ok(file.into())
}

async fn read<F: Future<Output = bool> + Send>(
    path: &Path,
    options: &Options,
    log_stream: &mut LogStream,
    is_running: impl Fn() -> F + Send + Sync,
) -> Result<(), Error> {
    let display_path = path.display().to_string();
    let path = tokio::fs::canonicalize(path)
        .await
        .map_err(|error| Error::Resolve(display_path.clone(), error))?;
    let open_error = |error: io::Error| Error::Open(display_path.clone(), error);
    let failed = |error: io::Error| Error::Read(display_path.clone(), error);
    let mut file = open(&path).await.map_err(open_error)?;
    let start = match options.tail {
        Some(lines) => tail::start(&mut file, lines).await.map_err(failed)?,
        None => 0,
    };
    file.seek(SeekFrom::Start(start)).await.map_err(failed)?;
    let mut file = BufReader::with_capacity(CHUNK_SIZE, file);
    if !options.follow {
        return log_stream
            .send_remaining(&mut file, true)
            .await
            .map(drop)
            .map_err(failed);
    }
    let watch = Watch::new(&path).map_err(failed)?;
    let client = log_stream.to.clone();
    // Checked after the watch starts, so that an exit cannot be missed.
    let mut is_open = is_running().await;
    // The log may have been rotated before the watch started.
    let mut is_replaced = true;
    let mut is_closed = false;
    loop {
        let mut next = None;
        if is_replaced {
            next = rotated::successor(&path, file.get_ref())
                .await
                .map_err(open_error)?;
        }
        let sent = log_stream.send_remaining(&mut file, !is_open || next.is_some());
        if !sent.await.map_err(failed)? {
            return Ok(());
        }
        if let Some(next) = next {
            file = BufReader::with_capacity(CHUNK_SIZE, next);
        } else if !is_open {
            return Ok(());
        } else {
            let events = tokio::select! {
                events = next_events(&watch, is_closed, &is_running) => events.map_err(failed)?,
                () = client.closed() => return Ok(()),
            };
            is_open = events.is_some();
            is_replaced = events.is_none_or(|it| it.is_replaced);
            is_closed = events.is_some_and(|it| it.is_closed);
        }
    }
}

/// Waits for a log's next events. Returns `None` if the runtime has closed the log and the container has exited.
async fn next_events<F: Future<Output = bool>>(
    watch: &Watch,
    is_closed: bool,
    is_running: impl Fn() -> F,
) -> io::Result<Option<Events>> {
    if !is_closed {
        return watch.next().await.map(Some);
    }
    let mut backoff = Backoff::new(POLL_BACKOFF, POLL_BACKOFF_MAX);
    while is_running().await {
        tokio::select! {
            events = watch.next() => return events.map(Some),
            () = tokio::time::sleep(backoff.next_delay()) => {}
        }
    }
    Ok(None)
}

/// The state of a log that is being streamed.
struct LogStream {
    filter: LineFilter,
    /// The number of lines left to send.
    lines: u64,
    read: OutputPosition,
    to: Sender<Bytes>,
}

impl LogStream {
    /// Sends the rest of the file; an incomplete last line only if `is_last`. Returns false once no more is needed.
    async fn send_remaining(
        &mut self,
        file: &mut BufReader<File>,
        is_last: bool,
    ) -> io::Result<bool> {
        let (mut line, mut display_path) = (Vec::new(), BytesMut::new());
        loop {
            line.clear();
            let count = match self.lines {
                0 => 0,
                _ => {
                    (&mut *file)
                        .take(LINE_MAX)
                        .read_until(b'\n', &mut line)
                        .await?
                }
            };
            let is_complete = line.ends_with(b"\n") || count as u64 == LINE_MAX;
            let is_end = count == 0 || !is_complete;
            if !is_complete && !is_last && count > 0 {
                // Reread the incomplete line when the file has grown.
                file.seek(SeekFrom::Current(-(count as i64))).await?;
            } else if let Some(line) = Line::read(&line) {
                self.filter.append(&line, &mut display_path);
                self.lines -= 1;
                let read = match line.stream {
                    "stdout" => &mut self.read.stdout,
                    _ => &mut self.read.stderr,
                };
                *read += line.text.iter().filter(|byte| **byte != b'\r').count() as u64;
            }
            let is_done = self.filter.is_full() || self.lines == 0;
            if (is_end || is_done || display_path.len() >= CHUNK_SIZE)
                && !display_path.is_empty()
                && self.to.send(display_path.split().freeze()).await.is_err()
            {
                return Ok(false);
            }
            if is_end || is_done {
                return Ok(!is_done);
            }
        }
    }
}
