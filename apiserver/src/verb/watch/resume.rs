//! Resume tokens, with which Pintle's own clients continue an interrupted watch on any server (`docs/contribute/watches.md`).
//!
//! ```text
//! request    Pintle-Resume: new | <token>
//! response   {"type":"RESUME","object":{"token":"<token>"}}     first, after each batch of events, and last
//! token      <digest>[-<epoch>]
//! ```
//!
//! A resource version alone is ambiguous, because a restored store assigns it again. The digest is the sum of the
//! fingerprints of the objects that the client has. A watch is resumed only if the events that it will get start from
//! exactly these objects.
//!
//! Checking that scans the collection. The last token of a watch that ends on time names the bucket's epoch, within
//! which resource versions are unambiguous, so that the regular renewal of a watch needs no scan.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;

use super::Kind;
use crate::cache::{Cache, Cursor, Event, Object};
use crate::chain::media::Encoding;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::verb::convert;
use crate::verb::list::check_not_compacted;
use crate::verb::options::ListOptions;
use crate::verb::selector::Selector;

const HEADER: &str = "pintle-resume";
/// How many revisions before the server's start are searched first for missed events. The range then doubles, since
/// most revisions of a large cluster are those of Leases.
const FIRST_SEARCH: i64 = 512;

/// The value of the request header.
#[derive(Clone, Copy)]
pub(super) enum Request {
    /// The client has just listed, and wants tokens.
    New,
    Token {
        digest: u64,
        epoch: Option<u64>,
    },
}

impl Request {
    /// Returns `None` if the watch gets no tokens. The cache does not know the objects of a conversion webhook.
    pub(super) fn parse(ctx: &RequestContext) -> Result<Option<Self>> {
        let is_supported =
            ctx.accepted.encoding == Encoding::Json && convert::converter(ctx).is_none();
        let Some(value) = ctx.headers.get(HEADER).filter(|_| is_supported) else {
            return Ok(None);
        };
        if value == "new" {
            return Ok(Some(Self::New));
        }
        let numbers = value.to_str().unwrap_or_default().splitn(2, '-');
        let mut numbers = numbers.map(|it| u64::from_str_radix(it, 16));
        match (numbers.next(), numbers.next().transpose()) {
            (Some(Ok(digest)), Ok(epoch)) => Ok(Some(Self::Token { digest, epoch })),
            _ => Err(Status::bad_request(
                "invalid resume token in the header Pintle-Resume",
            )),
        }
    }
}

/// The state of a watch that sends tokens.
pub(super) struct Resumable {
    /// Of the objects that the client has after the events sent so far.
    digest: u64,
    epoch: u64,
    /// The events to send before those of the cursor.
    pub(super) missed: VecDeque<Arc<Event>>,
}

impl Resumable {
    /// Starts a watch after `revision`. Fails with 410 if the client has to list again.
    pub(super) async fn start(
        cache: &Cache,
        ctx: &RequestContext,
        options: &ListOptions,
        selector: &Selector,
        request: Request,
        revision: i64,
    ) -> Result<(Self, Cursor)> {
        // The client may come from a server whose cache is further ahead, or from a list that read the store.
        if revision > cache.revision() && revision > cache.store_revision().await? {
            return Err(other_history(revision));
        }
        // Until the cache is there, it has no event for this client, and cannot compute a digest.
        while cache.reach(revision).await.is_err() {
            if revision > cache.store_revision().await? {
                return Err(other_history(revision));
            }
        }
        let has_token = matches!(request, Request::Token { .. });
        // An indexed watch gets no regular bookmarks, so its revision may be minutes old although it missed nothing.
        let is_indexed = selector.indexed_field(ctx).is_some();
        let listed = cache.listed_revision();
        let mut start = if has_token {
            revision.max(listed)
        } else {
            revision
        };
        let bucket = cache.bucket(&ctx.endpoint.folder);
        let mut cursor = bucket.follow(start);
        if cursor.is_err() && has_token && is_indexed && ctx.endpoint.custom.is_none() {
            start = cache.revision();
            cursor = bucket.follow(start);
        }
        let cursor = cursor.map_err(|it| Status::expired(it.to_string()))?;
        // Read last: if the bucket has been reset meanwhile, the cursor is expired.
        let epoch = bucket.epoch();
        let state = |digest, missed| Self {
            digest,
            epoch,
            missed,
        };
        if let Request::Token {
            digest,
            epoch: Some(claimed),
        } = request
            && (claimed, revision) == (epoch, start)
        {
            return Ok((state(digest, VecDeque::new()), cursor));
        }
        if revision < start && !is_indexed {
            // A restore can compact the store to make all clients list again.
            check_not_compacted(cache, revision).await?;
        }
        // All nodes make the same requests for Services and EndpointSlices.
        let query = (&ctx.info.path, &options.labels, &options.fields);
        let scan = || digest_at(cache, ctx, selector, cursor.position());
        let digest = if is_indexed {
            scan()
        } else {
            bucket
                .digests
                .get_or_compute((epoch, cursor.position(), query), scan)
        };
        let digest = digest
            .ok_or_else(|| Status::expired(format!("too old resource version: {revision}")))?;
        match request {
            Request::Token {
                digest: claimed, ..
            } if claimed != digest => {
                if start != listed {
                    return Err(other_history(revision));
                }
                let missed =
                    missed_events(cache, ctx, selector, revision, digest.wrapping_sub(claimed));
                Ok((state(claimed, missed.await?), cursor))
            }
            // Most clients have missed nothing.
            _ => Ok((state(digest, VecDeque::new()), cursor)),
        }
    }

    /// Accounts for an event that is sent to the client.
    pub(super) fn record(&mut self, event: &Event, kind: Kind) {
        self.digest = self.digest.wrapping_add(difference(event, kind));
    }

    /// The frame with the current token.
    pub(super) fn frame(&self) -> Bytes {
        frame(format_args!("{:x}", self.digest))
    }

    /// The frame that ends a watch after all its events. Only there is it certain that no event of the client's
    /// revision is still to come.
    pub(super) fn last_frame(&self) -> Bytes {
        frame(format_args!("{:x}-{:x}", self.digest, self.epoch))
    }
}

/// Finds the events between `revision` and the cache's list, which must add `gap` to the client's digest.
async fn missed_events(
    cache: &Cache,
    ctx: &RequestContext,
    selector: &Selector,
    revision: i64,
    gap: u64,
) -> Result<VecDeque<Arc<Event>>> {
    let listed = cache.listed_revision();
    let mut since = listed;
    while since > revision {
        let wanted = since - FIRST_SEARCH.max(listed - since);
        let backfill = cache
            .backfill(&ctx.endpoint.folder, wanted.max(revision))
            .await;
        let is_missed =
            |event: &&Arc<Event>| event.revision > revision && Kind::of(event, selector).is_some();
        let missed: VecDeque<_> = backfill.events.iter().filter(is_missed).cloned().collect();
        if missed
            .iter()
            .fold(gap, |rest, event| undo(rest, event, selector))
            == 0
        {
            return Ok(missed);
        }
        // A compacted range, or a backfill at its limit, ends the search.
        if backfill.since == 0 {
            break;
        }
        since = backfill.since;
    }
    Err(other_history(revision))
}

/// The digest of the selected objects before the event with this number; `None` if that has left the ring.
fn digest_at(
    cache: &Cache,
    ctx: &RequestContext,
    selector: &Selector,
    position: u64,
) -> Option<u64> {
    let (snapshot, prefix) = selector.candidates(cache, ctx);
    let objects = snapshot
        .range(&prefix, "")
        .filter(|it| selector.matches_object(it));
    let current = objects.map(Object::fingerprint).fold(0, u64::wrapping_add);
    let (bucket, field) = (
        cache.bucket(&ctx.endpoint.folder),
        selector.indexed_field(ctx),
    );
    let mut events = bucket.events_until(position, &snapshot, field.as_ref())?;
    events.try_fold(current, |digest, event| {
        Some(undo(digest, &*event?, selector))
    })
}

/// Turns the digest after an event into the digest before it.
fn undo(digest: u64, event: &Event, selector: &Selector) -> u64 {
    digest.wrapping_sub(Kind::of(event, selector).map_or(0, |kind| difference(event, kind)))
}

fn difference(event: &Event, kind: Kind) -> u64 {
    let (before, after) = event.fingerprints();
    match kind {
        Kind::Added => after,
        Kind::Deleted => before.wrapping_neg(),
        _ => after.wrapping_sub(before),
    }
}

fn frame(token: std::fmt::Arguments<'_>) -> Bytes {
    format!("{{\"type\":\"RESUME\",\"object\":{{\"token\":\"{token}\"}}}}\n").into()
}

fn other_history(revision: i64) -> Status {
    Status::expired(format!(
        "the resume token does not match this server's history at resource version {revision}"
    ))
}
