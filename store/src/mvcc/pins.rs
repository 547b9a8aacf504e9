//! Pins keep the slots that a view reads from being cleared or reused, while checkpoints go on.
//!
//! A view pins only slots of the published directory, under the state lock. No running checkpoint may write those, so
//! a pin never comes too late. Pins exist only in memory: after a restart their slots are stale like any others.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

type Registry = Mutex<Vec<Weak<Pin>>>;

/// The pins of one store. Clones share them.
#[derive(Debug, Clone, Default)]
pub(super) struct Pins(Arc<Registry>);

/// The slots of one view, pinned until this is dropped.
#[derive(Debug)]
pub(crate) struct Pin {
    /// Indexed by slot.
    is_pinned: Vec<bool>,
    is_outdated: AtomicBool,
    registry: Weak<Registry>,
}

impl Pins {
    pub(super) fn pin(&self, slots: impl Iterator<Item = u32>) -> Arc<Pin> {
        let mut is_pinned = Vec::new();
        for slot in slots {
            is_pinned.resize(is_pinned.len().max(slot as usize + 1), false);
            is_pinned[slot as usize] = true;
        }
        let pin = Arc::new(Pin {
            is_pinned,
            is_outdated: AtomicBool::new(false),
            registry: Arc::downgrade(&self.0),
        });
        let mut pins = self.0.lock();
        pins.retain(|pin| pin.strong_count() > 0);
        pins.push(Arc::downgrade(&pin));
        pin
    }

    /// Whether a view reads this slot.
    pub(super) fn contains(&self, slot: u32) -> bool {
        let pins = self.0.lock();
        let mut pins = pins.iter().filter_map(Weak::upgrade);
        pins.any(|pin| pin.is_pinned.get(slot as usize) == Some(&true))
    }

    /// Records that a checkpoint has replaced the one that the present views read.
    pub(super) fn outdate(&self) {
        for pin in self.0.lock().iter().filter_map(Weak::upgrade) {
            pin.is_outdated.store(true, Ordering::Relaxed);
        }
    }
}

impl Pin {
    /// Whether a checkpoint has finished since, so that the view may hold space which would otherwise be free.
    pub(crate) fn is_outdated(&self) -> bool {
        self.is_outdated.load(Ordering::Relaxed)
    }

    /// Whether the store is gone, as after a Raft snapshot has replaced it.
    pub(crate) fn is_orphaned(&self) -> bool {
        self.registry.strong_count() == 0
    }
}
