//! gRPC response stream that polls its producer inline.
//!
//! If the producing session were a separate task, each response would have to wake the task that sends it. So the
//! session is part of the stream: polling for the next response runs the session until it yields one.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use futures::{FutureExt as _, Stream};
use parking_lot::Mutex;
use tonic::Status;

use crate::poll_gate::PollGate;

struct Slot<T> {
    response: Option<Result<T, Status>>,
    /// Whether the producer is waiting with the next response.
    is_awaited: bool,
}

/// A response stream that owns and polls the future producing its items.
pub(super) struct InlineStream<T> {
    session: Option<BoxFuture<'static, ()>>,
    /// Skips redundant polls: the transport polls until the stream is pending, and again after sending.
    gate: PollGate,
    slot: Arc<Mutex<Slot<T>>>,
}

/// The handle through which a session sends its responses.
pub(super) struct Outbox<T>(Arc<Mutex<Slot<T>>>);

impl<T: Send + 'static> InlineStream<T> {
    /// The stream of a session; it ends with it.
    pub(super) fn new<F>(session: impl FnOnce(Outbox<T>) -> F) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let slot = Arc::new(Mutex::new(Slot {
            response: None,
            is_awaited: false,
        }));
        Self {
            session: Some(session(Outbox(slot.clone())).boxed()),
            gate: PollGate::default(),
            slot,
        }
    }
}

impl<T> Outbox<T> {
    /// Waits until the previous response was taken. No wakeup is needed, since the stream polls the producer before it
    /// checks for more.
    pub(super) async fn send(&self, response: Result<T, Status>) {
        let mut response = Some(response);
        poll_fn(|_| {
            let mut slot = self.0.lock();
            slot.is_awaited = slot.response.is_some();
            if slot.is_awaited {
                return Poll::Pending;
            }
            slot.response = response.take();
            Poll::Ready(())
        })
        .await;
    }
}

impl<T> Stream for InlineStream<T> {
    type Item = Result<T, Status>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        if let Some(session) = &mut this.session
            && this
                .gate
                .poll(context, |it| session.poll_unpin(it))
                .is_ready()
        {
            this.session = None;
        }
        let mut slot = this.slot.lock();
        if slot.is_awaited {
            this.gate.force_next_poll();
        }
        match slot.response.take() {
            None if this.session.is_some() => Poll::Pending,
            response => Poll::Ready(response),
        }
    }
}

#[cfg(test)]
mod tests;
