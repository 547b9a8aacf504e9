//! Reads the values of recent MVCC records, from memory or from the WAL.

use std::sync::Arc;

use bytes::Bytes;
use proto::mvccpb::KeyValue;

use super::error::Error;
use super::recent::{LogRef, Record, Value, ValueCursor, ValueSource};

/// What the page cache has or lacks as a whole, in bytes.
const PAGE_BYTES: usize = 4096;
/// Why a record that is looked for has a value.
const NOT_DEAD: &str = "the record was compacted";

/// Gets the values of several records; of those that only the log has it does best in revision order.
pub(super) struct ValueReader<'a> {
    source: Option<&'a dyn ValueSource>,
    /// Begun by the first record that needs it.
    cursor: Option<Box<dyn ValueCursor>>,
}

impl<'a> ValueReader<'a> {
    /// Without a source no value may have moved to the log.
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
            Value::Log(place) => self.read_at(*place, record.rev.main),
            Value::Dead => panic!("{NOT_DEAD}: {:?}", record.rev),
        }
    }

    fn read_at(&mut self, place: LogRef, revision: i64) -> Result<Bytes, Error> {
        let source = self.source;
        let cursor = self.cursor.get_or_insert_with(|| {
            let source = source.expect("values move to the log only if it can be read");
            source.cursor()
        });
        let value = cursor.read(place);
        value.map_err(|source| Error::Log { revision, source })
    }
}

/// Values that a read left out because they are only in the WAL: the store's lock must not be held while waiting for
/// the disk.
#[derive(Default)]
pub struct Unread {
    source: Option<Arc<dyn ValueSource>>,
    /// Where each lies, the place of its pair, and its revision.
    values: Vec<(LogRef, usize, i64)>,
}

impl Unread {
    /// Takes the value of a record that is not dead and belongs to the pair at `at`; nothing yet if only the log has it.
    pub(super) fn take(
        &mut self,
        record: &mut Record,
        at: usize,
        source: Option<&Arc<dyn ValueSource>>,
    ) -> Bytes {
        match &mut record.value {
            Value::Inline(value, _) => std::mem::take(value),
            Value::Log(place) => {
                self.source = self.source.take().or_else(|| source.cloned());
                self.values.push((*place, at, record.rev.main));
                Bytes::new()
            }
            Value::Dead => panic!("{NOT_DEAD}: {:?}", record.rev),
        }
    }

    /// On how many pages of 4 KiB they lie, if none shares one with another.
    pub fn pages(&self) -> usize {
        let pages = |(place, ..): &(LogRef, usize, i64)| place.len as usize / PAGE_BYTES + 1;
        self.values.iter().map(pages).sum()
    }

    /// The pairs have moved.
    pub(super) fn moved(&mut self, place: impl Fn(usize) -> usize) {
        for (_, at, _) in &mut self.values {
            *at = place(*at);
        }
    }

    /// Reads those for which no disk has to be waited for; the others are left.
    pub fn read_ready(&mut self, kvs: &mut [KeyValue]) {
        let Some(mut cursor) = self.source.as_ref().map(|source| source.cursor()) else {
            return;
        };
        self.sort();
        let values = std::mem::take(&mut self.values);
        for run in values.chunk_by(|(one, ..), (next, ..)| is_near(*one, *next)) {
            let (last, ..) = run[run.len() - 1];
            for &(place, at, revision) in run {
                match cursor.read_ready(place, last) {
                    Ok(Some(value)) => kvs[at].value = value,
                    // Whoever reads the rest meets the error again.
                    Ok(None) | Err(_) => self.values.push((place, at, revision)),
                }
            }
        }
    }

    /// Into the order in which the log has them.
    fn sort(&mut self) {
        let place = |(place, ..): &(LogRef, usize, i64)| (place.segment, place.offset);
        self.values.sort_unstable_by_key(place);
    }

    /// Reads them, in the order in which the log has them.
    ///
    /// # Errors
    /// The log has let go of them since, as the store's checkpoint has them; or it is damaged. To be read again from the
    /// store.
    pub fn read_into(mut self, kvs: &mut [KeyValue]) -> Result<(), Error> {
        self.sort();
        let mut reader = ValueReader::new(self.source.as_deref());
        for (place, at, revision) in self.values {
            kvs[at].value = reader.read_at(place, revision)?;
        }
        Ok(())
    }
}

/// Whether no whole page lies between two values, so that one read for both needs no more pages than two.
fn is_near(one: LogRef, next: LogRef) -> bool {
    one.segment == next.segment && next.offset < one.offset + u64::from(one.len) + PAGE_BYTES as u64
}
