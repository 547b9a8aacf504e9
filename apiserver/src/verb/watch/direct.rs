//! The events of a resource that is not cached, from a watch of the store. That is read only as the client accepts frames.

use std::sync::Arc;

use futures::stream::{self, BoxStream, StreamExt as _};

use crate::cache::{Cache, Event};
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::storage::{Stored, Transition, Transitions};
use crate::verb::list::Decoder;
use crate::verb::selector::Selector;

pub(super) struct Direct {
    /// A stream keeps its state when [`Direct::more`] is cancelled. It ends if the next changes are compacted.
    batches: BoxStream<'static, Batch>,
    decoder: Decoder,
    received: Option<Result<Batch>>,
    /// All events up to this revision have been taken.
    pub(super) reached: i64,
}

struct Batch {
    transitions: Vec<Transition>,
    revision: i64,
}

impl Direct {
    /// Follows the changes after a revision. Returns `None` for a cached resource.
    pub(super) fn after(
        cache: &Cache,
        ctx: &RequestContext,
        selector: &Selector,
        revision: i64,
    ) -> Option<Box<Self>> {
        if cache.holds(&ctx.endpoint.folder) {
            return None;
        }
        let decoder = Decoder::new(cache, ctx, selector);
        let prefix = decoder.selected_prefix.clone().into();
        let source = Transitions::after(cache.store().clone(), prefix, revision);
        let batches = stream::unfold(source, |mut source| async move {
            let batch = Batch {
                transitions: source.next().await?,
                revision: source.revision,
            };
            Some((batch, source))
        });
        Some(Box::new(Self {
            batches: batches.fuse().boxed(),
            decoder,
            received: None,
            reached: revision,
        }))
    }

    /// Waits until there is something to take; without a watch of the store, for ever.
    pub(super) async fn more(this: Option<&mut Self>) {
        let Some(this) = this else {
            return std::future::pending().await;
        };
        if this.received.is_none() {
            let expired =
                || Status::expired("The resourceVersion for the provided watch is too old.");
            this.received = Some(this.batches.next().await.ok_or_else(expired));
        }
    }

    /// Returns the events that have been received, without waiting.
    pub(super) fn take(&mut self) -> Result<Vec<Arc<Event>>> {
        let Some(batch) = self.received.take().transpose()? else {
            return Ok(Vec::new());
        };
        self.reached = batch.revision;
        let events = batch.transitions.iter().filter_map(|it| self.event(it));
        Ok(events.map(Arc::new).collect())
    }

    fn event(&self, transition: &Transition) -> Option<Event> {
        let mut states = transition.before.iter().chain(&transition.after);
        if !states.any(|stored| self.decoder.may_match(stored)) {
            return None;
        }
        let decode = |stored: &Stored| Arc::new(self.decoder.decode(stored));
        let before = transition.before.as_ref().map(decode);
        Some(match &transition.after {
            Some(after) => Event::put(decode(after), before),
            None => Event::deletion(before?, transition.revision),
        })
    }
}
