//! The WATCH verb: streams a collection's events, one frame each, until the client disconnects or the watch times out.
//!
//! A watcher is a cursor into its bucket's ring buffer; frames are encoded only as the connection accepts them.

mod batch;
mod definition;
mod direct;
mod outbox;
mod pacing;
mod resume;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt as _, stream};
use tokio::sync::watch as signal;
use tokio::time::Instant;

use self::definition::Definition;
use self::direct::Direct;
use self::outbox::Outbox;
use self::pacing::{Pace, Pacer};
use self::resume::Resumable;
use super::convert::{self, EventConverter};
use super::freshness;
use super::list::{first_limit, later_pages, read_page, reserve};
use super::options::{ListOptions, Version};
use super::selector::Selector;
use crate::cache::{
    Bucket, Cache, Cursor, Entry, Event, EventKind, Expired, FieldValue, Object, Run, Runs,
};
use crate::chain::budget::Held;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::response::Pages;

/// The interval between bookmarks for an idle watcher.
const BOOKMARK_INTERVAL: Duration = Duration::from_secs(60);
/// Caps `timeoutSeconds`, which could otherwise overflow an `Instant`.
const MAX_TIMEOUT: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// The type of a watch event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The object was created, or now matches the selector.
    Added,
    /// The object was modified.
    Modified,
    /// The object was deleted, or no longer matches the selector.
    Deleted,
    /// A bookmark, which only reports the current revision.
    Bookmark,
    /// The watch ends with an error.
    Error,
}

impl Kind {
    /// Returns an event's type for a watcher: an object that starts to match is added, and one that stops matching
    /// is deleted.
    fn of(event: &Event, selector: &Selector) -> Option<Self> {
        let was = event
            .before
            .as_ref()
            .is_some_and(|before| selector.matches(before));
        let is = event.kind != EventKind::Deleted && selector.matches(&event.object);
        match (was, is) {
            (false, false) => None,
            (false, true) => Some(Self::Added),
            (true, true) => Some(Self::Modified),
            (true, false) => Some(Self::Deleted),
        }
    }

    /// The value of an event's `type`.
    #[must_use]
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Added => "ADDED",
            Self::Modified => "MODIFIED",
            Self::Deleted => "DELETED",
            Self::Bookmark => "BOOKMARK",
            Self::Error => "ERROR",
        }
    }
}

/// The payload of a frame.
#[derive(Debug)]
pub(crate) enum Content<'a> {
    /// An object of the cache.
    Object(&'a Entry),
    /// A bookmark, which may also mark the end of the initial events.
    Bookmark {
        /// The revision that the bookmark reports.
        revision: i64,
        /// Whether it marks the end of the initial events.
        is_initial_end: bool,
    },
    /// The error that ends the watch.
    Fault(&'a Status),
}

/// Encodes frames in the form that the client accepts.
pub(crate) trait Framer: Send + 'static {
    /// Encodes one event as a frame.
    fn frame(&mut self, kind: Kind, content: &Content<'_>) -> Bytes;

    /// Returns the frame of an event's object that watchers share. After `None`, [`Framer::frame`] is called instead.
    fn shared_frame(&mut self, _kind: Kind, _event: &Event) -> Option<Bytes> {
        None
    }

    /// Returns the initial events of consecutive objects, which watchers share. After `None`, [`Framer::frame`] is
    /// called for each instead.
    fn initial_frames(&mut self, _: &Run) -> Option<Bytes> {
        None
    }

    /// Encodes an event with what it or the bucket knows of its object: where the managed fields are, or the protobuf
    /// of the current version.
    fn current_frame(&mut self, _: Kind, _: &Event, _: &Bucket) -> Option<Bytes> {
        None
    }
}

/// The state of an active watch.
struct Watch<F> {
    cache: Arc<Cache>,
    selector: Selector,
    converter: Option<EventConverter>,
    framer: F,
    cursor: Cursor,
    /// Has the events of a resource that is not cached. The cursor then only expires, as after a restore.
    direct: Option<Box<Direct>>,
    definition: Definition,
    resumable: Option<Resumable>,
    pacer: Pacer,
    outbox: Outbox,
    /// The initial objects, until all have been sent.
    initial: Option<Arc<Runs>>,
    /// How many of their runs have been sent.
    sent_runs: usize,
    /// Their share of the list memory budget.
    held: Option<Held>,
    /// The initial objects that are still in the store.
    unread: Option<Pages>,
    /// The revision of the bookmark that ends them, until it is sent.
    initial_end: Option<i64>,
    bookmarks: bool,
    next_bookmark: Instant,
    end: Instant,
    stop: signal::Receiver<bool>,
    /// The requested version is too old, which is the only event of this watch.
    too_old: Option<Expired>,
    is_over: bool,
}

/// The fields of a [`Watch`] that depend on where it begins.
#[derive(Default)]
struct Start {
    direct: Option<Box<Direct>>,
    resumable: Option<Resumable>,
    initial: Option<Arc<Runs>>,
    held: Option<Held>,
    unread: Option<Pages>,
    initial_end: Option<i64>,
    too_old: Option<Expired>,
}

/// Begins to watch a collection.
///
/// # Errors
/// The store is unreachable, or the resource version is in the future.
pub(crate) async fn watch<F: Framer>(
    cache: &Arc<Cache>,
    ctx: &RequestContext,
    options: &ListOptions,
    selector: Selector,
    framer: F,
    timeout: Duration,
    stop: signal::Receiver<bool>,
) -> Result<impl Stream<Item = Bytes> + Send + use<F>> {
    let (mut cursor, mut start) = begin(cache, ctx, options, &selector).await?;
    let definition = Definition::of(ctx);
    if definition.is_retired() {
        // The objects and the cursor may already be those of the next definition.
        start.initial = None;
        start.initial_end = None;
        start.resumable = None;
        start.too_old = Some(Expired {
            asked: cursor.reached(0),
            oldest: cache.revision(),
        });
    }
    let mut end = Instant::now() + timeout.min(MAX_TIMEOUT);
    if start.resumable.is_some() {
        end = pacing::align(end);
    }
    let mut next_bookmark = Instant::now() + BOOKMARK_INTERVAL;
    let key = selector.only(ctx.endpoint.namespaced).map(FieldValue::key);
    if let Some(field) = key.or_else(|| selector.indexed_field(ctx)) {
        cursor.narrow(field);
        if start.resumable.is_some() {
            // Its token is enough to resume it.
            next_bookmark = end;
        }
    }
    let pacer = Pacer::new(Pace::of(&ctx.user, &ctx.info, start.resumable.is_some()));
    // Boxed, since the stream would otherwise have space for two copies.
    let watch = Box::new(Watch {
        cache: cache.clone(),
        selector,
        converter: EventConverter::of(ctx),
        framer,
        cursor,
        direct: start.direct,
        definition,
        resumable: start.resumable,
        pacer,
        outbox: Outbox::default(),
        initial: start.initial,
        sent_runs: 0,
        held: start.held,
        unread: start.unread,
        initial_end: start.initial_end,
        bookmarks: options.bookmarks,
        next_bookmark,
        end,
        stop,
        too_old: start.too_old,
        is_over: false,
    });
    let confirmation = watch.resumable.as_ref().map(Resumable::frame);
    let frames = stream::unfold(watch, |mut watch| async {
        let frames = watch.next().await?;
        Some((frames, watch))
    });
    Ok(stream::iter(confirmation).chain(frames))
}

/// Finds where a watch begins: after a list of the store, after a snapshot of the cache, or at a requested revision.
async fn begin(
    cache: &Arc<Cache>,
    ctx: &RequestContext,
    options: &ListOptions,
    selector: &Selector,
) -> Result<(Cursor, Start)> {
    let bucket = cache.bucket(&ctx.endpoint.folder);
    let wants_initial = match (options.initial, options.version) {
        (Some(initial), _) => initial,
        // Without a resource version, the watch starts with the existing objects.
        (None, Version::Latest | Version::Any) => true,
        (None, _) => false,
    };
    let has_initial_end = options.initial == Some(true) && options.bookmarks;
    let uncached = match options.version {
        Version::NotOlder(_) | Version::Exact(_) if !wants_initial => None,
        version => freshness::uncached(cache, ctx, version).await?,
    };
    let mut start = Start::default();
    let cursor = if let Some(revision) = uncached.filter(|_| wants_initial) {
        cache.filled().await;
        let revision = revision.max(cache.revision());
        let cursor = bucket.follow(revision);
        let cursor = cursor.map_err(|expired| Status::expired(expired.to_string()))?;
        let listing = ListOptions {
            version: Version::Exact(revision),
            limit: first_limit(cache, ctx),
            next: String::new(),
            ..options.clone()
        };
        let page = Box::pin(read_page(cache, ctx, &listing, selector)).await?;
        if !page.next.is_empty() {
            start.unread = Some(later_pages(cache, ctx, selector, &page));
        }
        start.initial = Some(Arc::new(Runs::from_iter(page.items)));
        start.held = page.held;
        start.direct = Direct::after(cache, ctx, selector, revision);
        start.initial_end = has_initial_end.then_some(revision);
        cursor
    } else if wants_initial {
        let (snapshot, prefix) = selector.candidates(cache, ctx);
        let all = snapshot.range(&prefix, "");
        let runs: Arc<Runs> = if let Some(converter) = convert::converter(ctx) {
            let all = all.filter_map(Object::as_plain).cloned().collect();
            let matching = convert::matching(cache, ctx, converter, selector, all, usize::MAX);
            let matching = Box::pin(matching).await?;
            Arc::new(matching.into_iter().map(Object::Plain).collect())
        } else if selector.is_everything() {
            bucket.runs(&snapshot, &prefix)
        } else {
            let matching = all.filter(|it| selector.matches_object(it));
            Arc::new(matching.cloned().collect())
        };
        start.held = Some(reserve(ctx, runs.object_count())?);
        start.initial = Some(runs);
        start.initial_end = has_initial_end.then_some(snapshot.revision);
        bucket.follow_on(&snapshot)
    } else {
        let from = match options.version {
            Version::NotOlder(revision) | Version::Exact(revision) => revision,
            Version::Latest | Version::Any => uncached.unwrap_or_else(|| cache.revision()),
        };
        cache.filled().await;
        start.direct = Direct::after(cache, ctx, selector, from);
        if start.direct.is_some() {
            bucket.follow_on(&cache.snapshot(&ctx.endpoint.folder))
        } else if let Some(request) = resume::Request::parse(ctx)? {
            let started = Resumable::start(cache, ctx, options, selector, request, from);
            let (state, cursor) = Box::pin(started).await?;
            start.resumable = Some(state);
            cursor
        } else {
            // An ERROR event and not an HTTP status, as in Kubernetes: some clients list again only after the event.
            bucket.follow(from).unwrap_or_else(|expired| {
                start.too_old = Some(expired);
                bucket.follow_on(&cache.snapshot(&ctx.endpoint.folder))
            })
        }
    };
    Ok((cursor, start))
}

impl<F: Framer> Watch<F> {
    /// Returns the next frames as one chunk, or `None` when the watch has ended.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            if let Some(chunk) = self.outbox.next_chunk() {
                return Some(chunk);
            }
            if self.is_over {
                return None;
            }
            if self.initial.is_none() && self.unread.is_some() {
                if let Err(fault) = self.read_initial().await {
                    return Some(self.fail(&fault));
                }
                continue;
            }
            if self.initial.is_some() || self.initial_end.is_some() {
                self.queue_initial();
                continue;
            }
            // A watch ends only when it finds no event, which a busy one never does after a delay.
            let is_ending = Instant::now() >= self.end || *self.stop.borrow();
            if let Some(delay) = self
                .pacer
                .delay(self.cursor.fan_out())
                .filter(|_| !is_ending)
            {
                tokio::time::sleep(delay).await;
            }
            match self.queue_events().await {
                Ok(true) => continue,
                Ok(false) => {}
                Err(fault) => return Some(self.fail(&fault)),
            }
            let now = Instant::now();
            if now >= self.end {
                self.finish();
                continue;
            }
            if self.bookmarks && now >= self.next_bookmark {
                self.next_bookmark = now + BOOKMARK_INTERVAL;
                return Some(self.bookmark());
            }
            let until = if self.bookmarks {
                self.end.min(self.next_bookmark)
            } else {
                self.end
            };
            tokio::select! {
                () = self.cursor.more() => {}
                () = Direct::more(self.direct.as_deref_mut()) => {}
                () = self.definition.withdrawn() => {
                    // The deletions of its objects are still sent.
                    self.end = now;
                    self.bookmarks = false;
                }
                () = tokio::time::sleep_until(until) => {}
                _ = self.stop.wait_for(|stopped| *stopped) => self.is_over = true,
            }
        }
    }

    /// Reads the next page of initial objects from the store.
    async fn read_initial(&mut self) -> Result<()> {
        let Some(mut unread) = self.unread.take() else {
            return Ok(());
        };
        if let Some(page) = unread.next().await.transpose()? {
            self.initial = Some(Arc::new(Runs::from_iter(page.items)));
            self.sent_runs = 0;
            self.held = page.held;
            self.unread = Some(unread);
        }
        Ok(())
    }

    /// Ends a watch, and returns its last frame.
    fn fail(&mut self, fault: &Status) -> Bytes {
        self.is_over = true;
        self.framer.frame(Kind::Error, &Content::Fault(fault))
    }

    /// Ends a watch at its timeout, with the frames that the client's next watch starts from.
    fn finish(&mut self) {
        self.is_over = true;
        if self.bookmarks {
            let bookmark = self.bookmark();
            self.outbox.push(bookmark);
        }
        if let Some(resumable) = &self.resumable {
            self.outbox.push(resumable.last_frame());
        }
    }

    fn bookmark(&mut self) -> Bytes {
        let revision = match &self.direct {
            Some(direct) => direct.reached,
            // The cache's revision is read before the cursor's position, so no event up to it can be pending.
            None => self.cursor.reached(self.cache.revision()),
        };
        let content = Content::Bookmark {
            revision,
            is_initial_end: false,
        };
        self.framer.frame(Kind::Bookmark, &content)
    }
}
