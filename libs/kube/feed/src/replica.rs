//! A node's copy of the objects. It gives out changes only after their digests have been checked.

use std::collections::BTreeMap;
use std::sync::Arc;

use prost::Message as _;

use crate::position::{Position, shard_of};
use crate::wire::{self, Batch, Change, Content, Corrupt, Objects, Shard};

/// What a subscriber does with the feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// It keeps only its position, and notices only gaps. To the server it is like any other.
    Drain,
    /// It keeps all objects, and checks their digests.
    Verify,
}

/// The verified changes since the previous update.
#[derive(Debug, Default)]
pub(crate) struct Update {
    /// The JSON by key; `None` is a deletion.
    pub(crate) changes: BTreeMap<String, Option<Arc<str>>>,
    /// Whether this is a replica's first update, which has all objects.
    pub(crate) is_first: bool,
    pub(crate) has_shards: bool,
    pub(crate) slice_revision: u64,
}

pub(crate) struct Replica {
    mode: Mode,
    position: Position,
    shards: BTreeMap<u8, BTreeMap<String, Arc<str>>>,
    /// It outlasts a connection, so an interrupted snapshot continues where it was.
    next: Update,
}

impl Replica {
    pub(crate) fn new(mode: Mode) -> Self {
        Self {
            mode,
            position: Position::default(),
            shards: BTreeMap::new(),
            next: Update {
                is_first: true,
                ..Update::default()
            },
        }
    }

    pub(crate) fn position(&self) -> &Position {
        &self.position
    }

    pub(crate) fn is_synced(&self) -> bool {
        !self.next.is_first
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::new(self.mode);
    }

    /// Returns an update for each batch. After an error, the replica must be cleared.
    pub(crate) fn apply(&mut self, content: Content) -> Result<Option<Update>, Corrupt> {
        match content {
            Content::Shard(shard) => self.apply_shard(&shard).map(|()| None),
            Content::Batch(batch) => self.apply_batch(batch).map(Some),
        }
    }

    fn apply_shard(&mut self, shard: &Shard) -> Result<(), Corrupt> {
        let index = u8::try_from(shard.index).map_err(|_| Corrupt::Shard(shard.index))?;
        self.next.has_shards = true;
        if self.mode == Mode::Verify {
            let objects = Objects::decode(&*wire::decompress(&shard.objects, None)?)?.json_by_key;
            let known = self.shards.entry(index).or_default().keys();
            let gone: Vec<String> = known
                .filter(|key| !objects.contains_key(*key))
                .cloned()
                .collect();
            for key in gone {
                self.store(key, None);
            }
            for (key, json) in objects {
                self.store(key, Some(&json));
            }
        }
        self.settle(index, shard.digest)
    }

    fn apply_batch(&mut self, batch: Batch) -> Result<Update, Corrupt> {
        if batch.digest_before != self.position.total() {
            return Err(Corrupt::Gap);
        }
        for Change { key, delta, digest } in batch.changes {
            let index = shard_of(&key);
            if self.mode == Mode::Verify {
                let previous = self
                    .shards
                    .entry(index)
                    .or_default()
                    .get(&key)
                    .map(|json| &**json);
                let json = delta
                    .map(|delta| wire::decompress(&delta, previous))
                    .transpose()?;
                self.store(key, json.as_deref().map(str::from_utf8).transpose()?);
            }
            self.settle(index, digest)?;
        }
        self.next.slice_revision = batch.slice_revision;
        Ok(std::mem::take(&mut self.next))
    }

    /// Checks a shard against the server's digest. A replica without objects takes the server's word.
    fn settle(&mut self, shard: u8, digest: u64) -> Result<(), Corrupt> {
        if self.mode == Mode::Verify && self.position.get(shard) != digest {
            return Err(Corrupt::Digest);
        }
        self.position.set(shard, digest);
        Ok(())
    }

    fn store(&mut self, key: String, json: Option<&str>) {
        let objects = self.shards.entry(shard_of(&key)).or_default();
        let previous = objects.get(&key).map(|json| &**json);
        if previous == json {
            return;
        }
        self.position.update(&key, previous, json);
        let json = json.map(Arc::<str>::from);
        match &json {
            Some(json) => objects.insert(key.clone(), json.clone()),
            None => objects.remove(&key),
        };
        self.next.changes.insert(key, json);
    }
}
