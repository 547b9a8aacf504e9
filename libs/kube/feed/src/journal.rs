//! A server's projected objects and their recent changes, as frames that are encoded once. It has no I/O and no clock.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use prost::Message as _;

use crate::kind::Kind;
use crate::position::{Position, shard_of};
use crate::urgency::Urgency;
use crate::wire::{self, Batch, Change, Content, Objects};

/// The size of the batches that are kept: minutes of a busy cluster. A node that is further behind catches up by shards.
pub(crate) const MAX_LOG_BYTES: usize = 1 << 20;

#[derive(Default)]
pub(crate) struct Journal {
    /// The objects as of the last batch.
    shards: BTreeMap<u8, Shard>,
    position: Position,
    /// The changes for the next batch; `None` is a deletion.
    pending: BTreeMap<String, Option<String>>,
    /// The highest of the changes since the last round began.
    pub(crate) urgency: Urgency,
    slice_revision: u64,
    /// The kinds that have been listed at least once.
    listed: BTreeSet<Kind>,
    /// For each list in progress, the known keys that it has not had yet.
    unconfirmed: BTreeMap<Kind, BTreeSet<String>>,
    log: VecDeque<Logged>,
    log_bytes: usize,
    /// The number of the next batch.
    end: usize,
}

#[derive(Default)]
struct Shard {
    objects: Objects,
    /// Made on demand, and kept until the objects change.
    frame: Option<Bytes>,
}

struct Logged {
    digest_before: u64,
    frame: Bytes,
}

/// What brings a node up to date.
pub(crate) struct CatchUp {
    pub(crate) frames: Vec<Bytes>,
    pub(crate) has_shards: bool,
    /// The number of the batch that follows.
    pub(crate) cursor: usize,
}

impl Journal {
    pub(crate) fn start_list(&mut self, kind: Kind) {
        let published = self
            .shards
            .values()
            .flat_map(|shard| shard.objects.json_by_key.keys());
        let keys = published.chain(self.pending.keys());
        let keys = keys.filter(|key| kind.object(key).is_some());
        self.unconfirmed.insert(kind, keys.cloned().collect());
    }

    pub(crate) fn finish_list(&mut self, kind: Kind, resource_version: &str) {
        for key in self.unconfirmed.remove(&kind).unwrap_or_default() {
            self.set(kind, key, None);
        }
        self.listed.insert(kind);
        self.reach(kind, resource_version);
        // Even an empty batch wakes the nodes that have waited for the list.
        self.urgency = self.urgency.max(Urgency::Normal);
        self.append_batch();
    }

    /// Records that an object still exists.
    pub(crate) fn confirm(&mut self, kind: Kind, key: &str) {
        if let Some(keys) = self.unconfirmed.get_mut(&kind) {
            keys.remove(key);
        }
    }

    /// Records an object's projection, or its deletion.
    pub(crate) fn set(&mut self, kind: Kind, key: String, json: Option<String>) {
        self.confirm(kind, &key);
        let shard = self.shards.get(&shard_of(&key));
        let published = shard.and_then(|shard| shard.objects.json_by_key.get(&key));
        if published == json.as_ref() {
            self.pending.remove(&key);
        } else if self.listed.len() < Kind::ALL.len() {
            // No node has been served yet, so none needs a delta.
            self.store(&key, json);
        } else {
            let urgency = Urgency::of(kind, published.map(String::as_str), json.as_deref());
            self.urgency = self.urgency.max(urgency);
            self.pending.insert(key, json);
        }
    }

    /// Records how far the watch of a kind has come.
    pub(crate) fn reach(&mut self, kind: Kind, resource_version: &str) {
        if kind == Kind::EndpointSlice && !self.unconfirmed.contains_key(&kind) {
            self.slice_revision = resource_version.parse().unwrap_or_default();
        }
    }

    /// Whether a node whose next batch is `cursor` lacks something.
    pub(crate) fn has_changed_since(&self, cursor: usize) -> bool {
        cursor != self.end || !self.pending.is_empty()
    }

    /// Makes a batch of the pending changes, and returns the number of the next one.
    pub(crate) fn flush(&mut self) -> usize {
        if !self.pending.is_empty() {
            self.append_batch();
        }
        self.end
    }

    /// Returns the batches from `cursor` on in one piece, and advances it; `None` if they are gone.
    pub(crate) fn read(&self, cursor: &mut usize) -> Option<Bytes> {
        let first = self.log.len().checked_sub(self.end.checked_sub(*cursor)?)?;
        *cursor = self.end;
        let frames: Vec<&[u8]> = self.log.range(first..).map(|batch| &*batch.frame).collect();
        Some(frames.concat().into())
    }

    /// Returns `None` while a kind is being listed, since the objects are then incomplete or outdated.
    pub(crate) fn catch_up(&mut self, from: &Position) -> Option<CatchUp> {
        if self.listed.len() < Kind::ALL.len() || !self.unconfirmed.is_empty() {
            return None;
        }
        let cursor = self.flush();
        let missed = self.batches_after(from);
        let has_shards = missed.is_none();
        let mut frames = missed.unwrap_or_else(|| self.shards_that_differ(from));
        frames.push(self.encode_batch(self.position.total(), Vec::new()));
        Some(CatchUp {
            frames,
            has_shards,
            cursor,
        })
    }

    fn batches_after(&self, position: &Position) -> Option<Vec<Bytes>> {
        if *position == self.position {
            return Some(Vec::new());
        }
        let digest = position.total();
        let first = self
            .log
            .iter()
            .rposition(|batch| batch.digest_before == digest)?;
        Some(
            self.log
                .range(first..)
                .map(|batch| batch.frame.clone())
                .collect(),
        )
    }

    fn shards_that_differ(&mut self, from: &Position) -> Vec<Bytes> {
        let mut frames = Vec::new();
        for index in 0..=u8::MAX {
            let digest = self.position.get(index);
            if digest == from.get(index) {
                continue;
            }
            let shard = self.shards.entry(index).or_default();
            let frame = shard.frame.get_or_insert_with(|| {
                wire::encode(Content::Shard(wire::Shard {
                    index: index.into(),
                    digest,
                    objects: wire::compress(&shard.objects.encode_to_vec(), None),
                }))
            });
            frames.push(frame.clone());
        }
        frames
    }

    fn append_batch(&mut self) {
        if self.listed.len() < Kind::ALL.len() {
            return;
        }
        let digest_before = self.position.total();
        let mut changes = Vec::new();
        for (key, json) in std::mem::take(&mut self.pending) {
            let previous = self.store(&key, json.clone());
            changes.push(Change {
                delta: json.map(|json| wire::compress(json.as_bytes(), previous.as_deref())),
                digest: self.position.get(shard_of(&key)),
                key,
            });
        }
        let frame = self.encode_batch(digest_before, changes);
        self.end += 1;
        self.log_bytes += frame.len();
        self.log.push_back(Logged {
            digest_before,
            frame,
        });
        while self.log_bytes > MAX_LOG_BYTES
            && let Some(oldest) = self.log.pop_front()
        {
            self.log_bytes -= oldest.frame.len();
        }
    }

    fn encode_batch(&self, digest_before: u64, changes: Vec<Change>) -> Bytes {
        wire::encode(Content::Batch(Batch {
            changes,
            digest_before,
            slice_revision: self.slice_revision,
        }))
    }

    /// Returns the object's previous JSON.
    fn store(&mut self, key: &str, json: Option<String>) -> Option<String> {
        let shard = self.shards.entry(shard_of(key)).or_default();
        shard.frame = None;
        let previous = shard.objects.json_by_key.remove(key);
        self.position
            .update(key, previous.as_deref(), json.as_deref());
        if let Some(mut json) = json {
            json.shrink_to_fit();
            shard.objects.json_by_key.insert(key.to_owned(), json);
        }
        previous
    }
}
