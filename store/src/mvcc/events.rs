//! Reads MVCC history as watch events for unsynced watchers: first from checkpoint chunks, then from recent records.

use bytes::Bytes;
use proto::mvccpb::event::EventType;
use proto::mvccpb::{Event, KeyValue};

use super::chunk::{self, Header};
use super::chunks::Chunk;
use super::error::Error;
use super::range::bounds;
use super::recent::Record;
use super::revision::Revision;
use super::state::Store;
use super::values::ValueReader;

/// Records scanned per call, so that a watcher of a quiet key holds the lock only briefly.
const SCAN_RECORDS_MAX: usize = 50_000;
/// Records of one revision after which a step ends inside it.
const REVISION_RECORDS_MAX: i64 = 2_000;

/// A batch of historical events.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct History {
    /// In revision order; whole revisions only.
    pub events: Vec<Event>,
    /// The revision to resume from; above the requested end when everything was read.
    pub next_revision: i64,
}

/// A history query and the events collected so far.
struct Collector<'a> {
    from: Revision,
    to: i64,
    key: &'a [u8],
    range_end: &'a [u8],
    max_bytes: usize,
    events: Vec<Event>,
    /// The record to resume from.
    next: Revision,
    bytes: usize,
    scanned: usize,
    last_main: i64,
    full: bool,
}

impl Collector<'_> {
    fn matches(&self, key: &[u8]) -> bool {
        match bounds(self.key, self.range_end) {
            None => key == self.key,
            Some((from, end)) => key >= from && end.is_none_or(|end| key < end),
        }
    }

    /// Whether the record at `rev` may still be taken; stops between revisions, or inside a large one.
    fn admits(&mut self, rev: Revision) -> bool {
        if self.full || rev < self.from || rev.main > self.to {
            return false;
        }
        let is_enough = if rev.main == self.last_main {
            rev.sub % REVISION_RECORDS_MAX == 0
        } else {
            self.from.sub > 0 || self.bytes >= self.max_bytes || self.scanned >= SCAN_RECORDS_MAX
        };
        if self.last_main != 0 && is_enough {
            self.next = if rev.main == self.last_main {
                rev
            } else {
                Revision::first_of(rev.main)
            };
            self.full = true;
            return false;
        }
        self.last_main = rev.main;
        self.scanned += 1;
        true
    }

    fn add(&mut self, tombstone: bool, kv: KeyValue) {
        let kind = match tombstone {
            true => EventType::Delete,
            false => EventType::Put,
        };
        self.bytes += kv.key.len() + kv.value.len();
        self.events.push(Event {
            r#type: kind.into(),
            kv: Some(kv),
            prev_kv: None,
        });
    }
}

impl Store {
    /// Returns the events of keys in `[key, range_end)` (as in a range query) with main revisions `from` to `to`,
    /// inclusive. Stops between revisions after `max_bytes` of keys and values or many scanned records, but always
    /// makes progress; so `events` may be empty although `next_revision` is not above `to`. Fails with
    /// [`Error::Compacted`] if `from` is below the compact revision. `prev_kv` is never set: see [`Store::previous`].
    pub fn events_since(
        &self,
        from: i64,
        to: i64,
        key: &[u8],
        range_end: &[u8],
        max_bytes: usize,
    ) -> Result<History, Error> {
        if from < self.compacted {
            return Err(Error::Compacted);
        }
        let mut events = Vec::new();
        let mut from = Revision::first_of(from);
        loop {
            let (more, next) = self.events_step(from, to, key, range_end, max_bytes)?;
            events.extend(more);
            if next.sub == 0 {
                return Ok(History {
                    events,
                    next_revision: next.main,
                });
            }
            from = next;
        }
    }

    /// One step of [`Store::events_since`], which may end inside a large revision. Returns the events and the record to
    /// resume from. The caller must know that no compaction has removed the records.
    pub(crate) fn events_step(
        &self,
        from: Revision,
        to: i64,
        key: &[u8],
        range_end: &[u8],
        max_bytes: usize,
    ) -> Result<(Vec<Event>, Revision), Error> {
        let to = to.min(self.current);
        let mut found = Collector {
            from,
            to,
            key,
            range_end,
            max_bytes,
            events: Vec::new(),
            next: Revision::first_of(to.max(from.main - 1) + 1),
            bytes: 0,
            scanned: 0,
            last_main: 0,
            full: false,
        };
        // The first transaction in memory may start in a chunk.
        let in_memory = self
            .recents
            .first_rev()
            .map_or(i64::MAX, |first| first.main + i64::from(first.sub > 0));
        let directory = &self.chunks.directory;
        let start = directory.partition_point(|chunk| chunk.last < from);
        for chunk in &directory[start..] {
            if found.full || chunk.first.main > to || chunk.first.main >= in_memory {
                break;
            }
            self.collect_chunk(chunk, in_memory, &mut found)?;
        }
        let mut values = ValueReader::new(self.values.as_deref());
        for record in self.recents.since(from.max(Revision::first_of(in_memory))) {
            if !found.admits(record.rev) {
                break;
            }
            if !record.is_dead() && found.matches(&record.key) {
                found.add(record.tombstone, pair_of(&record, &mut values)?);
            }
        }
        Ok((found.events, found.next))
    }

    fn collect_chunk(
        &self,
        chunk: &Chunk,
        before: i64,
        found: &mut Collector<'_>,
    ) -> Result<(), Error> {
        // Dead records are below the compact revision, so none is visited here.
        let mut headers: Vec<Header> = Vec::new();
        chunk::read_headers(&chunk.headers(&*self.backend)?, |header| {
            let wanted = header.rev.main < before && found.admits(header.rev);
            if wanted && found.matches(&header.key) {
                headers.push(header.clone());
            }
        })
        .map_err(|detail| chunk.damaged(format!("headers: {detail}")))?;
        let (Some(first), Some(last)) = (headers.first(), headers.last()) else {
            return Ok(());
        };
        let values = self
            .chunks
            .heads
            .some_values(&*self.backend, chunk, first.rev..=last.rev)?;
        for header in headers {
            let (value, lease) = values
                .get(header.rev, header.value_len)
                .map_err(|detail| chunk.damaged_values(detail))?;
            let kv = KeyValue {
                key: Bytes::from(header.key),
                create_revision: header.create,
                mod_revision: header.rev.main,
                version: header.number,
                value,
                lease,
            };
            found.add(header.tombstone, kv);
        }
        Ok(())
    }
}

fn pair_of(record: &Record, values: &mut ValueReader<'_>) -> Result<KeyValue, Error> {
    Ok(KeyValue {
        key: record.key.clone(),
        create_revision: record.create,
        mod_revision: record.rev.main,
        version: record.number,
        value: values.read(record)?,
        lease: record.lease,
    })
}
