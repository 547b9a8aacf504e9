//! LIST from the store: of Events, or at a revision that the cache has passed or not yet reached. The keys are read
//! first. An object that is the same in the cache is shared, and only the others are read, in batches and under the list
//! memory budget.
//!
//! The store counts all keys of a range, whatever the limit. So keys are read in growing batches, and each batch of
//! values has its own end.

use std::sync::Arc;

use futures::stream::{self, StreamExt as _};

use super::token::Token;
use super::{Decoder, Page};
use crate::cache::{Cache, Object, Packer, Snapshot};
use crate::chain::budget::{Budget, Held};
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::response::Pages;
use crate::storage::Stored;
use crate::storage::keys::after_prefix;
use crate::verb::freshness::check_rules;
use crate::verb::options::ListOptions;
use crate::verb::selector::Selector;

/// The keys that are read at once.
const MIN_KEYS: i64 = 500;
const MAX_KEYS: i64 = 32_000;
/// The values that are read at once. Each may take more than a megabyte, so a batch grows only after a small one.
const MIN_VALUES: usize = 16;
const MAX_VALUES: usize = 256;
const SMALL_BATCH_BYTES: usize = 256 << 10;
/// Once a list's own objects hold this much memory, the further ones are packed.
const PACKED_FROM: usize = 1 << 20;
/// An unpaged list of an uncached resource is read in pages, which double from this many objects to the maximum.
const FIRST_PAGE: usize = 250;
const MAX_PAGE: usize = 4000;

/// Reads a page at a revision, starting at the key `start` within the resource prefix.
pub(super) async fn past(
    cache: &Cache,
    ctx: &RequestContext,
    options: &ListOptions,
    selector: &Selector,
    revision: i64,
    start: &str,
) -> Result<Page> {
    if revision > cache.revision() {
        Box::pin(check_rules(cache, ctx)).await?;
    }
    let source = Source::new(cache, ctx, selector, revision);
    source.read(cache, start, options.limit).await
}

/// The limit with which an unpaged list begins. [`later_pages`] reads the rest.
pub(in crate::verb) fn first_limit(cache: &Cache, ctx: &RequestContext) -> usize {
    if cache.holds(&ctx.endpoint.folder) {
        0
    } else {
        FIRST_PAGE
    }
}

/// Returns the pages that follow `first`, at its revision. Each is read only when it is asked for.
pub(in crate::verb) fn later_pages(
    cache: &Arc<Cache>,
    ctx: &RequestContext,
    selector: &Selector,
    first: &Page,
) -> Pages {
    let pager = Pager {
        cache: cache.clone(),
        source: Source::new(cache, ctx, selector, first.revision),
        token: first.next.clone(),
        limit: FIRST_PAGE,
    };
    stream::try_unfold(pager, Pager::advance).boxed()
}

struct Pager {
    cache: Arc<Cache>,
    source: Source,
    /// Empty after the last page.
    token: String,
    limit: usize,
}

impl Pager {
    async fn advance(mut self) -> Result<Option<(Page, Self)>> {
        if self.token.is_empty() {
            return Ok(None);
        }
        let token = Token::read(&self.token)?;
        let start = format!("{}{}", self.source.selector.prefix, token.start);
        self.limit = MAX_PAGE.min(2 * self.limit);
        let page = self.source.read(&self.cache, &start, self.limit).await?;
        self.token.clone_from(&page.next);
        Ok(Some((page, self)))
    }
}

/// The selected objects at one revision. It can outlive its request's handler.
struct Source {
    selector: Selector,
    decoder: Decoder,
    revision: i64,
    budget: Budget,
}

impl Source {
    fn new(cache: &Cache, ctx: &RequestContext, selector: &Selector, revision: i64) -> Self {
        Self {
            selector: Selector {
                labels: selector.labels.clone(),
                fields: selector.fields.clone(),
                prefix: selector.prefix.clone(),
            },
            decoder: Decoder::new(cache, ctx, selector),
            revision,
            budget: ctx.shared.lists.clone(),
        }
    }

    async fn read(&self, cache: &Cache, start: &str, limit: usize) -> Result<Page> {
        let folder = &self.decoder.resource.folder;
        let mut reader = Reader {
            cache,
            selector: &self.selector,
            decoder: &self.decoder,
            cached: cache.snapshot(folder),
            revision: self.revision,
            read_ahead: Vec::new().into_iter(),
            batch_size: MIN_VALUES,
            packer: Packer::default(),
            held: self.budget.held(),
            memory: 0,
            is_cached: cache.holds(folder),
        };
        let mut page = Box::pin(reader.read_page(start, limit)).await?;
        page.held = Some(reader.held);
        Ok(page)
    }
}

struct Reader<'a> {
    cache: &'a Cache,
    selector: &'a Selector,
    decoder: &'a Decoder,
    cached: Snapshot,
    revision: i64,
    read_ahead: std::vec::IntoIter<Stored>,
    /// The number of values that are read next.
    batch_size: usize,
    packer: Packer,
    /// The share of the budget for `memory`, which is that of the selected objects that the cache does not have.
    held: Held,
    memory: usize,
    /// Whether the cache holds the resource.
    is_cached: bool,
}

impl Reader<'_> {
    async fn read_page(&mut self, start: &str, limit: usize) -> Result<Page> {
        let selected = self.decoder.selected_prefix.as_bytes();
        let end = after_prefix(selected);
        let mut from = if start.is_empty() {
            selected.to_vec()
        } else {
            format!("{}{start}", self.decoder.resource_prefix).into_bytes()
        };
        let mut page = Page {
            revision: self.revision,
            ..Page::default()
        };
        let store = self.cache.store();
        let mut key_limit = i64::try_from(limit)
            .unwrap_or(MAX_KEYS)
            .clamp(MIN_KEYS, MAX_KEYS);
        loop {
            let keys = store
                .list_keys(&from, &end, key_limit, self.revision)
                .await?;
            let mut remaining = usize::try_from(keys.total).unwrap_or(0);
            if !self.is_cached && from == selected && selected.ends_with(b"/") {
                let namespace = self.selector.prefix.strip_suffix('/').unwrap_or_default();
                self.cache.event_counts.record(namespace, remaining);
            }
            for position in 0..keys.items.len() {
                remaining = remaining.saturating_sub(1);
                let Some(object) = self.select_first(&keys.items[position..]).await? else {
                    continue;
                };
                page.items.push(object.clone());
                if page.items.len() == limit && remaining > 0 {
                    let last = &object.key()[self.selector.prefix.len()..];
                    page.next = Token::after(self.revision, last);
                    page.remaining = self.selector.is_everything().then_some(remaining);
                    return Ok(page);
                }
            }
            match keys.items.last() {
                Some(last) if remaining > 0 => from = successor(last),
                _ => return Ok(page),
            }
            key_limit = MAX_KEYS.min(4 * key_limit);
        }
    }

    /// Returns the object of the first key if the selector matches it. Fails with 429 if the budget is exhausted.
    async fn select_first(&mut self, keys: &[Stored]) -> Result<Option<Object>> {
        let cached = self.cached.object(&self.decoder.relative_key(&keys[0]));
        if let Some(same) = cached.filter(|it| it.revision() == keys[0].revision) {
            return Ok(self.selector.matches_object(same).then(|| same.clone()));
        }
        let stored = self.read_first(keys).await?;
        if !self.decoder.may_match(&stored) {
            return Ok(None);
        }
        let entry = self.decoder.decode(&stored);
        if !self.selector.matches(&entry) {
            return Ok(None);
        }
        let object = if self.memory < PACKED_FROM {
            entry.into()
        } else {
            self.packer.pack_entry(entry)
        };
        self.memory += object.memory();
        // One large list can take the whole budget, and an ordinary page of Events has no other source.
        if self.is_cached || self.memory >= PACKED_FROM {
            self.held.grow_required(self.memory)?;
        }
        Ok(Some(object))
    }

    /// Returns the value of the first key, and reads those of the next ones ahead.
    async fn read_first(&mut self, keys: &[Stored]) -> Result<Stored> {
        let is_wanted = |stored: &Stored| stored.key == keys[0].key;
        if let Some(stored) = self.read_ahead.find(is_wanted) {
            return Ok(stored);
        }
        // The store of this process may respond without ever making the task wait.
        tokio::task::yield_now().await;
        let end = successor(&keys[self.batch_size.min(keys.len()) - 1]);
        let store = self.cache.store();
        let values = store
            .list(&keys[0].key, &end, 0, self.revision)
            .await?
            .items;
        let bytes: usize = values.iter().map(|stored| stored.value.len()).sum();
        // With cached objects, most values that are read ahead are not needed.
        self.batch_size = if bytes <= SMALL_BATCH_BYTES && self.cached.is_empty() {
            MAX_VALUES.min(2 * self.batch_size)
        } else {
            MIN_VALUES.max(self.batch_size / 2)
        };
        self.read_ahead = values.into_iter();
        let found = self.read_ahead.find(is_wanted);
        found.ok_or_else(|| Status::internal("the store listed a key but returned no value for it"))
    }
}

/// The smallest key after that of `stored`.
fn successor(stored: &Stored) -> Vec<u8> {
    [&stored.key[..], &[0]].concat()
}
