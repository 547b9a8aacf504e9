//! The finished frames of an event that many watchers receive.

use std::sync::atomic::{AtomicU32, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;

/// Enough for JSON and protobuf. Each takes as much memory as the object.
pub(super) const MAX_FRAMES: usize = 2;

#[derive(Debug, Default)]
pub(crate) struct SharedFrames {
    receivers: AtomicU32,
    frames: Mutex<Vec<Frame>>,
}

#[derive(Debug)]
struct Frame {
    variant: Box<str>,
    event_type: &'static str,
    bytes: Bytes,
}

impl SharedFrames {
    /// Counts a watcher that receives the event, and returns how many came before it.
    pub(crate) fn add_receiver(&self) -> u32 {
        self.receivers.fetch_add(1, Ordering::Relaxed)
    }

    /// Returns the frame of a variant, which names all else that its bytes depend on.
    pub(crate) fn get_or_encode(
        &self,
        variant: &str,
        event_type: &'static str,
        encode: impl FnOnce() -> Option<Vec<u8>>,
    ) -> Option<Bytes> {
        let mut frames = self.frames.lock();
        let is_wanted =
            |frame: &&Frame| *frame.variant == *variant && frame.event_type == event_type;
        if let Some(frame) = frames.iter().find(is_wanted) {
            return Some(frame.bytes.clone());
        }
        let bytes = Bytes::from(encode()?);
        if frames.len() == MAX_FRAMES {
            frames.remove(0);
        }
        frames.push(Frame {
            variant: variant.into(),
            event_type,
            bytes: bytes.clone(),
        });
        Some(bytes)
    }

    /// The size of the frames, unless a watcher is just using them.
    pub(super) fn memory(&self) -> usize {
        let frames = self.frames.try_lock();
        frames.map_or(0, |frames| frames.iter().map(|it| it.bytes.len()).sum())
    }

    /// Frees the frames, unless a watcher is just using them.
    pub(super) fn release(&self) {
        if let Some(mut frames) = self.frames.try_lock() {
            *frames = Vec::new();
        }
    }
}
