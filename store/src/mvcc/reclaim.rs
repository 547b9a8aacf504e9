//! Decides which chunks a checkpoint rewrites, and tells how much disk space checkpoints would return.
//!
//! Space returns in two steps: one checkpoint abandons a chunk's slot, and the next one clears it.

use super::chunks::Chunk;
use super::state::Store;

/// Garbage is worth a checkpoint of its own from this size, if it is also this fraction of all chunks.
const WORTHWHILE_BYTES: usize = 8 << 20;
const WORTHWHILE_DIVISOR: usize = 16;
/// A thorough checkpoint rewrites a chunk for this fraction, which is less than one block of its values.
const THOROUGH_DIVISOR: usize = 64;

/// How eagerly a checkpoint rewrites old chunks.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Rewrite {
    /// Chunks with a little dead data are rewritten too, and not only the mostly dead ones.
    pub(crate) is_thorough: bool,
    /// The disk has room for only a few copies at a time.
    pub(crate) is_tight: bool,
}

impl Rewrite {
    fn selects(self, chunk: &Chunk) -> bool {
        chunk.is_mostly_dead()
            || (self.is_thorough && chunk.dead_bytes * THOROUGH_DIVISOR > chunk.bytes)
    }

    /// The live bytes after which one checkpoint rewrites no more.
    fn bytes_max(self) -> usize {
        if self.is_tight { 4 << 20 } else { 32 << 20 }
    }
}

/// What a checkpoint does with old chunks.
pub(super) enum Step {
    Keep(Chunk),
    Rewrite(Vec<Chunk>),
}

impl Store {
    /// Whether checkpoints would return any space.
    pub(crate) fn has_garbage(&self, rewrite: Rewrite) -> bool {
        let chunks = &self.chunks;
        !chunks.slots.stale.is_empty()
            || (!chunks.slots.held.is_empty() && !self.has_pinned_garbage())
            || chunks.directory.iter().any(|chunk| rewrite.selects(chunk))
    }

    /// Whether ordinary checkpoints would return so much space that they should not wait for new writes.
    pub(crate) fn has_much_garbage(&self) -> bool {
        let chunks = &self.chunks;
        let mostly_dead = chunks
            .directory
            .iter()
            .filter(|chunk| chunk.is_mostly_dead());
        let dead: usize = mostly_dead.map(|chunk| chunk.dead_bytes).sum();
        let all: usize = chunks.directory.iter().map(|chunk| chunk.bytes).sum();
        // Slots that were found at the start, or left by a failed checkpoint, have no known size.
        let is_unknown = chunks.slots.stale_bytes == 0 && !chunks.slots.stale.is_empty();
        let was_pinned = !chunks.slots.held.is_empty();
        is_unknown
            || was_pinned
            || dead + chunks.slots.stale_bytes >= WORTHWHILE_BYTES.max(all / WORTHWHILE_DIVISOR)
    }

    /// Whether a backup still reads abandoned slots.
    pub(crate) fn has_pinned_garbage(&self) -> bool {
        let slots = &self.chunks.slots;
        slots.held.iter().any(|slot| slots.pins.contains(*slot))
    }

    /// Free bytes on the checkpoint's disk.
    pub(crate) fn free_bytes(&self) -> u64 {
        self.backend.free_bytes()
    }
}

/// Selects the chunks to rewrite, with their small neighbours.
pub(super) fn plan(directory: &[Chunk], chunk_bytes: usize, rewrite: Rewrite) -> Vec<Step> {
    let mut steps = Vec::with_capacity(directory.len());
    let mut budget = rewrite.bytes_max();
    let mut chunks = directory.iter().peekable();
    while let Some(chunk) = chunks.next() {
        let affordable = budget > 0;
        if chunk.is_dead() || (rewrite.selects(chunk) && affordable) {
            let mut group = vec![chunk.clone()];
            let mut bytes = chunk.live_bytes();
            while let Some(next) = chunks.next_if(|next| {
                let small = rewrite.selects(next) || next.live_bytes() < chunk_bytes / 4;
                small && bytes + next.live_bytes() <= chunk_bytes
            }) {
                bytes += next.live_bytes();
                group.push(next.clone());
            }
            budget = budget.saturating_sub(bytes);
            steps.push(Step::Rewrite(group));
        } else {
            steps.push(Step::Keep(chunk.clone()));
        }
    }
    steps
}
