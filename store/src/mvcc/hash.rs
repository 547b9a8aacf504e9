//! HashKV: the hash with which members compare their data, bit for bit equal to etcd's (server/storage/mvcc/hash.go).
//!
//! It is CRC-32C over the three bytes `key`, then over each record in revision order as etcd's
//! bolt file would hold it:
//!
//! ```text
//! | main, 8 bytes BE | '_' | sub, 8 bytes BE | 't' if a deletion | KeyValue, protobuf |
//! ```
//!
//! [`self::plan`] selects the records to hash.

mod plan;

use std::ops::ControlFlow;

use prost::Message;
use proto::mvccpb::KeyValue;

pub(crate) use self::plan::{Begun, HashPlan};
use self::plan::{Counted, Deletions, Rule};
use super::error::Error;
use super::range::Hit;
use super::revision::Revision;
use super::state::Store;
use super::transfer::ExportJob;
use super::tree::Skip;

/// The number of compaction hashes retained, as in etcd.
const HASHES_MAX: usize = 10;
/// How many records are read from the checkpoint at once.
const BATCH_RECORDS: usize = 4096;

/// Result of [`Store::hash_kv`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HashKv {
    /// The CRC-32C.
    pub hash: u32,
    /// The compact revision it was computed with.
    pub compact_revision: i64,
    /// The revision it covers, included.
    pub hash_revision: i64,
}

impl Store {
    /// Hashes all records up to `revision`; 0 means the newest. Costs a read of every record.
    ///
    /// For a compact revision, returns the hash from before that compaction while it is retained (see
    /// [`Store::remember_hash`]), so members are comparable whether or not they have compacted yet.
    pub fn hash_kv(&self, revision: i64) -> Result<HashKv, Error> {
        if let Some(hash) = self.remembered(revision) {
            return Ok(hash);
        }
        let rule = self.rule(revision)?;
        let mut counted = Counted::default();
        self.tree.visit(&[], None, Skip::Nothing, |entry| {
            counted.add(entry, &rule, |version| Hit {
                key: entry.key,
                version,
            });
            ControlFlow::Continue(())
        });
        let mut hits = counted.all();
        hits.sort_unstable_by_key(|hit| hit.version.rev());
        let mut hash = crc32c::crc32c(b"key");
        let mut scratch = Vec::new();
        for hits in hits.chunks(BATCH_RECORDS) {
            for (hit, kv) in hits.iter().zip(self.load_all(hits)?) {
                encode(
                    hit.version.rev(),
                    hit.version.is_tombstone(),
                    &kv,
                    &mut scratch,
                );
                hash = crc32c::crc32c_append(hash, &scratch);
            }
        }
        Ok(HashKv {
            hash,
            compact_revision: rule.compacted,
            hash_revision: rule.revision,
        })
    }

    /// Starts an incremental [`Store::hash_kv`], during which the caller can release the store's lock.
    pub(crate) fn plan_hash(&self, revision: i64) -> Result<Planned, Error> {
        if let Some(hash) = self.remembered(revision) {
            return Ok(Planned::Known(hash));
        }
        let rule = self.rule(revision)?;
        Ok(Planned::New(HashPlan::new(self, rule)))
    }

    /// The hashes of compactions that are remembered.
    pub(crate) fn compaction_hashes(&self) -> Vec<HashKv> {
        self.hashes.iter().copied().collect()
    }

    fn remembered(&self, revision: i64) -> Option<HashKv> {
        let mut hashes = self.hashes.iter();
        hashes
            .find(|hash| revision > 0 && hash.hash_revision == revision)
            .copied()
    }

    /// Returns the rule that selects the records of the hash at `revision`, if that is readable.
    fn rule(&self, revision: i64) -> Result<Rule, Error> {
        if revision > 0 && revision < self.compacted {
            return Err(Error::Compacted);
        }
        if revision > self.current {
            return Err(Error::Future);
        }
        Ok(Rule {
            revision: match revision {
                0 => self.current,
                _ => revision,
            },
            compacted: self.compacted,
            deletions: Deletions::Go,
        })
    }

    /// Begins to hash what a compaction at `revision` works on, where `previous` is the compaction
    /// before it. No version may be removed by the compaction before the plan has become a job.
    pub(crate) fn plan_compaction_hash(&self, previous: i64, revision: i64) -> HashPlan {
        let rule = Rule {
            revision,
            compacted: previous,
            deletions: Deletions::Stay,
        };
        HashPlan::new(self, rule)
    }

    /// Keeps the hash of a compaction for [`Store::hash_kv`]; the last [`HASHES_MAX`] are kept.
    pub(crate) fn remember_hash(&mut self, hash: HashKv) {
        self.hashes.push_back(hash);
        if self.hashes.len() > HASHES_MAX {
            self.hashes.pop_front();
        }
    }
}

/// Result of [`Store::plan_hash`].
pub(crate) enum Planned {
    /// The hash is known already.
    Known(HashKv),
    /// The plan that computes the hash.
    New(HashPlan),
}

/// A hash computation in progress; see [`HashPlan::begin`].
pub struct HashJob {
    view: ExportJob,
    /// The revisions to hash, unordered.
    revs: Vec<Revision>,
    rule: Rule,
}

impl HashJob {
    /// Reads and hashes the records. Blocks, so run it on a background thread.
    pub fn run(mut self) -> Result<HashKv, Error> {
        self.revs.sort_unstable();
        let mut wanted = self.revs.into_iter().peekable();
        let mut hash = crc32c::crc32c(b"key");
        let mut scratch = Vec::new();
        self.view.run(|rev, tombstone, kv| {
            if wanted.next_if_eq(&rev).is_some() {
                encode(rev, tombstone, &kv, &mut scratch);
                hash = crc32c::crc32c_append(hash, &scratch);
            }
            Ok::<(), Error>(())
        })?;
        assert!(
            wanted.peek().is_none(),
            "index refers to a record that is missing from the view"
        );
        Ok(HashKv {
            hash,
            compact_revision: self.rule.compacted,
            hash_revision: self.rule.revision,
        })
    }
}

/// A record as etcd's bolt file holds it: its key, then its value.
fn encode(rev: Revision, tombstone: bool, kv: &KeyValue, out: &mut Vec<u8>) {
    out.clear();
    out.extend_from_slice(&rev.main.to_be_bytes());
    out.push(b'_');
    out.extend_from_slice(&rev.sub.to_be_bytes());
    if tombstone {
        out.push(b't');
        // A stored deletion has nothing but its key.
        let kv = KeyValue {
            key: kv.key.clone(),
            ..KeyValue::default()
        };
        kv.encode_raw(out);
    } else {
        kv.encode_raw(out);
    }
}
