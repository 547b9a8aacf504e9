//! Bounded send queue of one peer stream, drained in order and in batches.
//!
//! Senders never block: a message is dropped and counted if the queue is full or no connection is being attempted,
//! since Raft retransmits what matters. The reader takes everything queued at once, so batches grow with load and
//! nothing waits for a timer.

use std::collections::VecDeque;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use parking_lot::Mutex;

/// The maximum size of a batch, unless it is a single message.
pub(super) const BATCH_BYTES_MAX: usize = 1024 * 1024;

/// A bounded queue of encoded Raft messages for one stream.
pub(super) struct Queue {
    inner: Mutex<Inner>,
    bytes_max: usize,
}

struct Inner {
    waiting: VecDeque<Bytes>,
    /// The bytes of `waiting`.
    bytes: usize,
    /// A probe number for the peer to echo; 0 for none.
    probe: u64,
    /// Whether messages are accepted: a stream is established or connecting.
    is_open: bool,
    /// The stream's generation, so that an old stream cannot take a new one's messages.
    stream: u64,
    reader: Option<Waker>,
}

/// Messages that are sent together.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Batch {
    pub(super) messages: Vec<Bytes>,
    /// The bytes of the messages.
    pub(super) bytes: usize,
    pub(super) probe: u64,
}

impl Queue {
    /// Creates a closed queue, which drops messages while it holds `bytes_max`.
    pub(super) fn new(bytes_max: usize) -> Self {
        Self {
            inner: Mutex::new(Inner {
                waiting: VecDeque::new(),
                bytes: 0,
                probe: 0,
                is_open: false,
                stream: 0,
                reader: None,
            }),
            bytes_max,
        }
    }

    /// Queues messages. Returns how many were dropped.
    pub(super) fn push(&self, messages: Vec<Bytes>) -> usize {
        let mut inner = self.inner.lock();
        if !inner.is_open {
            return messages.len();
        }
        let mut dropped = 0;
        for message in messages {
            // The last message may exceed the limit, so that an oversized one can be sent at all.
            if inner.bytes >= self.bytes_max {
                dropped += 1;
                continue;
            }
            inner.bytes += message.len();
            inner.waiting.push_back(message);
        }
        let reader = inner.reader.take();
        drop(inner);
        if let Some(reader) = reader {
            reader.wake();
        }
        dropped
    }

    /// Adds a probe number to the next batch.
    pub(super) fn probe(&self, number: u64) {
        let mut inner = self.inner.lock();
        inner.probe = number;
        let reader = inner.reader.take();
        drop(inner);
        if let Some(reader) = reader {
            reader.wake();
        }
    }

    /// Starts accepting messages for a new stream, and returns its generation.
    pub(super) fn open(&self) -> u64 {
        let mut inner = self.inner.lock();
        inner.is_open = true;
        inner.stream += 1;
        inner.stream
    }

    /// Ends the stream and drops the queued messages. Returns their count.
    pub(super) fn close(&self) -> usize {
        let mut inner = self.inner.lock();
        let dropped = inner.waiting.len();
        inner.waiting = VecDeque::new();
        inner.bytes = 0;
        inner.probe = 0;
        inner.is_open = false;
        inner.stream += 1;
        let reader = inner.reader.take();
        drop(inner);
        if let Some(reader) = reader {
            reader.wake();
        }
        dropped
    }

    /// Polls for the next batch of a stream generation; `None` once that has ended.
    pub(super) fn poll_take(&self, stream: u64, context: &Context<'_>) -> Poll<Option<Batch>> {
        let mut inner = self.inner.lock();
        if inner.stream != stream {
            return Poll::Ready(None);
        }
        if inner.waiting.is_empty() && inner.probe == 0 {
            match &mut inner.reader {
                Some(reader) => reader.clone_from(context.waker()),
                reader => *reader = Some(context.waker().clone()),
            }
            return Poll::Pending;
        }
        let batch = inner.take();
        Poll::Ready(Some(batch))
    }
}

impl Inner {
    fn take(&mut self) -> Batch {
        let probe = std::mem::take(&mut self.probe);
        if self.bytes <= BATCH_BYTES_MAX {
            return Batch {
                messages: std::mem::take(&mut self.waiting).into(),
                bytes: std::mem::take(&mut self.bytes),
                probe,
            };
        }
        let mut bytes = 0;
        let fits = |message: &&Bytes| {
            bytes += message.len();
            bytes <= BATCH_BYTES_MAX
        };
        let count = self.waiting.iter().take_while(fits).count().max(1);
        let messages: Vec<Bytes> = self.waiting.drain(..count).collect();
        let bytes = messages.iter().map(Bytes::len).sum();
        self.bytes -= bytes;
        Batch {
            messages,
            bytes,
            probe,
        }
    }
}

#[cfg(test)]
mod tests;
