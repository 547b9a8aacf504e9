//! Require-leader streams (`hasleader` metadata): they end with "no leader" after three election timeouts without one,
//! as in etcd.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use futures::{FutureExt, Stream};
use tokio::sync::watch;
use tonic::Status;
use tonic::metadata::MetadataMap;

use super::{Member, status};
use crate::poll_gate::PollGate;

/// Whether the call requires a leader.
pub(super) fn requires_leader(metadata: &MetadataMap) -> bool {
    metadata
        .get("hasleader")
        .is_some_and(|value| value.as_bytes() == b"true")
}

/// A stream that ends if the leader is lost.
pub(super) struct Guarded<S> {
    inner: S,
    lost: Option<(PollGate, BoxFuture<'static, ()>)>,
    has_ended: bool,
}

impl Member {
    /// Guards a stream if its call requires a leader.
    pub(super) fn guard<S>(&self, metadata: &MetadataMap, inner: S) -> Guarded<S> {
        let lost = requires_leader(metadata).then(|| lost(self.leaderless.clone()).boxed());
        Guarded {
            inner,
            lost: lost.map(|lost| (PollGate::default(), lost)),
            has_ended: false,
        }
    }
}

async fn lost(mut leaderless: watch::Receiver<bool>) {
    if leaderless
        .wait_for(|is_leaderless| *is_leaderless)
        .await
        .is_err()
    {
        // The member stops, and ends its streams by itself.
        std::future::pending().await
    }
}

impl<T, S: Stream<Item = Result<T, Status>> + Unpin> Stream for Guarded<S> {
    type Item = S::Item;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.has_ended {
            return Poll::Ready(None);
        }
        if let Some((gate, lost)) = &mut self.lost
            && gate.poll(context, |it| lost.poll_unpin(it)).is_ready()
        {
            self.has_ended = true;
            return Poll::Ready(Some(Err(status::no_leader())));
        }
        Pin::new(&mut self.inner).poll_next(context)
    }
}
