//! LIST at a revision that the cache has passed or not yet reached. The keys come from etcd; an object that is the same
//! in the cache is shared, and only the others are read, in small batches and under the list memory budget.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use super::token::Token;
use super::{Page, Selector};
use crate::cache::{Cache, Entry};
use crate::chain::budget::Held;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::storage::keys::after_prefix;
use crate::storage::{Stored, encoding};
use crate::verb::freshness::check_rules;
use crate::verb::options::ListOptions;

/// Keys that are read from the store at once.
const KEYS: i64 = 1000;
/// Values that are read from the store at once; each may take more than a megabyte.
const VALUES: i64 = 16;

/// Reads a page of a past revision, starting at the key `start` within the resource prefix.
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
    let prefix = format!("{}{}/", cache.prefix(), ctx.endpoint.folder);
    // The selector of one object needs only the keys that begin with its name.
    let only = selector.only(ctx.endpoint.namespaced);
    let scope = only.as_ref().unwrap_or(&selector.prefix);
    let end = after_prefix(format!("{prefix}{scope}").as_bytes());
    let start = if start.is_empty() { scope } else { start };
    let mut from = format!("{prefix}{start}").into_bytes();
    let current = cache.snapshot(&ctx.endpoint.folder);
    let mut changed = Changed {
        end: &end,
        revision,
        read_ahead: Vec::new(),
        held: Arc::new(Mutex::new(ctx.shared.lists.held())),
        bytes: 0,
    };
    let mut listed = Page {
        items: Vec::new(),
        revision,
        next: String::new(),
        remaining: None,
    };
    loop {
        let page = cache.store().list_keys(&from, &end, KEYS, revision).await?;
        for (at, key) in page.items.iter().enumerate() {
            let rest = String::from_utf8_lossy(key.key.get(prefix.len()..).unwrap_or_default());
            let entry = match current
                .object(&rest)
                .filter(|it| it.revision() == key.revision)
            {
                Some(same) if selector.matches_object(same) => same.clone(),
                Some(_) => continue,
                None => {
                    let stored = changed.read(cache, &key.key).await?;
                    let object = encoding::decode_stored(&ctx.endpoint.folder, stored);
                    let shape = ctx.endpoint.object_shape();
                    let entry = Entry::new(&rest, stored.revision, stored.lease, object, &shape);
                    if !selector.matches(&entry) {
                        continue;
                    }
                    changed.charge(entry)?.into()
                }
            };
            listed.items.push(entry);
            if listed.items.len() == options.limit {
                let remaining = usize::try_from(page.total)
                    .unwrap_or(0)
                    .saturating_sub(at + 1);
                if remaining > 0 {
                    listed.next = Token::after(revision, &rest[selector.prefix.len()..]);
                    listed.remaining = selector.is_everything().then_some(remaining);
                }
                return Ok(listed);
            }
        }
        match page.items.last() {
            Some(last) if page.items.len() == KEYS as usize => {
                from = [&last.key[..], &[0]].concat()
            }
            _ => return Ok(listed),
        }
    }
}

/// Reads the objects that have changed since the revision of a list, by ascending key.
struct Changed<'a> {
    end: &'a [u8],
    revision: i64,
    read_ahead: Vec<Stored>,
    /// The list's share of the budget, returned when the last of its objects is dropped.
    held: Arc<Mutex<Held>>,
    bytes: usize,
}

impl Changed<'_> {
    async fn read(&mut self, cache: &Cache, key: &[u8]) -> Result<&Stored> {
        if !self.read_ahead.iter().any(|stored| stored.key == key) {
            let page = cache.store().list(key, self.end, VALUES, self.revision);
            self.read_ahead = page.await?.items;
        }
        let found = self.read_ahead.iter().find(|stored| stored.key == key);
        found.ok_or_else(|| Status::internal("the store listed a key but returned no value for it"))
    }

    /// Counts an object against the budget for as long as it lives. Returns 429 if the budget is exhausted.
    fn charge(&mut self, mut entry: Entry) -> Result<Entry> {
        self.bytes += entry.size();
        self.held.lock().grow_required(self.bytes)?;
        entry.bare = entry.bare.map(|bytes| {
            Bytes::from_owner(Charged {
                bytes,
                _held: self.held.clone(),
            })
        });
        Ok(entry)
    }
}

struct Charged {
    bytes: Bytes,
    _held: Arc<Mutex<Held>>,
}

impl AsRef<[u8]> for Charged {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
