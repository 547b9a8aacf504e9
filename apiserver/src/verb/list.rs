//! The LIST verb, with selectors and pagination: served from the watch cache, or from etcd for a revision that the
//! cache does not hold.

mod decoder;
mod past;
mod token;

use std::sync::Arc;

use api::selector::{FieldSelector, LabelSelector};
use futures::TryStreamExt as _;
use http::Response;

pub(super) use self::decoder::Decoder;
use self::past::past;
pub(super) use self::past::{first_limit, later_pages};
use self::token::Token;
use super::options::{ListOptions, Version};
use super::selector::Selector;
use super::{convert, freshness};
use crate::cache::{Cache, Object, Snapshot};
use crate::chain::budget::Held;
use crate::custom::Converter;
use crate::fault::{Result, Status};
use crate::registry::BuiltIn;
use crate::request_context::RequestContext;
use crate::response::{self, Page, Remainder};
use crate::serve::Body;

const CONTROL_PLANE: [&str; 3] = [
    "system:apiserver",
    "system:kube-controller-manager",
    "system:kube-scheduler",
];

/// Parses the options and selectors of a list or watch, reporting errors in Kubernetes' order.
pub(crate) fn options(ctx: &RequestContext) -> Result<(ListOptions, Selector)> {
    // The options of a `/watch/` path are validated as those of a list.
    let mut options = ListOptions::validate(&ctx.query, ctx.query.flag("watch"))?;
    let selector = Selector::of(ctx, &options)?;
    let is_watch = ctx.info.verb == "watch";
    if !is_watch && selector.only(ctx.endpoint.namespaced).is_some() {
        if !options.next.is_empty() {
            Token::read(&options.next)?;
        }
        // One object needs no pages.
        (options.limit, options.next) = (0, String::new());
    }
    options.version = options.parse_version(&ctx.query, is_watch)?;
    // Kubernetes' watch cache returns the whole list for resourceVersion=0.
    if options.version == Version::Any && is_cached_upstream(ctx) {
        options.limit = 0;
    }
    Ok((options, selector))
}

/// Whether Kubernetes reads this resource from its watch cache, which behaves slightly differently from its storage.
pub(super) fn is_cached_upstream(ctx: &RequestContext) -> bool {
    !ctx.endpoint.is(BuiltIn::Event)
}

/// [`freshness::uncached`] for a list. Where Kubernetes reads etcd directly, it does not suggest retrying a future
/// version.
async fn uncached(
    cache: &Cache,
    ctx: &RequestContext,
    version: Version,
    is_direct: bool,
) -> Result<Option<i64>> {
    let revision = freshness::uncached(cache, ctx, version).await;
    revision.map_err(|mut status| {
        if let Some(details) = status
            .details
            .as_mut()
            .filter(|_| is_direct && status.code == 504)
        {
            details.retry_after_seconds = 0;
        }
        status
    })
}

/// Serves a LIST request.
pub(crate) async fn respond(cache: &Arc<Cache>, ctx: &RequestContext) -> Result<Response<Body>> {
    let (mut options, selector) = options(ctx)?;
    // Joined pages are read twice, and a selector may scan the whole store for a few objects.
    let joins_pages = options.limit == 0 && selector.is_everything();
    if joins_pages {
        options.limit = first_limit(cache, ctx);
    }
    let mut page = read_page(cache, ctx, &options, &selector).await?;
    super::corrupt::check(cache, ctx, &page.items)?;
    if page.held.is_none() {
        page.items.shrink_to_fit();
        page.held = Some(reserve(ctx, page.items.len())?);
    }
    if joins_pages && !page.next.is_empty() {
        return Box::pin(respond_with_all(cache, ctx, &selector, page)).await;
    }
    response::page(ctx, page)
}

/// Reserves the memory of the pointers to cached objects, which a response holds until its client has read it.
///
/// # Errors
/// The budget of lists is exhausted (429).
pub(super) fn reserve(ctx: &RequestContext, objects: usize) -> Result<Held> {
    let mut held = ctx.shared.lists.held_by(&ctx.user.name);
    // Other clients' lists must not keep the control plane from starting.
    if !CONTROL_PLANE.contains(&ctx.user.name.as_str()) {
        held.grow(objects * size_of::<Object>())?;
    }
    Ok(held)
}

/// Sends `first` and all later pages as one list. Those are read twice, so that only one is in memory at a time: the
/// status and the length of the protobuf must be known before the response begins.
async fn respond_with_all(
    cache: &Arc<Cache>,
    ctx: &RequestContext,
    selector: &Selector,
    mut first: Page,
) -> Result<Response<Body>> {
    let mut remainder = Remainder::new(later_pages(cache, ctx, selector, &first));
    let mut pages = later_pages(cache, ctx, selector, &first);
    while let Some(page) = pages.try_next().await? {
        super::corrupt::check(cache, ctx, &page.items)?;
        remainder.inspect(ctx, page)?;
    }
    first.next.clear();
    first.remaining = None;
    response::pages(ctx, first, Some(remainder))
}

pub(super) async fn read_page(
    cache: &Cache,
    ctx: &RequestContext,
    options: &ListOptions,
    selector: &Selector,
) -> Result<Page> {
    let page = match convert::converter(ctx) {
        Some(converter) => Box::pin(converted(cache, ctx, converter, options, selector)).await?,
        None => stored(cache, ctx, options, selector).await?,
    };
    super::outdated::check_selected_fields(ctx, &options.fields)?;
    Ok(page)
}

/// Lists custom resources through their conversion webhook.
async fn converted(
    cache: &Cache,
    ctx: &RequestContext,
    converter: &Converter,
    options: &ListOptions,
    selector: &Selector,
) -> Result<Page> {
    // Which objects fill a page is known only after their conversion.
    let (limit, stored_limit) = match (options.limit, selector.is_everything()) {
        (0, _) | (_, true) => (usize::MAX, options.limit),
        (limit, false) => (limit, 0),
    };
    let options = ListOptions {
        limit: stored_limit,
        ..options.clone()
    };
    let all = Selector {
        labels: LabelSelector::everything(),
        fields: FieldSelector::default(),
        prefix: selector.prefix.clone(),
    };
    let mut listed = stored(cache, ctx, &options, &all).await?;
    let more = limit.saturating_add(1);
    let entries = listed
        .items
        .iter()
        .filter_map(Object::as_plain)
        .cloned()
        .collect();
    let entries = convert::matching(cache, ctx, converter, selector, entries, more).await?;
    listed.items = entries.into_iter().map(Object::Plain).collect();
    if listed.items.len() > limit
        && let Some(next) = listed.items.pop()
    {
        listed.next = Token::write(listed.revision, &next.key()[all.prefix.len()..]);
    }
    Ok(listed)
}

/// Lists objects in the versions that they are stored in.
async fn stored(
    cache: &Cache,
    ctx: &RequestContext,
    options: &ListOptions,
    selector: &Selector,
) -> Result<Page> {
    let resource_prefix = &ctx.endpoint.folder;
    let token = match options.next.as_str() {
        "" => None,
        text => Some(Token::read(text)?),
    };
    let page = |mut snapshot: Snapshot, start: &str| {
        let mut listed = select_page(&snapshot, ctx, options, selector, start);
        if !listed.next.is_empty() {
            if selector.is_everything() {
                let start = format!("{}{start}", selector.prefix);
                listed.remaining =
                    Some(snapshot.count_after(&selector.prefix, &start, &listed.items));
            }
            cache.bucket(resource_prefix).keep_for_paging(snapshot);
        }
        listed
    };
    match (&token, options.version) {
        (None, Version::Exact(revision)) => {
            let is_direct = selector.only(ctx.endpoint.namespaced).is_some();
            // The store is read in any case, so only a future revision is waited for.
            if revision > cache.revision() && revision > cache.store_revision().await? {
                let is_direct = is_direct || !is_cached_upstream(ctx);
                uncached(cache, ctx, options.version, is_direct).await?;
            }
            past(cache, ctx, options, selector, revision, "").await
        }
        (None, version) => {
            if let Some(revision) = uncached(cache, ctx, version, !is_cached_upstream(ctx)).await? {
                return past(cache, ctx, options, selector, revision, "").await;
            }
            // A full page has a continue token whenever further keys exist, which the index does not show.
            if let Some(node) = selector.node(ctx)
                && let of_node = cache.snapshot_where(resource_prefix, &node)
                && (options.limit == 0 || of_node.len() < options.limit)
            {
                return Ok(select_page(&of_node, ctx, options, selector, ""));
            }
            Ok(page(cache.snapshot(resource_prefix), ""))
        }
        (Some(token), _) if token.rv < 0 => {
            if let Some(revision) = freshness::uncached(cache, ctx, Version::Latest).await? {
                let start = format!("{}{}", selector.prefix, token.start);
                return past(cache, ctx, options, selector, revision, &start).await;
            }
            Ok(page(cache.snapshot(resource_prefix), &token.start))
        }
        (Some(token), _) => {
            if ctx
                .query
                .get("resourceVersion")
                .is_some_and(|text| !text.is_empty() && text != "0")
            {
                return Err(Status::bad_request(
                    "specifying resource version is not allowed when using continue",
                ));
            }
            let gone = |fault: Status| {
                if fault.code != 410 {
                    return fault;
                }
                let mut gone = Status::expired(
                    "The provided continue parameter is too old to display a consistent list result. You can start a new list without the continue parameter, or use the continue token in this response to retrieve the remainder of the results. Continuing with the provided token results in an inconsistent list - objects that were created, modified, or deleted between the time the first chunk was returned and now may show up in the list.",
                );
                gone.continue_at = Token::write(-1, &token.start);
                gone
            };
            // Also for a page from the cache, the store decides whether the revision has expired.
            let kept = cache.bucket(resource_prefix).kept_for_paging(token.rv);
            let same = kept.or_else(|| cache.snapshot(resource_prefix).backdated(token.rv));
            if let Some(same) = same.filter(|_| cache.holds(resource_prefix)) {
                check_not_compacted(cache, token.rv).await.map_err(gone)?;
                return Ok(page(same, &token.start));
            }
            let start = format!("{}{}", selector.prefix, token.start);
            past(cache, ctx, options, selector, token.rv, &start)
                .await
                .map_err(gone)
        }
    }
}

/// Picks a page of a snapshot, from `start` (a key within the prefix) on.
fn select_page(
    snapshot: &Snapshot,
    ctx: &RequestContext,
    options: &ListOptions,
    selector: &Selector,
    start: &str,
) -> Page {
    let start = format!("{}{start}", selector.prefix);
    let mut listed = Page {
        revision: snapshot.revision,
        ..Page::default()
    };
    if let Some(only) = selector.only(ctx.endpoint.namespaced) {
        let found = snapshot
            .object(&only)
            .filter(|entry| selector.matches_object(entry));
        listed.items.extend(found.cloned());
        return listed;
    }
    let limit = if options.limit == 0 {
        usize::MAX
    } else {
        options.limit
    };
    let is_everything = selector.is_everything();
    let mut entries = snapshot.range(&selector.prefix, &start);
    for entry in entries.by_ref() {
        if !is_everything && !selector.matches_object(entry) {
            continue;
        }
        listed.items.push(entry.clone());
        if listed.items.len() == limit {
            break;
        }
    }
    // As in Kubernetes, the next page may turn out to be empty: finding out could take a scan of all keys.
    if let (Some(last), Some(_)) = (listed.items.last(), entries.next()) {
        listed.next = Token::after(snapshot.revision, &last.key()[selector.prefix.len()..]);
    }
    listed
}

/// Checks that the store can still be read at a revision.
///
/// # Errors
/// The revision is compacted or in the future, or the store is unreachable.
pub(super) async fn check_not_compacted(cache: &Cache, revision: i64) -> Result<()> {
    let prefix = cache.prefix().as_bytes();
    cache.store().list(prefix, &[], 1, revision).await?;
    Ok(())
}
