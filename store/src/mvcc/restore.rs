//! Rebuilds the MVCC index at startup from the headers of the checkpoint's chunks. One thread reads and sorts them
//! while another inserts the versions.

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};

use bytes::Bytes;

use super::chunk::{self, Header};
use super::chunks::{Chunk, Chunks, Slots};
use super::error::Error;
use super::manifest::{self, Manifest, Named};
use super::revision::{Revision, Version};
use super::tree::Tree;
use crate::backend::{Backend, Blob};

/// The state loaded from a checkpoint.
pub(super) struct Restored {
    pub(super) revision: i64,
    pub(super) compacted: i64,
    pub(super) tree: Tree,
    pub(super) chunks: Chunks,
    pub(super) live_bytes: u64,
    /// Keys with a lease, as they are now.
    pub(super) leases: Vec<(Bytes, i64)>,
}

/// Reads the checkpoint; without one the store is fresh.
pub(super) fn restore(backend: &dyn Backend) -> Result<Restored, Error> {
    let manifest = match backend.get(manifest::KEY)? {
        Some(entry) => manifest::decode(&entry)?,
        None => Manifest {
            revision: 1,
            compacted: -1,
            chunks: Vec::new(),
        },
    };
    let slots = find_slots(backend, &manifest)?;
    let (tree, directory, live_bytes, leases) = std::thread::scope(|scope| {
        let (full, batches) = sync_channel(BATCHES_MAX);
        let index = scope.spawn(move || {
            let mut tree = Tree::new();
            batches
                .iter()
                .for_each(|batch: Batch| batch.insert(&mut tree));
            tree
        });
        let mut load = Load::new(full);
        for named in manifest.chunks {
            load.chunk(backend, named)?;
        }
        load.hand_over();
        let Load {
            full,
            directory,
            live_bytes,
            leases,
            ..
        } = load;
        // That was the last batch.
        drop(full);
        match index.join() {
            Ok(tree) => Ok::<_, Error>((tree, directory, live_bytes, leases)),
            Err(panic) => std::panic::resume_unwind(panic),
        }
    })?;
    if let Some(chunk) = directory.last()
        && chunk.last.main > manifest.revision
    {
        return Err(chunk.damaged(format!(
            "chunk extends beyond revision {}",
            manifest.revision
        )));
    }
    let mut chunks = Chunks::default();
    chunks.publish(directory, slots);
    Ok(Restored {
        revision: manifest.revision,
        compacted: manifest.compacted,
        leases: newest_leases(&tree, leases),
        tree,
        chunks,
        live_bytes,
    })
}

/// Finds which slots no chunk uses, and which of those are not clear.
fn find_slots(backend: &dyn Backend, manifest: &Manifest) -> Result<Slots, Error> {
    let used: HashSet<u32> = manifest.chunks.iter().map(|named| named.slot).collect();
    if used.len() != manifest.chunks.len() {
        return Err(Error::DamagedMeta(
            "manifest: two chunks in one slot".to_owned(),
        ));
    }
    let families = [Blob::Headers, Blob::Values];
    let ends = families.map(|family| backend.slots_end(family));
    let mut slots = Slots {
        end: ends[0].max(ends[1]),
        ..Slots::default()
    };
    for slot in (0..slots.end).filter(|slot| !used.contains(slot)) {
        slots.free.insert(slot);
        for family in families {
            if backend.read_blob(family, slot, 0..0)?.is_some() {
                slots.stale.insert(slot);
            }
        }
    }
    Ok(slots)
}

type Leases = HashMap<Bytes, (Revision, i64)>;

fn newest_leases(tree: &Tree, leases: Leases) -> Vec<(Bytes, i64)> {
    let newest = |key: &[u8]| tree.get(key).map(|entry| entry.versions.last().rev());
    leases
        .into_iter()
        .filter(|(key, (rev, _))| newest(key) == Some(*rev))
        .map(|(key, (_, lease))| (key, lease))
        .collect()
}

/// Versions inserted into the index per batch. They are sorted first, because insertion in key order hits the CPU cache
/// and takes a third of the time.
const SORTED_AT_ONCE: usize = 64 << 10;
/// The capacity of the queue to the indexing thread.
const BATCHES_MAX: usize = 1;

/// A batch of versions to insert into the index.
#[derive(Default)]
struct Batch {
    /// Their concatenated keys, and each one's range.
    keys: Vec<u8>,
    versions: Vec<(Range<usize>, Version)>,
}

impl Batch {
    /// The sort is stable: the versions of a key stay in the order of their revisions.
    fn sort(&mut self) {
        let keys = &self.keys;
        self.versions.sort_by_key(|(key, _)| &keys[key.clone()]);
    }

    fn insert(self, tree: &mut Tree) {
        for (key, version) in self.versions {
            tree.push(&self.keys[key], |_| version);
        }
    }
}

/// The state of loading the chunks, in revision order.
struct Load {
    batch: Batch,
    full: SyncSender<Batch>,
    directory: Vec<Chunk>,
    live_bytes: u64,
    leases: Leases,
}

impl Load {
    fn new(full: SyncSender<Batch>) -> Self {
        Self {
            batch: Batch::default(),
            full,
            directory: Vec::new(),
            live_bytes: 0,
            leases: Leases::new(),
        }
    }

    fn hand_over(&mut self) {
        self.batch.sort();
        // The indexing thread exits early only by a panic, which is propagated.
        let _ = self.full.send(std::mem::take(&mut self.batch));
    }

    fn chunk(&mut self, backend: &dyn Backend, named: Named) -> Result<(), Error> {
        let Named {
            slot,
            checksum,
            dead,
        } = named;
        let mut chunk = Chunk {
            first: Revision::default(),
            last: Revision::default(),
            slot,
            checksum,
            records: 0,
            bytes: 0,
            dead_bytes: 0,
            dead: Arc::new(dead),
        };
        let damaged = |detail: &str| Error::Damaged {
            chunk: format!("in slot {slot}"),
            detail: detail.to_owned(),
        };
        let entry = chunk.headers(backend)?;
        self.headers(&mut chunk, &entry)
            .map_err(|detail| damaged(&format!("headers: {detail}")))?;
        if chunk::checksum(&entry) != checksum {
            return Err(damaged("headers: belong to another chunk"));
        }
        if chunk.records == 0 {
            return Err(damaged("chunk has no records"));
        }
        self.directory.push(chunk);
        Ok(())
    }

    fn headers(&mut self, chunk: &mut Chunk, entry: &[u8]) -> Result<(), chunk::Damage> {
        let dead = Arc::clone(&chunk.dead);
        let before = self.directory.last().map(|chunk| chunk.last);
        let mut dead_seen = 0;
        let mut contradiction = None;
        chunk::read_headers(entry, |header| {
            if chunk.records == 0 {
                chunk.first = header.rev;
                if before >= Some(header.rev) {
                    contradiction = Some("chunk overlaps the previous one");
                }
            }
            if contradiction.is_some() {
                return;
            }
            chunk.last = header.rev;
            chunk.records += 1;
            let bytes = header.key.len() + header.value_len;
            chunk.bytes += bytes;
            // The manifest lists the dead in order.
            if dead.get(dead_seen) == Some(&chunk.dead_form(header.rev)) {
                dead_seen += 1;
                chunk.dead_bytes += bytes;
            } else {
                self.record(header);
            }
        })?;
        if contradiction.is_none() && dead_seen < dead.len() {
            contradiction = Some("a record that the manifest marks as dead is missing");
        }
        contradiction.map_or(Ok(()), Err)
    }

    fn record(&mut self, header: &Header) {
        let keys = &mut self.batch.keys;
        let start = keys.len();
        keys.extend_from_slice(&header.key);
        let key = start..keys.len();
        let version = match header.tombstone {
            true => Version::tombstone(header.rev),
            false => Version::put(header.rev, header.create, header.number, header.value_len)
                .with_lease(header.lease),
        };
        self.batch.versions.push((key, version));
        if self.batch.versions.len() == SORTED_AT_ONCE {
            self.hand_over();
        }
        self.live_bytes += (header.key.len() + header.value_len) as u64;
        if header.lease != 0 {
            let key = Bytes::copy_from_slice(&header.key);
            self.leases.insert(key, (header.rev, header.lease));
        }
    }
}
