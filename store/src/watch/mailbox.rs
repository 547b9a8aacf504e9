//! Bounded event queue of one watch stream.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Poll, Waker};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};

use super::change::Change;

/// The capacity of a stream's mailbox. When it is full, the affected watcher becomes unsynced and reads the history
/// instead.
pub(super) const DELIVERIES_MAX: usize = 1_024;
/// The capacity of a mailbox in bytes, unless a single delivery is larger.
pub(super) const BYTES_MAX: usize = 1024 * 1024;

/// Events in order.
#[derive(Debug)]
pub(super) enum Changes {
    /// Watchers share each event and its encodings, and the list if they get the same events.
    Shared(Arc<[Arc<Change>]>),
    /// The [packed](proto::encoded::Event::pack) events of a large deletion. A [`Change`] is ten times as large.
    Packed(Bytes),
}

impl Changes {
    /// Their approximate size in bytes.
    pub(super) fn size(&self) -> usize {
        match self {
            Self::Shared(changes) => changes.iter().map(|change| change.size()).sum(),
            Self::Packed(packed) => packed.len(),
        }
    }
}

/// All events of one revision for one watch.
#[derive(Debug)]
pub(super) struct Delivery {
    pub(super) watch_id: i64,
    pub(super) revision: i64,
    pub(super) changes: Changes,
}

/// An item in a stream's mailbox.
pub(super) enum Mail {
    Delivery(Delivery),
    /// From this revision on, the watch has to read the history.
    Lagging {
        watch_id: i64,
        from: i64,
    },
}

impl Mail {
    /// Returns the ID of the watch that this is for.
    pub(super) fn watch_id(&self) -> i64 {
        match self {
            Self::Delivery(delivery) => delivery.watch_id,
            Self::Lagging { watch_id, .. } => *watch_id,
        }
    }
}

#[derive(Default)]
struct Queue {
    deliveries: VecDeque<(usize, Delivery)>,
    bytes: usize,
    lagging: VecDeque<(i64, i64)>,
    /// The task that waits for the next item.
    reader: Option<Waker>,
}

impl Queue {
    fn is_empty(&self) -> bool {
        self.deliveries.is_empty() && self.lagging.is_empty()
    }
}

/// The bounded queue from the hub to one stream.
#[derive(Default)]
pub(super) struct Mailbox {
    queue: Mutex<Queue>,
}

impl Mailbox {
    /// Queues a delivery. Returns false if the mailbox is full, which makes the watch unsynced from this revision.
    /// A waiting reader is added to `readers`, for the caller to wake.
    pub(super) fn deliver(&self, delivery: Delivery, readers: &mut Vec<Waker>) -> bool {
        let size = delivery.changes.size();
        let mut queue = self.queue.lock();
        let full = queue.deliveries.len() >= DELIVERIES_MAX
            || (queue.bytes + size > BYTES_MAX && !queue.deliveries.is_empty());
        if full {
            queue
                .lagging
                .push_back((delivery.watch_id, delivery.revision));
        } else {
            queue.bytes += size;
            queue.deliveries.push_back((size, delivery));
        }
        readers.extend(queue.reader.take());
        !full
    }

    /// Marks the watch as unsynced from this revision.
    pub(super) fn lag(&self, watch_id: i64, from: i64) {
        let mut queue = self.queue.lock();
        queue.lagging.push_back((watch_id, from));
        wake_reader(queue);
    }

    /// Returns the next item. Deliveries precede the unsynced marks that follow them.
    pub(super) fn take(&self) -> Option<Mail> {
        let mut queue = self.queue.lock();
        if let Some((size, delivery)) = queue.deliveries.pop_front() {
            queue.bytes -= size;
            return Some(Mail::Delivery(delivery));
        }
        let (watch_id, from) = queue.lagging.pop_front()?;
        Some(Mail::Lagging { watch_id, from })
    }

    /// Drops the queued items of a canceled watch, whose ID may be reused.
    pub(super) fn forget(&self, watch_id: i64) {
        let mut queue = self.queue.lock();
        queue.lagging.retain(|(id, _)| *id != watch_id);
        queue.deliveries.retain(|(_, d)| d.watch_id != watch_id);
        queue.bytes = queue.deliveries.iter().map(|(size, _)| size).sum();
    }

    /// Returns whether the mailbox is empty.
    pub(super) fn is_empty(&self) -> bool {
        self.queue.lock().is_empty()
    }

    /// Waits until something has arrived.
    pub(super) async fn arrived(&self) {
        poll_fn(|context| {
            let mut queue = self.queue.lock();
            if !queue.is_empty() {
                return Poll::Ready(());
            }
            queue.reader = Some(context.waker().clone());
            Poll::Pending
        })
        .await;
    }
}

fn wake_reader(mut queue: MutexGuard<'_, Queue>) {
    let reader = queue.reader.take();
    drop(queue);
    if let Some(reader) = reader {
        reader.wake();
    }
}
