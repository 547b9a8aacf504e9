//! Reads the values of recent MVCC records, from memory or from the WAL.

use std::sync::Arc;

use bytes::Bytes;
use proto::mvccpb::KeyValue;

use super::error::Error;
use super::load::Cold;
use super::recent::{LogRef, Record, Value, ValueCursor, ValueSource};

/// The page size of the page cache.
const PAGE_BYTES: usize = 4096;
/// The invariant that a requested record has a value.
const NOT_DEAD: &str = "the record was compacted";

/// Reads the values of several records; those in the WAL are fastest in revision order.
pub(super) struct ValueReader<'a> {
    source: Option<&'a dyn ValueSource>,
    /// Created on first use.
    cursor: Option<Box<dyn ValueCursor>>,
}

impl<'a> ValueReader<'a> {
    /// Without a source no value may have moved to the WAL.
    pub(super) fn new(source: Option<&'a dyn ValueSource>) -> Self {
        Self {
            source,
            cursor: None,
        }
    }

    /// The value of a record that is not dead.
    pub(super) fn read(&mut self, record: &Record) -> Result<Bytes, Error> {
        match &record.value {
            Value::Inline(value, _) => Ok(value.clone()),
            Value::Log(location) => self.read_at(*location, record.rev.main),
            Value::Dead => panic!("{NOT_DEAD}: {:?}", record.rev),
        }
    }

    fn read_at(&mut self, location: LogRef, revision: i64) -> Result<Bytes, Error> {
        let source = self.source;
        let cursor = self.cursor.get_or_insert_with(|| {
            let source = source.expect("values move to the log only if it can be read");
            source.cursor()
        });
        let value = cursor.read(location);
        value.map_err(|source| Error::Log { revision, source })
    }
}

/// Values that a read left out because they are not in memory: the store's lock must not be held while waiting for
/// the disk.
#[derive(Default)]
pub(crate) struct Unread {
    source: Option<Arc<dyn ValueSource>>,
    /// Each value's WAL location, the index of its pair, and its revision.
    values: Vec<(LogRef, usize, i64)>,
    pub(super) cold: Option<Box<Cold>>,
}

impl Unread {
    /// Returns the value of a live record for the pair at `at`, or defers the read if it is only in the WAL.
    pub(super) fn take(
        &mut self,
        record: &mut Record,
        at: usize,
        source: Option<&Arc<dyn ValueSource>>,
    ) -> Bytes {
        match &mut record.value {
            Value::Inline(value, _) => std::mem::take(value),
            Value::Log(location) => {
                self.source = self.source.take().or_else(|| source.cloned());
                self.values.push((*location, at, record.rev.main));
                Bytes::new()
            }
            Value::Dead => panic!("{NOT_DEAD}: {:?}", record.rev),
        }
    }

    /// The number of 4 KiB pages that the values span, assuming that none is shared.
    pub(crate) fn pages(&self) -> usize {
        let pages = |(location, ..): &(LogRef, usize, i64)| location.len as usize / PAGE_BYTES + 1;
        self.values.iter().map(pages).sum::<usize>() + usize::from(self.cold.is_some())
    }

    /// Remaps the pairs' indexes.
    pub(super) fn moved(&mut self, location: impl Fn(usize) -> usize) {
        for (_, at, _) in &mut self.values {
            *at = location(*at);
        }
        if let Some(cold) = &mut self.cold {
            cold.at = location(cold.at);
        }
    }

    /// Reads the values that are available without blocking; the others stay deferred. One in a chunk is read in any case,
    /// since it is mostly in the page cache, and another thread would cost more than the read.
    pub(crate) fn read_ready(&mut self, kvs: &mut [KeyValue]) {
        self.cold.take_if(|cold| cold.read_into(kvs).is_ok());
        let Some(mut cursor) = self.source.as_ref().map(|source| source.cursor()) else {
            return;
        };
        self.sort();
        let values = std::mem::take(&mut self.values);
        for run in values.chunk_by(|(one, ..), (next, ..)| is_near(*one, *next)) {
            let (last, ..) = run[run.len() - 1];
            for &(location, at, revision) in run {
                match cursor.read_ready(location, last) {
                    Ok(Some(value)) => kvs[at].value = value,
                    // An error recurs when the remaining values are read.
                    Ok(None) | Err(_) => self.values.push((location, at, revision)),
                }
            }
        }
    }

    /// Sorts into WAL order.
    fn sort(&mut self) {
        let location = |(location, ..): &(LogRef, usize, i64)| (location.segment, location.offset);
        self.values.sort_unstable_by_key(location);
    }

    /// Reads the values in WAL order.
    ///
    /// # Errors
    /// A checkpoint has removed the WAL segment or the chunk, or it is corrupt. The caller must read from the store again.
    pub(crate) fn read_into(mut self, kvs: &mut [KeyValue]) -> Result<(), Error> {
        if let Some(cold) = &self.cold {
            cold.read_into(kvs)?;
        }
        self.sort();
        let mut reader = ValueReader::new(self.source.as_deref());
        for (location, at, revision) in self.values {
            kvs[at].value = reader.read_at(location, revision)?;
        }
        Ok(())
    }
}

/// Whether no whole page lies between two values, so that one read for both needs no more pages than two.
fn is_near(one: LogRef, next: LogRef) -> bool {
    one.segment == next.segment && next.offset < one.offset + u64::from(one.len) + PAGE_BYTES as u64
}
