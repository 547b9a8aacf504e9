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
use super::{convert, freshness};
use crate::cache::{Cache, Entry, FieldValue, Object, Snapshot, View, has_prefix};
use crate::chain::budget::Held;
use crate::custom::Converter;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::response::{self, Page, Remainder};
use crate::serve::Body;

const CONTROL_PLANE: [&str; 3] = [
    "system:apiserver",
    "system:kube-controller-manager",
    "system:kube-scheduler",
];

/// The namespace, label selector and field selector of a list or watch.
#[derive(Debug)]
pub struct Selector {
    labels: LabelSelector,
    fields: FieldSelector,
    /// The key prefix: the namespace and a slash, or nothing.
    pub prefix: String,
}

impl Selector {
    /// Parses the selectors of a collection request.
    ///
    /// # Errors
    /// A selector is malformed, or uses a field that the kind does not support.
    pub fn of(ctx: &RequestContext, options: &ListOptions) -> Result<Self> {
        let bad = |error: api::selector::SelectorError| Status::bad_request(error.to_string());
        let labels = LabelSelector::parse(&options.labels).map_err(bad)?;
        let mut fields =
            FieldSelector::parse(&options.fields, &ctx.endpoint.selectable).map_err(bad)?;
        check_version_fields(ctx, &options.fields)?;
        if !ctx.info.name.is_empty() {
            // A watch of one object by its path; it was authorized for that name only.
            if fields.is_empty() {
                let name = ctx.info.name.replace('\\', "\\\\");
                let name = name.replace(',', "\\,").replace('=', "\\=");
                let text = format!("metadata.name={name}");
                fields = FieldSelector::parse(&text, &ctx.endpoint.selectable).map_err(bad)?;
            } else if fields.exact("metadata.name") != Some(&*ctx.info.name) {
                return Err(Status::bad_request(
                    "fieldSelector metadata.name doesn't match requested name",
                ));
            }
        }
        let mut namespace = ctx.info.namespace.as_str();
        if namespace.is_empty() && ctx.endpoint.namespaced {
            namespace = fields.exact("metadata.namespace").unwrap_or_default();
        }
        let prefix = if namespace.is_empty() || !ctx.endpoint.namespaced {
            String::new()
        } else {
            format!("{namespace}/")
        };
        Ok(Self {
            labels,
            fields,
            prefix,
        })
    }

    /// Returns whether every object under the prefix matches.
    #[must_use]
    pub fn is_everything(&self) -> bool {
        self.labels.is_empty() && self.fields.is_empty()
    }

    /// Returns the only key that can match, if the selector fixes name and namespace.
    pub(super) fn only(&self, namespaced: bool) -> Option<String> {
        let name = self.fields.exact("metadata.name");
        let name =
            name.filter(|name| !matches!(*name, "" | "." | "..") && !name.contains(['/', '%']))?;
        match (namespaced, self.prefix.is_empty()) {
            (true, true) => None,
            _ => Some(format!("{}{name}", self.prefix)),
        }
    }

    /// Returns the node that a selector of pods requires.
    pub(super) fn node(&self, ctx: &RequestContext) -> Option<FieldValue> {
        let node = self.required(ctx, "spec.nodeName");
        node.filter(|it| ctx.endpoint.folder == "pods" && !it.value.is_empty())
    }

    /// Returns the field by which a watcher with this selector is indexed.
    pub(super) fn indexed_field(&self, ctx: &RequestContext) -> Option<FieldValue> {
        self.node(ctx)
            .or_else(|| self.required(ctx, "metadata.name"))
    }

    /// Returns a current snapshot with at least the matching objects, and the prefix of their keys.
    pub(super) fn candidates(&self, cache: &Cache, ctx: &RequestContext) -> (Snapshot, String) {
        let snapshot = match self.node(ctx) {
            Some(node) => cache.snapshot_where(&ctx.endpoint.folder, &node),
            None => cache.snapshot(&ctx.endpoint.folder),
        };
        let only = self.only(ctx.endpoint.namespaced);
        (snapshot, only.unwrap_or_else(|| self.prefix.clone()))
    }

    /// Returns the value that the selector requires of a field.
    pub(super) fn required(&self, ctx: &RequestContext, field: &str) -> Option<FieldValue> {
        Some(FieldValue {
            value: self.fields.exact(field)?.into(),
            position: ctx.endpoint.selectable.find(field).ok()?,
        })
    }

    /// Returns whether an object's namespace and name allow it to match.
    pub(super) fn matches_key(&self, entry: &Entry) -> bool {
        let name = self.fields.exact("metadata.name");
        has_prefix(&entry.key, &self.prefix) && name.is_none_or(|name| name == entry.name())
    }

    /// Returns whether an object matches. One that cannot be decoded does, unless its name rules it out: the client
    /// gets an error instead of a list that silently lacks it.
    #[must_use]
    pub fn matches(&self, entry: &Entry) -> bool {
        if entry.bare.is_err() {
            return self.matches_key(entry);
        }
        has_prefix(&entry.key, &self.prefix)
            && self.labels.matches(|key| entry.label(key))
            && self.fields.matches(&entry.fields)
    }

    /// As [`Selector::matches`], without unpacking the object.
    pub(super) fn matches_object(&self, object: &Object) -> bool {
        let packed = match object.view() {
            View::Entry(entry) => return self.matches(entry),
            View::Packed(packed) => packed,
        };
        has_prefix(object.key(), &self.prefix)
            && self.labels.matches(|key| packed.label(key))
            && (self.fields.is_empty() || self.fields.matches(&Vec::from_iter(packed.fields())))
    }
}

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
    ctx.endpoint.folder != "events"
}

/// Checks that a custom resource's selectable fields are those of the requested version. The cache indexes all versions'.
fn check_version_fields(ctx: &RequestContext, selector: &str) -> Result<()> {
    let Some(custom) = &ctx.endpoint.custom else {
        return Ok(());
    };
    let declared = custom.declared["selectableFields"]
        .as_array()
        .map_or(&[][..], Vec::as_slice);
    for (field, ..) in api::selector::requirements(selector).unwrap_or_default() {
        let path = format!(".{field}");
        if !field.starts_with("metadata.") && !declared.iter().any(|it| it["jsonPath"] == path) {
            return Err(Status::bad_request(format!(
                "field label not supported: {field}"
            )));
        }
    }
    Ok(())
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
            let same = kept.or_else(|| cache.snapshot(resource_prefix).as_of(token.rv));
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
