//! Reads the ring's blocks without the bucket's lock, so that a watcher that has fallen behind delays no write.
//!
//! Watchers that are behind together share the decompressed events, and with them their frames and fingerprints.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;

use super::Event;
use super::block::{Block, Events};
use super::shared_frames::MAX_FRAMES;

/// How many blocks stay decompressed for each reader but the first, and the limit of their memory.
const BLOCKS_PER_READER: usize = 4;
const MAX_MEMORY: usize = 32 << 20;

/// Where the ring has an event.
pub(super) enum Location {
    Uncompressed(Arc<Event>),
    Block {
        block: Arc<Block>,
        index: usize,
        opened: Arc<OpenedBlocks>,
    },
}

/// The blocks that were read last, newest first. Only readers hold them, so they are freed when all have caught up.
pub(super) type OpenedBlocks = Mutex<VecDeque<OpenedBlock>>;

#[derive(Debug)]
pub(super) struct OpenedBlock {
    events: Events,
    memory: usize,
}

/// What one watcher keeps decompressed.
#[derive(Debug, Default)]
pub(super) struct Reader {
    current: Option<Events>,
    opened: Option<Arc<OpenedBlocks>>,
}

impl Reader {
    pub(super) fn read(&mut self, location: Location) -> Arc<Event> {
        match location {
            Location::Uncompressed(event) => {
                *self = Self::default();
                event
            }
            Location::Block {
                block,
                index,
                opened,
            } => {
                let events = block.events();
                let opened = self.opened.insert(opened);
                if !self
                    .current
                    .as_ref()
                    .is_some_and(|it| Arc::ptr_eq(it, &events))
                {
                    keep(opened, &events);
                }
                self.current.insert(events)[index].clone()
            }
        }
    }
}

fn keep(opened: &Arc<OpenedBlocks>, events: &Events) {
    let other_readers = Arc::strong_count(opened) - 1;
    let with_frames = |event: &Arc<Event>| event.memory() + MAX_FRAMES * event.object.size();
    let memory = events.iter().map(with_frames).sum();
    let mut blocks = opened.lock();
    blocks.retain(|block| !Arc::ptr_eq(&block.events, events));
    blocks.push_front(OpenedBlock {
        events: events.clone(),
        memory,
    });
    blocks.truncate(other_readers * BLOCKS_PER_READER);
    let mut total = 0;
    blocks.retain(|block| {
        total += block.memory;
        total <= MAX_MEMORY
    });
}
