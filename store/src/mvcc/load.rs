//! Loads key-value pairs for index hits, from recent records or checkpoint chunks.
//!
//! Chunk records are read in revision order regardless of the response's order, so a range over all keys opens each
//! chunk once.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use proto::mvccpb::KeyValue;

use super::chunk::Values;
use super::chunks::{Chunk, Heads};
use super::error::Error;
use super::range::Hit;
use super::recent::Record;
use super::revision::{Revision, Version};
use super::state::Store;
use super::values::{Unread, ValueReader};
use crate::backend::Backend;

/// A read of at least this fraction (a quarter) of a chunk shares its memory instead of copying values.
const SHARE_DIVISOR: usize = 4;

impl Store {
    /// Loads the record of an index version.
    pub(super) fn load(&self, key: &[u8], version: &Version) -> Result<KeyValue, Error> {
        let rev = version.rev();
        if let Some(record) = self.recents.finder().get(rev) {
            let value = ValueReader::new(self.values.as_deref()).read(&record)?;
            return Ok(recent(key, version, record, value));
        }
        let mut kv = indexed(Bytes::copy_from_slice(key), version);
        let chunk = self.chunk_of(rev);
        let values = self
            .chunks
            .heads
            .some_values(&*self.backend, chunk, rev..=rev)?;
        let (value, lease) = value_in(chunk, &values, version)?;
        kv.value = Bytes::copy_from_slice(&value);
        kv.lease = lease;
        Ok(kv)
    }

    fn chunk_of(&self, rev: Revision) -> &Chunk {
        self.chunks
            .find(rev)
            .unwrap_or_else(|| panic!("index refers to {rev:?}, which has no record"))
    }

    /// The records of all hits, in their order.
    pub(super) fn load_all(&self, hits: &[Hit<'_>]) -> Result<Vec<KeyValue>, Error> {
        let (mut kvs, unread) = self.load_most(hits)?;
        unread.read_into(&mut kvs)?;
        Ok(kvs)
    }

    /// Loads the hits, except for values that are only in the WAL, and that of a single hit in a chunk.
    pub(super) fn load_most(&self, hits: &[Hit<'_>]) -> Result<(Vec<KeyValue>, Unread), Error> {
        let mut kvs = Vec::with_capacity(hits.len());
        let mut cold: Vec<(Revision, usize)> = Vec::new();
        let mut keys = BytesMut::new();
        let mut unread = Unread::default();
        let mut recents = self.recents.finder();
        for hit in hits {
            match recents.get(hit.version.rev()) {
                Some(mut record) => {
                    let value = unread.take(&mut record, kvs.len(), self.values.as_ref());
                    kvs.push(recent(hit.key, hit.version, record, value));
                }
                None if hits.len() == 1 => {
                    kvs.push(without_record(hit));
                    unread.cold = Some(Box::new(Cold {
                        backend: self.backend.clone(),
                        heads: self.chunks.heads.clone(),
                        chunk: self.chunk_of(hit.version.rev()).clone(),
                        version: *hit.version,
                        at: 0,
                    }));
                }
                None => {
                    cold.push((hit.version.rev(), kvs.len()));
                    keys.extend_from_slice(hit.key);
                    kvs.push(indexed(Bytes::new(), hit.version));
                }
            }
        }
        // One allocation holds the keys of all records that are not in memory.
        let mut keys = keys.freeze();
        for &(_, at) in &cold {
            kvs[at].key = keys.split_to(hits[at].key.len());
        }
        for (chunk, run) in self.by_chunk(&mut cold) {
            self.load_run(chunk, run, hits, &mut kvs)?;
        }
        Ok((kvs, unread))
    }

    /// The hits without their values. Only the records that have a lease are read.
    pub(super) fn load_keys(&self, hits: &[Hit<'_>]) -> Result<Vec<KeyValue>, Error> {
        let mut kvs = Vec::from_iter(hits.iter().map(without_record));
        let mut recents = self.recents.finder();
        let mut cold = Vec::new();
        for (at, hit) in hits.iter().enumerate() {
            if hit.version.has_lease() {
                match recents.get(hit.version.rev()) {
                    Some(record) => kvs[at].lease = record.lease,
                    None => cold.push((hit.version.rev(), at)),
                }
            }
        }
        for (chunk, run) in self.by_chunk(&mut cold) {
            self.load_run(chunk, run, hits, &mut kvs)?;
            run.iter().for_each(|&(_, at)| kvs[at].value = Bytes::new());
        }
        Ok(kvs)
    }

    /// Sorts the revisions of hits, and groups them by their chunks.
    fn by_chunk<'a>(
        &self,
        cold: &'a mut [(Revision, usize)],
    ) -> impl Iterator<Item = (&Chunk, &'a [(Revision, usize)])> {
        cold.sort_unstable_by_key(|&(rev, _)| rev);
        let mut cold = &*cold;
        std::iter::from_fn(move || {
            let chunk = self.chunk_of(cold.first()?.0);
            let (run, rest) = cold.split_at(cold.partition_point(|&(rev, _)| rev <= chunk.last));
            cold = rest;
            Some((chunk, run))
        })
    }

    /// Fills in the values and leases of hits that lie in one chunk.
    fn load_run(
        &self,
        chunk: &Chunk,
        run: &[(Revision, usize)],
        hits: &[Hit<'_>],
        kvs: &mut [KeyValue],
    ) -> Result<(), Error> {
        let wanted: usize = run
            .iter()
            .map(|&(_, at)| hits[at].version.value_len())
            .sum();
        let share = wanted * SHARE_DIVISOR >= chunk.bytes;
        let revs = run[0].0..=run[run.len() - 1].0;
        let values = self.chunks.heads.some_values(&*self.backend, chunk, revs)?;
        for &(_, at) in run {
            let (value, lease) = value_in(chunk, &values, hits[at].version)?;
            kvs[at].value = match share {
                true => value,
                false => Bytes::copy_from_slice(&value),
            };
            kvs[at].lease = lease;
        }
        Ok(())
    }
}

/// The record of a single hit, which is in a chunk and is read without the store's lock.
pub(super) struct Cold {
    backend: Arc<dyn Backend>,
    heads: Arc<Heads>,
    chunk: Chunk,
    version: Version,
    /// The index of its pair.
    pub(super) at: usize,
}

impl Cold {
    pub(super) fn read_into(&self, kvs: &mut [KeyValue]) -> Result<(), Error> {
        let rev = self.version.rev();
        let values = self
            .heads
            .some_values(&*self.backend, &self.chunk, rev..=rev);
        if self.heads.is_replaced() {
            return Err(Error::Moved);
        }
        let (value, lease) = value_in(&self.chunk, &values?, &self.version)?;
        kvs[self.at].value = Bytes::copy_from_slice(&value);
        kvs[self.at].lease = lease;
        Ok(())
    }
}

/// The pair of a record in memory.
fn recent(key: &[u8], version: &Version, record: Record, value: Bytes) -> KeyValue {
    assert!(
        record.key == key && record.create == version.create(),
        "index and record disagree at {:?}",
        record.rev
    );
    let mut kv = indexed(record.key, version);
    kv.value = value;
    kv.lease = record.lease;
    kv
}

fn value_in(chunk: &Chunk, values: &Values, version: &Version) -> Result<(Bytes, i64), Error> {
    let found = values.get(version.rev(), version.value_len());
    found.map_err(|detail| chunk.damaged_values(detail))
}

/// A pair as the index alone knows it: without value and lease.
pub(super) fn without_record(hit: &Hit<'_>) -> KeyValue {
    indexed(Bytes::copy_from_slice(hit.key), hit.version)
}

/// Returns a pair with only the fields that the index has.
pub(super) fn indexed(key: Bytes, version: &Version) -> KeyValue {
    KeyValue {
        key,
        create_revision: version.create(),
        mod_revision: version.main(),
        version: version.number(),
        ..KeyValue::default()
    }
}
