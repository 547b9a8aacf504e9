//! The recent events of a resource. Older ones are compressed in blocks, since they are seldom read.
//!
//! ```text
//! front                                                   back
//! | block | block | block | tail: the newest events, uncompressed |
//! ```

use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use super::block::{BLOCK_EVENTS, Block, Events};
use super::reader::{Location, OpenedBlocks};
use super::shared_frames::SharedFrames;
use super::{Event, FieldValue};
use crate::cache::Entry;

/// The bytes of objects that the tail keeps. It grows with the number of readers, as the delay of their batches does.
const TAIL_BYTES_PER_READER: usize = 8 << 10;
const MIN_TAIL_BYTES: usize = 512 << 10;
const MAX_TAIL_BYTES: usize = 8 << 20;
/// In a burst, readers are up to this far behind, and would decompress what has just been compressed.
const READER_LAG: Duration = Duration::from_millis(250);
const MAX_AWAITED_BYTES: usize = 16 << 20;

/// Events by their number, which counts from the first that the resource has had.
#[derive(Debug, Default)]
pub(super) struct Ring {
    /// The number of the oldest event.
    first: u64,
    /// The revision, time and size of each event, readable without decompression.
    headers: VecDeque<Header>,
    /// The first one may begin with events that have been dropped.
    blocks: VecDeque<Arc<Block>>,
    opened: Weak<OpenedBlocks>,
    tail: VecDeque<Arc<Event>>,
    /// The events in blocks that an indexed watcher has yet to take, oldest first. It would decompress a whole block for
    /// each of them.
    awaited: VecDeque<Arc<Event>>,
    awaited_memory: usize,
    /// The size of the objects of all events, and of those in the tail, before compression.
    bytes: usize,
    tail_bytes: usize,
    /// The memory of the blocks and the tail.
    memory: usize,
    /// The number of cursors that read every event.
    pub(super) readers: usize,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Header {
    pub(super) revision: i64,
    pub(super) at: Instant,
    size: usize,
}

impl Ring {
    /// An empty ring whose first event will have this number.
    pub(super) fn starting_at(first: u64) -> Self {
        Self {
            first,
            ..Self::default()
        }
    }

    /// The number of the oldest event.
    pub(super) fn first(&self) -> u64 {
        self.first
    }

    /// The number that the next event will have.
    pub(super) fn end(&self) -> u64 {
        self.first + self.len() as u64
    }

    pub(super) fn len(&self) -> usize {
        self.headers.len()
    }

    /// The size of all objects, before compression.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The memory that the events hold, at most: some share their objects.
    pub(super) fn memory(&self) -> usize {
        self.memory + self.awaited_memory
    }

    /// The frames that watchers share. Blocks keep none.
    pub(super) fn frames(&self) -> impl Iterator<Item = &SharedFrames> {
        self.awaited.iter().chain(&self.tail).map(|it| &it.frames)
    }

    pub(super) fn oldest(&self) -> Option<Header> {
        self.headers.front().copied()
    }

    /// The number of the first event after a revision.
    pub(super) fn after(&self, revision: i64) -> u64 {
        self.first + self.headers.partition_point(|it| it.revision <= revision) as u64
    }

    fn tail_start(&self) -> u64 {
        self.end() - self.tail.len() as u64
    }

    fn blocks_start(&self) -> u64 {
        self.tail_start() - (self.blocks.len() * BLOCK_EVENTS) as u64
    }

    /// Adds an event. `is_current` returns whether the bucket holds an object, whose memory compression would not free.
    pub(super) fn push(&mut self, event: Arc<Event>, is_current: impl Fn(&Arc<Entry>) -> bool) {
        let (revision, at, size) = (event.revision, event.at, event.object.size());
        self.headers.push_back(Header { revision, at, size });
        self.bytes += size;
        self.tail_bytes += size;
        self.memory += event.memory();
        self.tail.push_back(event);
        self.trim_awaited(MAX_AWAITED_BYTES);
        let is_unread = self.readers > 0 && at - self.tail[0].at < READER_LAG;
        let kept = match is_unread {
            true => MAX_TAIL_BYTES,
            false => (self.readers * TAIL_BYTES_PER_READER).clamp(MIN_TAIL_BYTES, MAX_TAIL_BYTES),
        };
        if self.tail_bytes <= kept || self.tail.len() < 2 * BLOCK_EVENTS {
            return;
        }
        let events: Events = self.tail.drain(..BLOCK_EVENTS).collect();
        self.tail_bytes -= events.iter().map(|it| it.object.size()).sum::<usize>();
        self.memory -= events.iter().map(|it| it.memory()).sum::<usize>();
        let block = Block::new(&events, is_current);
        self.memory += block.memory();
        self.blocks.push_back(Arc::new(block));
        for event in events.iter().filter(|it| is_awaited(it)) {
            self.awaited_memory += event.memory();
            self.awaited.push_back(event.clone());
        }
        self.trim_awaited(MAX_AWAITED_BYTES);
    }

    /// Drops the oldest awaited events while they have been taken, or all of them hold more than this much memory.
    pub(super) fn trim_awaited(&mut self, memory: usize) {
        while let Some(oldest) = self.awaited.front()
            && (self.awaited_memory > memory || !is_awaited(oldest))
        {
            self.awaited_memory -= oldest.memory();
            self.awaited.pop_front();
        }
    }

    /// Drops the oldest event.
    pub(super) fn pop(&mut self) {
        let Some(header) = self.headers.pop_front() else {
            return;
        };
        self.first += 1;
        self.bytes -= header.size;
        if self.blocks.is_empty() {
            self.memory -= self.tail.pop_front().map_or(0, |it| it.memory());
            self.tail_bytes -= header.size;
        } else if self.first - self.blocks_start() == BLOCK_EVENTS as u64 {
            self.memory -= self.blocks.pop_front().map_or(0, |it| it.memory());
        }
    }

    /// Finds the event with this number, if it is in the ring.
    pub(super) fn locate(&mut self, number: u64) -> Option<Location> {
        if let Some(index) = number.checked_sub(self.tail_start()) {
            let event = self.tail.get(usize::try_from(index).ok()?)?;
            return Some(Location::Uncompressed(event.clone()));
        }
        if number < self.first {
            return None;
        }
        let opened = self.opened.upgrade().unwrap_or_default();
        self.opened = Arc::downgrade(&opened);
        let index = (number - self.blocks_start()) as usize;
        Some(Location::Block {
            block: self.blocks[index / BLOCK_EVENTS].clone(),
            index: index % BLOCK_EVENTS,
            opened,
        })
    }

    /// The numbers of the events from `start` on that [concern](FieldValue::concerns) a field's value, and of the others
    /// in their blocks.
    pub(super) fn candidates(&self, start: u64, field: &FieldValue) -> VecDeque<u64> {
        let mut numbers = VecDeque::new();
        let passed = start.saturating_sub(self.blocks_start()) as usize / BLOCK_EVENTS;
        for index in passed..self.blocks.len() {
            if self.blocks[index].may_concern(field) {
                let first = self.blocks_start() + (index * BLOCK_EVENTS) as u64;
                numbers.extend(first.max(start)..first + BLOCK_EVENTS as u64);
            }
        }
        for number in start.max(self.tail_start())..self.end() {
            if field.concerns(&self.tail[(number - self.tail_start()) as usize]) {
                numbers.push_back(number);
            }
        }
        numbers
    }

    /// The size of all compressed blocks.
    #[cfg(test)]
    pub(super) fn compressed_bytes(&self) -> usize {
        self.blocks.iter().map(|it| it.compressed_bytes()).sum()
    }
}

/// See [`Pending::event`](super::routes::Pending::event).
fn is_awaited(event: &Arc<Event>) -> bool {
    Arc::weak_count(event) > 0
}
