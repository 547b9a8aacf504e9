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
    answer: Option<Result<T, Status>>,
    /// Whether the producer is waiting with the next response.
    is_awaited: bool,
}

/// A response stream that owns and polls the future producing its items.
pub(super) struct InlineStream<T> {
    session: Option<BoxFuture<'static, ()>>,
    /// Skips redundant polls: the transport polls until the stream is pending, and again after sending.
    gate: PollGate,
    place: Arc<Mutex<Slot<T>>>,
}

/// The handle through which a session sends its responses.
pub(super) struct Outbox<T>(Arc<Mutex<Slot<T>>>);

impl<T: Send + 'static> InlineStream<T> {
    /// The stream of a session; it ends with it.
    pub(super) fn new<F>(session: impl FnOnce(Outbox<T>) -> F) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let place = Arc::new(Mutex::new(Slot {
            answer: None,
            is_awaited: false,
        }));
        Self {
            session: Some(session(Outbox(place.clone())).boxed()),
            gate: PollGate::default(),
            place,
        }
    }
}

impl<T> Outbox<T> {
    /// Waits until the previous response was taken. No wakeup is needed, since the stream polls the producer before it
    /// checks for more.
    pub(super) async fn send(&self, answer: Result<T, Status>) {
        let mut answer = Some(answer);
        poll_fn(|_| {
            let mut place = self.0.lock();
            place.is_awaited = place.answer.is_some();
            if place.is_awaited {
                return Poll::Pending;
            }
            place.answer = answer.take();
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
        let mut place = this.place.lock();
        if place.is_awaited {
            this.gate.force_next_poll();
        }
        match place.answer.take() {
            None if this.session.is_some() => Poll::Pending,
            answer => Poll::Ready(answer),
        }
    }
}

#[cfg(test)]
mod tests;
