//! Turns a watch's next objects or events into frames.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use tokio::time::Instant;

use super::{Content, Framer, Kind, Watch};
use crate::cache::{Decompressor, Event, EventKind, Expired, MAX_BATCH_BYTES, Run};
use crate::fault::{Result, Status};

/// The most events in one batch.
const BATCH: usize = 64;
/// A watch that skips superseded updates takes this many batches as one, so that it skips more when it is behind.
const COALESCED_BATCHES: usize = 8;
/// An event keeps its frames once it has had this many receivers. For fewer, that would only cost memory.
const SHARED_FROM: u32 = 16;

impl<F: Framer> Watch<F> {
    /// Queues the next of the objects that the watch begins with.
    pub(super) fn queue_initial(&mut self) {
        let runs = self.initial.take().unwrap_or_default();
        if let Some(run) = runs.get(self.sent_runs) {
            self.queue_run(run);
            self.sent_runs += 1;
        }
        if runs.get(self.sent_runs).is_some() {
            self.initial = Some(runs);
            return;
        }
        drop(self.held.take());
        if self.unread.is_none()
            && let Some(revision) = self.initial_end.take()
        {
            let content = Content::Bookmark {
                revision,
                is_initial_end: true,
            };
            self.outbox
                .push(self.framer.frame(Kind::Bookmark, &content));
        }
    }

    fn queue_run(&mut self, run: &Run) {
        if let Some(frames) = self.framer.initial_frames(run) {
            return self.outbox.push(frames);
        }
        let mut decompressor = Decompressor::default();
        for object in &run.objects {
            let entry = object.entry(&mut decompressor);
            let content = Content::Object(&entry);
            self.outbox.push(self.framer.frame(Kind::Added, &content));
        }
    }

    /// Queues the selected events of the next batch. Returns whether there was one.
    pub(super) async fn queue_events(&mut self) -> Result<bool> {
        let mut events = self
            .take_events()
            .map_err(|expired| Status::expired(expired.to_string()))?;
        if let Some(direct) = &mut self.direct {
            events = direct.take()?;
        }
        if events.is_empty() {
            return Ok(false);
        }
        if let Some(converter) = &self.converter {
            events = Box::pin(converter.convert(&self.cache, &self.selector, events)).await?;
        }
        self.queue_frames(&events);
        Ok(true)
    }

    fn take_events(&mut self) -> std::result::Result<Vec<Arc<Event>>, Expired> {
        if let Some(expired) = self.too_old {
            return Err(expired);
        }
        let batches = if self.pacer.is_coalescing() {
            COALESCED_BATCHES
        } else {
            1
        };
        let mut events = Vec::new();
        if let Some(resumable) = self.resumable.as_mut().filter(|it| !it.missed.is_empty()) {
            let mut bytes = 0;
            while bytes < batches * MAX_BATCH_BYTES
                && let Some(event) = resumable.missed.pop_front()
            {
                bytes += event.object.size();
                events.push(event);
            }
            return Ok(events);
        }
        let mut is_behind = false;
        for _ in 0..batches {
            let batch = self.cursor.take(BATCH)?;
            let bytes: usize = batch.iter().map(|event| event.object.size()).sum();
            is_behind = batch.len() >= BATCH || bytes >= MAX_BATCH_BYTES;
            events.extend(batch);
            if !is_behind {
                break;
            }
        }
        if !events.is_empty() {
            self.pacer.record(events.len(), is_behind, Instant::now());
        }
        Ok(events)
    }

    fn queue_frames(&mut self, events: &[Arc<Event>]) {
        let mut newest = HashMap::new();
        if self.pacer.is_coalescing() {
            newest.extend(events.iter().map(|it| (&it.object.key, it.revision)));
        }
        for event in events {
            let Some(kind) = Kind::of(event, &self.selector) else {
                continue;
            };
            if let Some(resumable) = &mut self.resumable {
                resumable.record(event, kind);
            }
            let is_superseded = newest
                .get(&event.object.key)
                .is_some_and(|it| *it > event.revision);
            if kind != Kind::Modified || !is_superseded {
                let frame = self.event_frame(event, kind);
                self.outbox.push(frame);
            }
        }
        if let Some(resumable) = &self.resumable
            && !self.outbox.is_empty()
        {
            self.outbox.push(resumable.frame());
        }
    }

    fn event_frame(&mut self, event: &Event, kind: Kind) -> Bytes {
        let has_stopped_matching = kind == Kind::Deleted && event.kind != EventKind::Deleted;
        if has_stopped_matching && let Some(before) = event.before_as_of() {
            return self.framer.frame(kind, &Content::Object(&before));
        }
        let rank = event.frames.add_receiver();
        self.pacer.record_rank(rank);
        if rank >= SHARED_FROM
            && let Some(frame) = self.framer.shared_frame(kind, event)
        {
            return frame;
        }
        if let Some(frame) = self.framer.current_frame(kind, event, self.cursor.bucket()) {
            return frame;
        }
        self.framer.frame(kind, &Content::Object(&event.object))
    }
}
