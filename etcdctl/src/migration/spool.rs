//! Keeps the source's revisions on disk until the target has them.
//!
//! The watch stays in step with the source however late the target is. So the source may compact, and never serves a
//! backlog, for which etcd would stall its writers.
//!
//! ```text
//! spool/<first revision>    length-delimited `WatchResponse`s, one for each revision
//! ```
//!
//! Nothing is synced: what a crash tears off is watched again, and the hashes find any other damage.

#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};

use bytes::{Buf as _, Bytes, BytesMut};
use prost::Message as _;
use proto::etcdserverpb as pb;
use proto::mvccpb::Event;
use proto::mvccpb::event::EventType;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::changes::{Change, Revision};
use super::cluster::ZERO;
use super::error::{Error, Result};
use crate::client::Client;
use crate::client::watch::{Event as Watched, Watch, reason};

/// A segment is deleted when the replay has passed it.
const SEGMENT_BYTES: u64 = 16 << 20;
const READ_BYTES: u64 = 256 << 10;

/// The revisions of the source, from a running watch.
pub(super) struct Spool {
    directory: PathBuf,
    client: Client,
    /// The last revision on disk.
    last: watch::Receiver<i64>,
    watcher: JoinHandle<Error>,
    reader: Option<Reader>,
}

impl Spool {
    /// Continues the spool in a directory. An empty one begins after the revision `start`.
    pub(super) fn open(directory: PathBuf, client: &Client, start: i64) -> Result<Self> {
        let writer = Writer::open(&directory, start).map_err(Error::file(&directory))?;
        let (sender, last) = watch::channel(writer.last);
        Ok(Self {
            directory,
            client: client.clone(),
            last,
            watcher: tokio::spawn(fill(client.independent(), writer, sender)),
            reader: None,
        })
    }

    pub(super) fn last(&self) -> i64 {
        *self.last.borrow()
    }

    /// Ends the watch.
    pub(super) fn stop(&self) {
        self.watcher.abort();
    }

    /// Fails if the watch has ended. After that the spool is of no use.
    pub(super) async fn check(&mut self) -> Result<()> {
        if !self.watcher.is_finished() {
            return Ok(());
        }
        Err(self.failure().await)
    }

    async fn failure(&mut self) -> Error {
        (&mut self.watcher).await.unwrap_or(Error::Interrupted)
    }

    /// Makes the next revision the one after `applied`. A spool that does not have it starts anew from there.
    pub(super) async fn seek(&mut self, applied: i64) -> Result<()> {
        let directory = self.directory.clone();
        let segments = segments(&directory).map_err(Error::file(&directory))?;
        let mut first = segments.into_iter().rfind(|first| *first <= applied + 1);
        if first.is_none() || applied > self.last() {
            self.stop();
            self.failure().await;
            fs::remove_dir_all(&directory).map_err(Error::file(&directory))?;
            *self = Self::open(directory.clone(), &self.client, applied)?;
            first = None;
        }
        let reader = Reader::open(&directory, first.unwrap_or(applied + 1));
        let reader = self.reader.insert(reader.map_err(Error::file(&directory))?);
        while reader.last < applied {
            reader.advance().map_err(Error::file(&directory))?;
        }
        Ok(())
    }

    /// The next revision, if it has arrived.
    pub(super) fn try_next(&mut self) -> Result<Option<Revision>> {
        let last = self.last();
        let reader = self.reader.as_mut().filter(|it| it.last < last);
        let next = reader.map(Reader::advance).transpose();
        next.map_err(Error::file(&self.directory))
    }

    /// Waits for the next revision. It may be cancelled.
    pub(super) async fn next(&mut self) -> Result<Revision> {
        loop {
            if let Some(revision) = self.try_next()? {
                return Ok(revision);
            }
            if self.last.changed().await.is_err() {
                return Err(self.failure().await);
            }
        }
    }

    /// Deletes the segments that have no revision after `applied`.
    pub(super) fn release(&self, applied: i64) -> Result<()> {
        let segments = segments(&self.directory).map_err(Error::file(&self.directory))?;
        for pair in segments.windows(2).filter(|pair| pair[1] <= applied) {
            let path = segment(&self.directory, pair[0]);
            fs::remove_file(&path).map_err(Error::file(&path))?;
        }
        Ok(())
    }
}

impl Drop for Spool {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Watches all keys, without a gap.
async fn fill(client: Client, mut writer: Writer, last: watch::Sender<i64>) -> Error {
    let create = pb::WatchCreateRequest {
        key: ZERO,
        range_end: ZERO,
        start_revision: writer.last + 1,
        ..Default::default()
    };
    let mut watch = Watch::new(client, create);
    loop {
        let events = match watch.next().await {
            Watched::Closed(why) => return Error::Watch(why.to_string()),
            Watched::Response(response) if response.compact_revision != 0 => {
                return Error::Overtaken(writer.last + 1);
            }
            Watched::Response(response) if response.canceled => {
                return Error::Watch(reason(&response));
            }
            Watched::Response(response) => response.events,
        };
        for events in events.chunk_by(|a, b| number(a) == number(b)) {
            // An older etcd silently omits the deletions of the compact revision.
            if number(&events[0]) != writer.last + 1 {
                return Error::Overtaken(writer.last + 1);
            }
            if let Err(why) = writer.append(events) {
                return Error::Spool(writer.directory, why);
            }
        }
        last.send_replace(writer.last);
    }
}

fn number(event: &Event) -> i64 {
    event.kv.as_ref().map_or(0, |pair| pair.mod_revision)
}

fn segment(directory: &Path, first: i64) -> PathBuf {
    directory.join(first.to_string())
}

/// The first revision of each segment, in order.
fn segments(directory: &Path) -> io::Result<Vec<i64>> {
    let mut all = Vec::new();
    for entry in fs::read_dir(directory)? {
        all.extend(entry?.file_name().to_string_lossy().parse::<i64>());
    }
    all.sort_unstable();
    Ok(all)
}

struct Writer {
    directory: PathBuf,
    file: File,
    length: u64,
    last: i64,
}

impl Writer {
    /// Continues after the last whole revision, or after `start` if there is no segment.
    fn open(directory: &Path, start: i64) -> io::Result<Self> {
        osutil::fs::create_private_dir(directory)?;
        let first = segments(directory)?.pop().unwrap_or(start + 1);
        let file = open_for_append(&segment(directory, first))?;
        let mut reader = Reader::open(directory, first)?;
        while reader.read()?.is_some() {}
        let length = reader.file.stream_position()? - reader.buffer.len() as u64;
        file.set_len(length)?;
        Ok(Self {
            directory: directory.to_owned(),
            file,
            length,
            last: reader.last,
        })
    }

    fn append(&mut self, events: &[Event]) -> io::Result<()> {
        if self.length == 0 || self.length >= SEGMENT_BYTES {
            // The source may share the disk.
            osutil::fs::check_room(&self.directory, SEGMENT_BYTES)?;
            self.file = open_for_append(&segment(&self.directory, self.last + 1))?;
            self.length = 0;
        }
        let record = pb::WatchResponse {
            events: events.to_vec(),
            ..Default::default()
        };
        let record = record.encode_length_delimited_to_vec();
        self.file.write_all(&record)?;
        self.length += record.len() as u64;
        self.last += 1;
        Ok(())
    }
}

fn open_for_append(path: &Path) -> io::Result<File> {
    File::options().append(true).create(true).open(path)
}

struct Reader {
    directory: PathBuf,
    file: File,
    /// What has been read of the file, but not yet returned.
    buffer: BytesMut,
    last: i64,
}

impl Reader {
    fn open(directory: &Path, first: i64) -> io::Result<Self> {
        Ok(Self {
            directory: directory.to_owned(),
            file: File::open(segment(directory, first))?,
            buffer: BytesMut::new(),
            last: first - 1,
        })
    }

    /// The next revision, which must have been written.
    fn advance(&mut self) -> io::Result<Revision> {
        let damaged = || io::Error::other("a revision is missing; delete this directory");
        if let Some(revision) = self.read()? {
            return Ok(revision);
        }
        *self = Self::open(&self.directory, self.last + 1).map_err(|_| damaged())?;
        self.read()?.ok_or_else(damaged)
    }

    /// The next revision of this segment. None at its end, and where it is torn.
    fn read(&mut self) -> io::Result<Option<Revision>> {
        loop {
            let mut rest = &self.buffer[..];
            let length = prost::decode_length_delimiter(&mut rest).ok();
            if let Some(record) = length.and_then(|length| rest.get(..length)) {
                let consumed = self.buffer.len() - rest.len() + record.len();
                let record = pb::WatchResponse::decode(Bytes::copy_from_slice(record));
                let events = record.unwrap_or_default().events;
                if events.first().map(number) != Some(self.last + 1) {
                    return Ok(None);
                }
                self.buffer.advance(consumed);
                self.last += 1;
                return Ok(Some(revision(self.last, events)));
            }
            let mut more = Vec::new();
            if (&self.file).take(READ_BYTES).read_to_end(&mut more)? == 0 {
                return Ok(None);
            }
            self.buffer.extend_from_slice(&more);
        }
    }
}

fn revision(number: i64, events: Vec<Event>) -> Revision {
    let change = |event: Event| Change {
        is_put: event.r#type() == EventType::Put,
        pair: event.kv.unwrap_or_default(),
    };
    let changes = events.into_iter().map(change).collect();
    Revision { number, changes }
}
