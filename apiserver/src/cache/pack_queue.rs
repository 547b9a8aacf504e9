//! The objects that wait to be packed. A starting pod is written several times, and only its last version is worth it.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use super::Cache;
use super::object::{Packer, Recent};

/// An object is packed by the first change to the store after this time, or once newer versions take this much memory.
const DELAY: Duration = Duration::from_secs(5);
const MAX_MEMORY: usize = 16 << 20;

#[derive(Debug, Default)]
pub(super) struct PackQueue {
    /// Each object with the time of its write and its memory, oldest first.
    waiting: VecDeque<(Weak<Recent>, Instant, usize)>,
    memory: usize,
    packer: Packer,
}

impl PackQueue {
    pub(super) fn push(&mut self, recent: &Arc<Recent>) {
        let memory = recent.memory();
        self.memory += memory;
        self.waiting
            .push_back((Arc::downgrade(recent), Instant::now(), memory));
    }

    /// Packs the objects that are due and still current.
    pub(super) fn pack_due(&mut self, cache: &Cache) {
        while let Some((recent, written, memory)) = self.waiting.front()
            && (self.memory > MAX_MEMORY || written.elapsed() > DELAY)
        {
            if let Some(recent) = recent.upgrade() {
                let packed = self.packer.pack(&recent);
                cache.bucket(recent.resource).set_packed(&recent, packed);
            }
            self.memory -= memory;
            self.waiting.pop_front();
        }
    }
}
